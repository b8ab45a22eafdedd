//! Counts the rows of the product's decision tables that a run reaches.

use crate::outcome::Report;
use keeper::internal::removal::Row;
use runtime::internal::decisions::TARGET;
use runtime::internal::principal::Principal;
use std::fmt::{Debug, Write};
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::registry::LookupSpan;

/// Returns the names of the counters of all rows.
pub fn counters() -> impl Iterator<Item = String> {
    let deletion = Row::ALL.into_iter().map(|row| format!("row deletion {row:?}"));
    deletion.chain(Principal::ROWS.into_iter().map(|row| format!("row identity {row}")))
}

/// Returns the layer of the log that counts the rows in `report`.
pub fn layer<S: Subscriber + for<'a> LookupSpan<'a>>(report: Report) -> impl Layer<S> {
    Counter(report).with_filter(Targets::new().with_target(TARGET, Level::TRACE))
}

struct Counter(Report);

impl<S: Subscriber> Layer<S> for Counter {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut name = "row".to_owned();
        event.record(&mut |_: &Field, value: &dyn Debug| _ = write!(name, " {value:?}"));
        self.0.count(name.replace('"', ""));
    }
}
