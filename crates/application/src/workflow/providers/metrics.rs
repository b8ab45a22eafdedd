//! `vela/metrics`: checks that the result of a Prometheus query meets a condition for some time.

use std::time::Duration;

use jiff::Timestamp;
use object::{Map, Value, json, map};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::{Result, duration, field, items, string};
use crate::cue_template;
use crate::egress::http::{Request, send};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Runs the query once. `streak` records between attempts whether the condition is met, and since when.
pub async fn check(arguments: &Value, streak: &mut Value, now: Timestamp) -> Result {
    let (sample, condition) = (query(arguments).await?, string(arguments, &["condition"]));
    let verdict = cue_template::expression(&format!("{sample} {condition}"), &Map::new().into());
    let is_met =
        verdict.ok().and_then(|verdict| verdict.as_bool()).ok_or_else(|| format!("invalid condition {condition:?}"))?;
    if field(streak, "met").as_bool() != Some(is_met) {
        *streak = map! { "met" => is_met, "since" => now.as_second() }.into();
    }
    let elapsed = now.as_second().abs_diff(field(streak, "since").as_int().unwrap_or(now.as_second()));
    let required = duration(arguments, if is_met { "duration" } else { "failDuration" })?.unwrap_or_default();
    let is_final = elapsed >= required.as_secs();
    let message = format!(
        "the query result {sample} {} the condition {condition}",
        if is_met { "meets" } else { "does not meet" }
    );
    Ok(map! { "result" => is_met && is_final, "failed" => !is_met && is_final, "message" => message }.into())
}

async fn query(arguments: &Value) -> Result<f64> {
    let endpoint = string(arguments, &["metricEndpoint"]).trim_end_matches('/');
    let query = utf8_percent_encode(string(arguments, &["query"]), NON_ALPHANUMERIC);
    let response =
        send(Request { url: format!("{endpoint}/api/v1/query?query={query}"), ..Request::default() }, TIMEOUT).await?;
    let body = json::parse(response.body()).unwrap_or_default();
    let sample = match (string(&body, &["data", "resultType"]), items(&body, &["data", "result"])) {
        ("scalar", sample) => sample,
        ("vector", [series]) => items(series, &["value"]),
        ("vector", all) => return Err(format!("the query returned {} series; it must return one", all.len()).into()),
        ("", _) => return Err(format!("the query failed: {} {}", response.status(), string(&body, &["error"])).into()),
        (other, _) => return Err(format!("the query returned a {other}; it must return a scalar or a vector").into()),
    };
    let number = sample.get(1).and_then(|number| number.as_str()?.parse::<f64>().ok());
    Ok(number.filter(|number| number.is_finite()).ok_or("the query result is not a finite number")?)
}
