//! The parameters and the duration of a request, from flags and files.

use crate::cluster::Failure;
use crate::terminal::read_file;
use object::{Map, Value, duration, json, yaml};
use std::path::Path;

/// Reads the file of `--params`, if there is one.
pub fn read(path: Option<&Path>) -> Result<Map, Failure> {
    let Some(path) = path else { return Ok(Map::new()) };
    parse(&read_file(path)?).map_err(|error| format!("{}: {error}", path.display()).into())
}

fn parse(text: &[u8]) -> Result<Map, String> {
    let mut documents = yaml::documents(text)?.into_iter();
    let Some(first) = documents.next() else { return Ok(Map::new()) };
    if let Some(second) = documents.next() {
        return Err(format!("line {}: the parameters file must contain only one document", second.line));
    }
    match (first.value, first.repeated.into_iter().next()) {
        (_, Some(repeated)) => Err(repeated),
        (Value::Object(params), None) => Ok(params),
        (Value::Null, None) => Ok(Map::new()),
        _ => Err("the parameters file must contain a YAML or JSON object".to_owned()),
    }
}

/// Sets the `KEY=VALUE` of each `--param` in the parameters of the file.
pub fn params(mut params: Map, assignments: &[String]) -> Result<Map, String> {
    for text in assignments {
        let (key, value) = text.split_once('=').ok_or_else(|| format!("--param {text}: expected KEY=VALUE"))?;
        if key.split('.').any(str::is_empty) {
            return Err(format!("--param {text}: the key is incomplete"));
        }
        let (mut parent, mut start) = (&mut params, 0);
        for (dot, _) in key.match_indices('.') {
            let member = parent.get_or_insert(&key[start..dot], || Map::new().into());
            parent =
                member.as_object_mut().ok_or_else(|| format!("--param {text}: {} is not an object", &key[..dot]))?;
            start = dot + 1;
        }
        parent.insert(&key[start..], scalar(value));
    }
    Ok(params)
}

/// Parses a value as JSON. Other text stays a string, as does a number that would be written differently, such as `1.10`.
fn scalar(text: &str) -> Value {
    match json::parse(text.as_bytes()) {
        Ok(number @ (Value::Int(_) | Value::Float(_))) if json::to_string(&number) != text => text.into(),
        parsed => parsed.unwrap_or_else(|_| text.into()),
    }
}

/// Converts days and weeks, which the API does not accept, to hours. The server validates everything else.
pub fn duration(text: &str) -> Result<String, std::convert::Infallible> {
    let converted = duration::extended(text).ok().filter(|_| duration::go(text).is_err());
    Ok(converted.map_or_else(|| text.to_owned(), |length| duration::to_text(length).replace("h0m0s", "h")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_come_from_the_file_and_from_dotted_keys() {
        for (file, assignments, expected) in [
            (
                "",
                &["a=x", "b.c=3", "b.d=true", "e=\"3\"", "f=", "g=[1, 2]", "h=a: b: c", "i=y"][..],
                Ok(r#"{"a":"x","b":{"c":3,"d":true},"e":"3","f":"","g":[1,2],"h":"a: b: c","i":"y"}"#),
            ),
            (
                "",
                &["a=1.10", "b=12e3", "c=1.0", "d=007", "e=12345678901234567890123", "f=1.5", "g=-2"],
                Ok(r#"{"a":"1.10","b":"12e3","c":"1.0","d":"007","e":"12345678901234567890123","f":1.5,"g":-2}"#),
            ),
            ("{a: 1, b: {c: 2}}", &["b.c=5"], Ok(r#"{"a":1,"b":{"c":5}}"#)),
            (r#"{"a": "\ud83d\udd25"}"#, &[], Ok("{\"a\":\"\u{1f525}\"}")),
            ("# none", &[], Ok("{}")),
            ("[1]", &[], Err("the parameters file must contain a YAML or JSON object")),
            ("a: 1\n---\nb: 2", &[], Err("line 3: the parameters file must contain only one document")),
            ("a: 1\na: 2", &[], Err("line 2: key \"a\" already set in map")),
            ("", &["a"], Err("--param a: expected KEY=VALUE")),
            ("", &["a..b=1"], Err("--param a..b=1: the key is incomplete")),
            ("", &["a.b=1", "a.b.c=2"], Err("--param a.b.c=2: a.b is not an object")),
        ] {
            let assignments: Vec<String> = assignments.iter().map(|&s| s.to_owned()).collect();
            let got = parse(file.as_bytes()).and_then(|file| params(file, &assignments));
            let got = got.map(|params| json::to_string(&params.into()));
            assert_eq!(got.as_deref().map_err(String::as_str), expected);
        }
    }

    #[test]
    fn days_and_weeks_become_hours() {
        for (text, expected) in [("1d", "24h"), ("1w12h30m", "180h30m0s"), ("90m", "90m"), ("soon", "soon")] {
            assert_eq!(duration(text).as_deref(), Ok(expected));
        }
    }
}
