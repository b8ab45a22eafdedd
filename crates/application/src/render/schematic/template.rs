//! Templates whose strings are Go templates.

use object::{Value, map};
use template::{Data, Functions, Settings, Tree};

use super::{Error, data};

/// Renders a tree of `schematic.template`. Its strings are Go templates over `.parameter` and `.context`.
pub(super) fn fill(place: &str, tree: &Value, parameter: &Value, context: &Value) -> Result<Value, Error> {
    let data = data(parameter, context);
    // A tree that is nothing but a reference is lifted like any member.
    let mut tree: Value = map! { "tree" => tree.clone() }.into();
    let mut values = Vec::new();
    lift(&mut tree, &data, &mut values, 0);
    let Some(tree) = tree.remove_at(&["tree"]) else { return Ok(Value::Null) };
    let tree = Tree::parse(place, &tree, Functions::Sprig)?;
    let mut filled = tree.render(&Data::from(&data), &Settings::default())?;
    lower(&mut filled, &values)?;
    Ok(filled)
}

/// The mark of a string that stands for a value; no text of a definition can hold it.
const MARK: char = '\u{0}';

/// Replaces each string that consists of a single reference with a mark, and adds its value to `values`. Fields without a value
/// are removed.
fn lift<'a>(tree: &mut Value, data: &'a Value, values: &mut Vec<&'a Value>, depth: usize) {
    // No real object is this deep. The template renders the rest as strings.
    if depth > 200 {
        return;
    }
    match tree {
        Value::Object(members) => members.retain(|_, member| {
            let found = member.as_str().and_then(reference).map(|path| data.at(&path));
            match found {
                None => lift(member, data, values, depth + 1),
                Some(None | Some(Value::Null)) => return false,
                Some(Some(value)) => {
                    *member = format!("{MARK}{}", values.len()).into();
                    values.push(value);
                }
            }
            true
        }),
        Value::Array(items) => {
            for item in items {
                match item.as_str().and_then(reference).and_then(|path| data.at(&path)) {
                    None => lift(item, data, values, depth + 1),
                    Some(value) => {
                        *item = format!("{MARK}{}", values.len()).into();
                        values.push(value);
                    }
                }
            }
        }
        _ => {}
    }
}

fn lower(tree: &mut Value, values: &[&Value]) -> Result<(), budget::Exceeded> {
    match tree {
        Value::Object(members) => members.values_mut().try_for_each(|member| lower(member, values))?,
        Value::Array(items) => items.iter_mut().try_for_each(|item| lower(item, values))?,
        Value::String(text) => {
            let index = text.strip_prefix(MARK).and_then(|index| index.parse::<usize>().ok());
            if let Some(value) = index.and_then(|index| values.get(index)) {
                budget::charge_value(value)?;
                *tree = Value::clone(value);
            }
        }
        _ => {}
    }
    Ok(())
}

/// Returns the path of a string that consists of a single reference, such as `{{ .parameter.image }}`.
fn reference(text: &str) -> Option<Vec<&str>> {
    let path = text.trim().strip_prefix("{{")?.strip_suffix("}}")?.trim().strip_prefix('.')?;
    let is_name = |step: &&str| !step.is_empty() && step.chars().all(|c| c.is_alphanumeric() || c == '_');
    let steps: Vec<&str> = path.split('.').collect();
    (steps.len() > 1 && steps.iter().all(is_name)).then_some(steps)
}
