//! The trace of a server, and the record of the current request, to which any layer may add.

use confidential::Exposure;
use parking_lot::Mutex;
use std::cell::RefCell;
use std::sync::Arc;
use tokio::time::Instant;
use trace::record::Request;
use trace::remarks::Remarks;
use trace::{Differ, Writer};

/// The status of a request whose client stopped waiting.
const ABANDONED: u16 = 499;

tokio::task_local! {
    static CURRENT: RefCell<Box<Pending>>;
}

/// Returns whether the object with a storage key is encrypted at rest.
pub type IsEncrypted = Box<dyn Fn(&str) -> bool + Send + Sync>;

/// Records the requests of a server.
pub struct Tracer {
    pub(crate) differ: Differ,
    is_encrypted: IsEncrypted,
    output: Mutex<Output>,
}

struct Output {
    writer: Writer,
    /// The number of records that were lost since the last successful write.
    lost: u64,
}

impl Tracer {
    /// Returns a tracer that appends to `writer`.
    pub fn new(writer: Writer, is_encrypted: IsEncrypted) -> std::io::Result<Tracer> {
        Ok(Tracer { differ: Differ::new()?, is_encrypted, output: Mutex::new(Output { writer, lost: 0 }) })
    }

    /// Runs a request with a new record, which is written before the response is returned.
    pub(crate) async fn record<F: Future>(self: &Arc<Self>, request: F) -> F::Output {
        let record = Request { time: now(), code: ABANDONED, ..Request::default() };
        let pending = Pending { tracer: self.clone(), began: Instant::now(), record, remarks: Remarks::default() };
        CURRENT.scope(RefCell::new(Box::new(pending)), request).await
    }

    /// Writes a record. A failure is logged, and does not affect the request.
    pub(crate) fn append(&self, record: &mut Request, remarks: &Remarks) {
        let mut output = self.output.lock();
        match output.writer.append_with(record, remarks) {
            Ok(()) if output.lost > 0 => {
                tracing::warn!(lost = std::mem::take(&mut output.lost), "resumed the trace after write errors");
            }
            Ok(()) => {}
            Err(error) => {
                output.lost += 1;
                if output.lost.is_power_of_two() {
                    tracing::error!(lost = output.lost, "{error}; requests are served but not recorded");
                }
            }
        }
    }

    /// Returns how much the trace may show of the objects of a resource, which are stored under `prefix`.
    pub(crate) fn exposure(&self, group: &str, resource: &str, prefix: &str) -> Exposure {
        match Exposure::of_resource(group, resource) {
            Exposure::Secret => Exposure::Secret,
            _ if (self.is_encrypted)(prefix) => Exposure::Encrypted,
            exposure => exposure,
        }
    }
}

/// The record of a running request. It is written when it is dropped, so that a cancelled request appears too.
struct Pending {
    tracer: Arc<Tracer>,
    began: Instant,
    record: Request,
    remarks: Remarks,
}

impl Drop for Pending {
    fn drop(&mut self) {
        self.record.micros = u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.tracer.append(&mut self.record, &self.remarks);
    }
}

/// Returns whether a traced request is running on this task.
pub(crate) fn is_recording() -> bool {
    CURRENT.try_with(|_| ()).is_ok()
}

/// Edits the record of the current request, if it is traced.
pub(crate) fn amend(edit: impl FnOnce(&mut Request)) {
    let _ = CURRENT.try_with(|pending| edit(&mut pending.borrow_mut().record));
}

/// Edits the remarks on the current request, if it is traced.
pub(crate) fn remark(edit: impl FnOnce(&mut Remarks)) {
    let _ = CURRENT.try_with(|pending| edit(&mut pending.borrow_mut().remarks));
}

/// Returns the time in microseconds since the Unix epoch.
pub(crate) fn now() -> i64 {
    clock::now().as_microsecond()
}
