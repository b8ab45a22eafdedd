//! Flux rewrites the kustomization in its path before the build, and so accepts more in that file than kustomize does.

use crate::finding::{Finding, Severity};
use crate::input::place::{Fragment, Place};
use crate::repository::plan::fold;
use object::{Value, json};

/// The fields of a kustomization, in lower case.
const FIELDS: &str = "apiversion kind metadata openapi nameprefix namesuffix namespace commonlabels labels \
    commonannotations patchesstrategicmerge patchesjson6902 patches images imagetags replacements replicas vars \
    sortoptions resources components crds bases configmapgenerator secretgenerator helmglobals helmcharts \
    helmchartinflationgenerator generatoroptions configurations generators transformers validators buildmetadata";

/// The paths of the strings that can look like numbers or Booleans. `*` stands for each item or key.
const STRINGS: [&[&str]; 9] = [
    &["commonAnnotations", "*"],
    &["commonLabels", "*"],
    &["generatorOptions", "annotations", "*"],
    &["generatorOptions", "labels", "*"],
    &["images", "*", "newTag"],
    &["labels", "*", "pairs", "*"],
    &["namePrefix"],
    &["nameSuffix"],
    &["namespace"],
];

/// Turns a kustomization into the one that Flux passes to kustomize, and returns a warning for each difference.
pub(in crate::repository) fn rewrite(Fragment { value, place }: &mut Fragment) -> Vec<Finding> {
    let mut warnings = Vec::new();
    if let Some(fields) = value.as_object_mut() {
        fields.retain(|key, _| {
            let folded = fold(key);
            let is_known = FIELDS.split(' ').any(|field| field == folded);
            let message = || format!("Flux ignores the unknown field {key:?}, and kustomize alone fails on it");
            warnings.extend((!is_known).then(|| place.child(key).finding(Severity::Warning, message())));
            is_known
        });
    }
    STRINGS.iter().for_each(|path| convert(value, place, path, &mut warnings));
    warnings
}

/// Converts the numbers and the Booleans at `path` to strings.
fn convert(value: &mut Value, place: &Place, path: &[&str], warnings: &mut Vec<Finding>) {
    match (path, value) {
        ([], value @ (Value::Bool(_) | Value::Int(_) | Value::Float(_))) => {
            *value = json::to_string(value).into();
            let message = "quote this value: Flux converts it to a string, but turns 1.10 into 1.1 and yes into true";
            warnings.push(place.finding(Severity::Warning, message));
        }
        (["*", rest @ ..], Value::Array(items)) => {
            items.iter_mut().enumerate().for_each(|(index, item)| convert(item, &place.child(index), rest, warnings));
        }
        ([step, rest @ ..], Value::Object(fields)) => {
            for (key, field) in fields.iter_mut().filter(|(key, _)| ["*", key].contains(step)) {
                convert(field, &place.child(key), rest, warnings);
            }
        }
        _ => {}
    }
}
