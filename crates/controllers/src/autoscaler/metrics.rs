//! Reads the resource, custom and external metrics APIs. Errors are the messages of kube-controller-manager.

use crate::{Context, pods};
use jiff::{SignedDuration, Timestamp};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::Value;
use std::collections::BTreeMap;

/// The versions of the custom metrics API, the preferred one first.
const CUSTOM_VERSIONS: [&str; 2] = ["v1beta2", "v1beta1"];

/// One measurement, in thousandths.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sample {
    pub value: i128,
    /// The start of the period that it covers.
    pub since: Timestamp,
}

/// The samples of a metric by the name of their Pod. A metric of something else has one sample, without a name.
pub type Samples = BTreeMap<String, Sample>;

/// The samples of a metric, or why there are none.
pub type Reading = Result<Samples, String>;

/// Returns the part of a metric's spec that its type names, and the name of that field.
pub fn source(metric: &Value) -> (&'static str, &Value) {
    let field = match metric.text("type") {
        "ContainerResource" => "containerResource",
        "External" => "external",
        "Object" => "object",
        "Pods" => "pods",
        _ => "resource",
    };
    (field, metric.sub(field))
}

/// Returns a quantity in thousandths, or zero.
pub fn milli(quantity: &Value) -> i128 {
    quantity.as_str().and_then(|text| Quantity::parse(text).ok()).map_or(0, |it| it.milli_value().into())
}

/// Reads one metric for the Pods of a selector.
pub async fn read(context: &Context, namespace: &str, selector: &str, metric: &Value) -> Reading {
    let (field, source) = source(metric);
    let (name, pods) = (escape(source.sub("metric").text("name")), format!("labelSelector={}", escape(selector)));
    let own = escape(&selector_text(source.sub("metric").sub("selector")));
    let custom = |path: String| {
        CUSTOM_VERSIONS.map(|version| format!("custom.metrics.k8s.io/{version}/namespaces/{namespace}/{path}")).to_vec()
    };
    let paths = match field {
        "external" => {
            vec![format!("external.metrics.k8s.io/v1beta1/namespaces/{namespace}/{name}?labelSelector={own}")]
        }
        "pods" => custom(format!("pods/*/{name}?{pods}&metricLabelSelector={own}")),
        "object" => {
            custom(format!("{}/{name}?metricLabelSelector={own}", described(context, source.sub("describedObject"))?))
        }
        _ => vec![format!("metrics.k8s.io/v1beta1/namespaces/{namespace}/pods?{pods}")],
    };
    let mut response = Err(String::new());
    for path in paths {
        let outcome = context.client().get_path(&format!("/apis/{path}")).await;
        let is_absent = outcome.as_ref().is_err_and(client::Error::is_not_found);
        response = outcome.map_err(|error| error.to_string());
        if !is_absent {
            break;
        }
    }
    parse(metric, response)
}

/// Returns the path of an object in the custom metrics API, below its namespace.
fn described(context: &Context, reference: &Value) -> Result<String, String> {
    let (group, kind) = (super::group_of(reference), reference.text("kind"));
    if (group, kind) == ("", "Namespace") {
        return Ok("metrics".to_owned());
    }
    let resource =
        context.preferred(group, kind).ok_or_else(|| format!("no matches for kind {kind:?} in group {group:?}"))?;
    let suffix = if group.is_empty() { String::new() } else { format!(".{group}") };
    Ok(format!("{}{suffix}/{}", resource.plural, escape(reference.text("name"))))
}

/// Converts the response of a metrics API.
pub fn parse(metric: &Value, response: Result<Value, String>) -> Reading {
    let (field, source) = source(metric);
    let api = match field {
        "external" => "external",
        "pods" | "object" => "custom",
        _ => "resource",
    };
    let list = response.map_err(|why| format!("unable to fetch metrics from {api} metrics API: {why}"))?;
    let items = list.list("items");
    if items.is_empty() {
        return Err(format!("no metrics returned from {api} metrics API"));
    }
    let plain = |item: &Value| Sample { value: milli(item.sub("value")), ..Sample::default() };
    match field {
        "pods" => {
            Ok(items.iter().map(|item| (item.sub("describedObject").text("name").to_owned(), plain(item))).collect())
        }
        "external" | "object" => Ok([(
            String::new(),
            Sample { value: items.iter().map(|item| plain(item).value).sum(), ..Sample::default() },
        )]
        .into()),
        _ => items.iter().filter_map(|item| of_pod(item, source).transpose()).collect(),
    }
}

/// Returns the usage of a Pod or of one container, unless a container lacks the resource.
fn of_pod(item: &Value, source: &Value) -> Result<Option<(String, Sample)>, String> {
    let (resource, name) = (source.text("name"), source.text("container"));
    let containers: Vec<&Value> =
        item.list("containers").iter().filter(|it| name.is_empty() || it.text("name") == name).collect();
    if containers.is_empty() && !name.is_empty() {
        let pod = format!("{}/{}", item.namespace(), item.name());
        return Err(format!("failed to get container metrics: container {name} not present in metrics for pod {pod}"));
    }
    if containers.is_empty() || containers.iter().any(|container| !container.sub("usage").has(resource)) {
        return Ok(None);
    }
    let window = object::duration::go(item.text("window")).ok().and_then(|it| SignedDuration::try_from(it).ok());
    let since = pods::time(item, "timestamp").and_then(|end| end.checked_sub(window.unwrap_or_default()).ok());
    let value = containers.iter().map(|container| milli(container.sub("usage").sub(resource))).sum();
    Ok(Some((item.name().to_owned(), Sample { value, since: since.unwrap_or_default() })))
}

/// Returns a label selector in the syntax of a query.
fn selector_text(selector: &Value) -> String {
    let labels = selector
        .members("matchLabels")
        .iter()
        .map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default()));
    let expressions = selector.list("matchExpressions").iter().map(|it| match (it.text("key"), it.text("operator")) {
        (key, "Exists") => key.to_owned(),
        (key, "DoesNotExist") => format!("!{key}"),
        (key, operator) => format!("{key} {} ({})", operator.to_lowercase(), it.strings("values").join(",")),
    });
    labels.chain(expressions).collect::<Vec<_>>().join(",")
}

/// Encodes a path segment or the value of a parameter.
fn escape(text: &str) -> String {
    let encode = |byte: u8| match byte {
        b'-' | b'_' | b'.' => char::from(byte).to_string(),
        _ if byte.is_ascii_alphanumeric() => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(encode).collect()
}
