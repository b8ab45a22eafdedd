//! The parameters of the `log` subresource.

use crate::api::response::Outcome;
use crate::rest::Request;
use jiff::{SignedDuration, Timestamp};
use object::field::{FieldError, Path};
use object::status::Qualified;
use object::{Status, go};

#[derive(Debug, Default)]
pub(super) struct LogOptions {
    pub follow: bool,
    pub previous: bool,
    pub timestamps: bool,
    pub tail_lines: Option<usize>,
    pub limit_bytes: Option<usize>,
    pub since: Option<Timestamp>,
}

impl LogOptions {
    /// Reads the parameters. Returns 422 if they contradict each other or are out of range.
    pub fn of(request: &Request<'_>) -> Outcome<LogOptions> {
        let number = |key: &str| -> Outcome<Option<i64>> {
            let text = request.text(key);
            if text.is_empty() {
                return Ok(None);
            }
            let why = || format!("strconv.ParseInt: parsing {}: invalid syntax", go::quote(text));
            text.parse().map(Some).map_err(|_| Status::bad_request(why()).into())
        };
        let (tail, limit, seconds) = (number("tailLines")?, number("limitBytes")?, number("sinceSeconds")?);
        let time = Some(request.text("sinceTime")).filter(|text| !text.is_empty());
        let errors = validate(tail, limit, seconds, time.is_some());
        if !errors.is_empty() {
            let kind = Qualified { group: "", name: "PodLogOptions" };
            return Err(Status::invalid(kind, &request.info.name, &errors).into());
        }
        let parse_time = |text: &str| {
            text.parse::<Timestamp>()
                .map_err(|_| Status::bad_request(format!("sinceTime {} is not an RFC 3339 time", go::quote(text))))
        };
        let ago = |seconds| request.now.checked_sub(SignedDuration::from_secs(seconds)).ok();
        Ok(LogOptions {
            follow: request.query.flag("follow"),
            previous: request.query.flag("previous"),
            timestamps: request.query.flag("timestamps"),
            tail_lines: tail.and_then(|count| count.try_into().ok()),
            limit_bytes: limit.and_then(|count| count.try_into().ok()),
            since: time.map(parse_time).transpose()?.or_else(|| seconds.and_then(ago)),
        })
    }
}

fn validate(tail: Option<i64>, limit: Option<i64>, seconds: Option<i64>, has_time: bool) -> Vec<FieldError> {
    let root = Path::ROOT;
    let mut errors = Vec::new();
    if let Some(tail) = tail.filter(|t| *t < 0) {
        errors.push(FieldError::invalid(&root.child("tailLines"), tail, "must be greater than or equal to 0"));
    }
    if let Some(limit) = limit.filter(|l| *l < 1) {
        errors.push(FieldError::invalid(&root.child("limitBytes"), limit, "must be greater than 0"));
    }
    match seconds {
        Some(_) if has_time => {
            let why = "at most one of `sinceTime` or `sinceSeconds` may be specified";
            errors.push(FieldError::forbidden(&root, why));
        }
        Some(seconds) if seconds < 1 => {
            errors.push(FieldError::invalid(&root.child("sinceSeconds"), seconds, "must be greater than 0"));
        }
        _ => {}
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_must_be_in_range() {
        assert!(validate(Some(0), Some(1), Some(1), false).is_empty());
        assert_eq!(validate(Some(-1), Some(0), Some(0), false).len(), 3);
        assert_eq!(validate(None, None, Some(1), true).len(), 1);
    }
}
