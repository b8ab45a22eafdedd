//! The history of rollbacks in the annotation of an Application.

use object::{Value, json, map};

use super::names::ROLLBACKS;
use super::spec::{list, text};

/// The number of rollbacks that are recorded.
const RECORDED: usize = 10;

/// The record of one rollback. The client writes it, so it is no proof of identity.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Record {
    pub time: String,
    pub user: String,
    pub reason: String,
    pub from: String,
    pub to: String,
}

impl Record {
    /// Returns the recorded rollbacks, newest first. A damaged annotation has none.
    pub fn all(application: &Value) -> Vec<Record> {
        let stored = application.annotation(ROLLBACKS).and_then(|it| json::parse(it.as_bytes()).ok());
        let read = |record: &Value| {
            let [time, user, reason, from, to] = ["time", "user", "reason", "from", "to"].map(|key| text(record, key));
            Record { time, user, reason, from, to }
        };
        list(&stored.unwrap_or_default(), &[]).iter().map(read).collect()
    }

    /// Adds the record to an Application.
    pub fn add_to(&self, application: &mut Value) {
        let earlier = Record::all(application);
        let all: Vec<Value> = [self].into_iter().chain(&earlier).take(RECORDED).map(Record::to_value).collect();
        application.set_at(&["metadata", "annotations", ROLLBACKS], json::to_string(&all.into()).into());
    }

    pub fn to_value(&self) -> Value {
        let Record { time, user, reason, from, to } = self.clone();
        map! { "time" => time, "user" => user, "reason" => reason, "from" => from, "to" => to }.into()
    }
}
