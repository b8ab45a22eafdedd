//! Enables tracing and fault injection.

use super::Server;
use crate::api::tracer::Tracer;
use crate::filters::faults::Faults;
use std::sync::Arc;

impl Server {
    /// Records all further requests. Only the first call has an effect.
    #[doc(hidden)]
    pub fn start_trace(&self, tracer: Tracer) {
        self.registry.tracer.get_or_init(|| Arc::new(tracer));
    }

    /// Injects faults into all further requests. Only the first call has an effect.
    #[doc(hidden)]
    pub fn inject_faults(&self, faults: Arc<Faults>) {
        self.filters.faults.get_or_init(|| faults);
    }
}
