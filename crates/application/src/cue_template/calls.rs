//! Finds the provider calls of a template in execution order, and fills in their results.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cue::{Presence, Selector};
use object::{Map, Value, map};

use super::patch::{self, Node};
use super::registry::{self, Flow, Function, Io, Pure};
use super::{Error, Template, export};

/// The largest number of provider calls in one evaluation of a template.
const MAX_CALLS: usize = 500;
/// The deepest field that is searched for calls.
const MAX_DEPTH: usize = 64;

/// A provider call that the caller has to execute.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// The function.
    pub function: Function,
    /// Its arguments.
    pub arguments: Value,
    /// The `patch` argument as CUE source, which unlike JSON keeps its markers.
    pub patch: Option<String>,
    path: Vec<Label>,
    is_legacy: bool,
}

/// An owned [`Selector`].
#[derive(Clone, Debug, PartialEq)]
enum Label {
    Field(String),
    Hidden(String),
    Index(usize),
}

/// The calls of one template that have completed, with their results.
#[derive(Clone, Debug, Default)]
pub struct Results(Vec<(Vec<Label>, Value)>);

/// How far a template can be evaluated.
pub enum Progress<'a> {
    /// All calls have completed; this is the template with their results.
    Done(cue::Value<'a>),
    /// This call is next.
    Pending(Call),
}

impl Call {
    /// Returns a call that no field of a template declares.
    pub fn new(function: Io, arguments: Value) -> Self {
        Call { function: Function::Io(function), arguments, patch: None, path: Vec::new(), is_legacy: false }
    }

    /// Returns the path of the field that declares the call.
    pub fn field(&self) -> String {
        let labels: Vec<String> = selectors(&self.path).iter().map(ToString::to_string).collect();
        labels.join(".")
    }
}

impl Results {
    /// Records the result of a call, which is null if it has none.
    pub fn record(&mut self, call: Call, mut result: Value) {
        let fields = match (call.is_legacy, call.function) {
            _ if result.is_null() => Value::Null,
            (false, _) => map! { "$returns" => result }.into(),
            (true, Function::Io(Io::Http)) => map! { "response" => result }.into(),
            (true, _) => {
                if let Some(list) = result.remove_at(&["values"]) {
                    result.set_at(&["list"], list);
                }
                prefer(&call.arguments, &mut result);
                result
            }
        };
        self.0.push((call.path, fields));
    }

    /// Returns an instantiated template with the results filled in.
    pub fn fill<'a>(&self, root: cue::Value<'a>) -> cue::Value<'a> {
        let results = self.0.iter().filter(|(_, fields)| !fields.is_null());
        results.fold(root, |root, (path, fields)| root.fill(&selectors(path), root.context().json(fields)))
    }

    /// Evaluates an instantiated template up to the first call that has side effects and no result yet.
    pub fn advance<'a>(&mut self, template: &Template, instance: cue::Value<'a>) -> Result<Progress<'a>, Error> {
        loop {
            let root = self.fill(instance);
            let done: Vec<Vec<Selector<'_>>> = self.0.iter().map(|(path, _)| selectors(path)).collect();
            let mut path = Vec::new();
            let Some(value) = template.has_calls.then(|| next(root, &mut path, &done)).flatten() else {
                return Ok(Progress::Done(root));
            };
            if self.0.len() >= MAX_CALLS {
                return Err(Error::TooManyCalls(MAX_CALLS));
            }
            root.get("parameter").map_or(Ok(()), cue::Value::validate)?;
            let call = read(template, value, &path)?;
            let Function::Pure(function) = call.function else { return Ok(Progress::Pending(call)) };
            let arguments = value.get("$params").unwrap_or(value);
            let result = compute(function, arguments)
                .map_err(|error| Error::Call { field: call.field(), source: Box::new(error) })?;
            self.record(call, result);
        }
    }
}

/// A legacy call returns its result in the field that holds its argument. Where the API server normalized a value, the
/// argument is kept, because the two would conflict.
fn prefer(argument: &Value, result: &mut Value) {
    match (argument, result) {
        (Value::Object(given), Value::Object(fields)) => {
            for (name, field) in fields.iter_mut() {
                given.get(name).into_iter().for_each(|given| prefer(given, field));
            }
        }
        (Value::Array(given), Value::Array(items)) if given.len() == items.len() => {
            given.iter().zip(items).for_each(|(given, item)| prefer(given, item));
        }
        (given, result) => *result = given.clone(),
    }
}

fn selectors(path: &[Label]) -> Vec<Selector<'_>> {
    path.iter()
        .map(|label| match label {
            Label::Field(name) => Selector::Field(name),
            Label::Hidden(name) => Selector::Hidden(name),
            Label::Index(index) => Selector::Index(*index),
        })
        .collect()
}

/// Returns the first call that is not done and leaves its path in `path`. Children come before their parent, and fields
/// with `@step(n)` before the others.
fn next<'a>(value: cue::Value<'a>, path: &mut Vec<Selector<'a>>, done: &[Vec<Selector<'_>>]) -> Option<cue::Value<'a>> {
    let is_input = matches!(path[..], [Selector::Field("context" | "parameter")]);
    if is_input || path.len() > MAX_DEPTH || done.iter().any(|done| done[..] == path[..]) {
        return None;
    }
    let mut children: Vec<(Selector<'a>, cue::Value<'a>)> = match value.items() {
        Some(items) => items.into_iter().enumerate().map(|(index, item)| (Selector::Index(index), item)).collect(),
        None => {
            let fields = value.all_fields().into_iter().filter(|field| matches!(field.presence, Presence::Regular));
            fields.map(|field| (field.selector, field.value)).collect()
        }
    };
    let is_call = children.iter().any(|(selector, _)| *selector == Selector::Definition("#do"));
    children.retain(|(selector, _)| !matches!(selector, Selector::Definition(_)));
    children.sort_by_cached_key(|(_, child)| {
        let order = child.attributes().into_iter().find(|(name, _)| *name == "step");
        order.and_then(|(_, order)| order.trim().parse::<i64>().ok()).unwrap_or(i64::MAX)
    });
    for (selector, child) in children {
        path.push(selector);
        if let Some(found) = next(child, path, done) {
            return Some(found);
        }
        path.pop();
    }
    is_call.then_some(value)
}

fn read(template: &Template, value: cue::Value<'_>, path: &[Selector<'_>]) -> Result<Call, Error> {
    let tag = |name| value.lookup(&[Selector::Definition(name)]).and_then(cue::Value::as_str).unwrap_or_default();
    let (provider, action) = (tag("#provider"), tag("#do"));
    let function = registry::find(template.role, provider, action).ok_or_else(|| Error::UnknownFunction {
        path: value.path(),
        provider: provider.to_owned(),
        action: action.to_owned(),
    })?;
    let path = path.iter().map(|selector| match *selector {
        Selector::Field(name) | Selector::Definition(name) => Label::Field(name.to_owned()),
        Selector::Hidden(name) => Label::Hidden(name.to_owned()),
        Selector::Index(index) => Label::Index(index),
    });
    let is_legacy = registry::is_legacy(provider);
    let mut call = Call { function, arguments: Map::new().into(), patch: None, path: path.collect(), is_legacy };
    let arguments = if is_legacy { value } else { value.get("$params").unwrap_or(value) };
    match function {
        Function::Unsupported(message) => return Err(Error::UnsupportedFunction(message)),
        Function::Pure(_) => return Ok(call),
        _ => value.validate()?,
    }
    // A condition on a status that does not exist yet means "keep waiting".
    let is_lenient = matches!(function, Function::Flow(Flow::Wait) | Function::Io(Io::Log));
    if let Some(error) = value.error().or(arguments.error()).filter(|_| !is_lenient) {
        return Err(error.into());
    }
    for (name, argument) in arguments.fields() {
        if name == "patch" && function != Function::Io(Io::ResourcePatch) {
            call.patch = Some(patch::to_source(argument)?);
            continue;
        }
        match export(argument) {
            Ok(argument) => call.arguments.set_at(&[name], argument),
            Err(_) if is_lenient || (is_legacy && is_result(function, name)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(call)
}

/// Returns whether a field of a legacy call receives a result, so that a template may constrain it with a type.
fn is_result(function: Function, name: &str) -> bool {
    matches!(name, "response" | "result" | "list" | "err" | "output" | "outputs")
        || (name == "value" && function == Function::Flow(Flow::Variable))
}

fn compute(function: Pure, arguments: cue::Value<'_>) -> Result<Value, Error> {
    let field = |name: &'static str| arguments.get(name).ok_or(Error::Required(name));
    let text = |value| export(value).map(|value| value.as_str().unwrap_or_default().to_owned());
    let decoded = |value| {
        let bytes = STANDARD.decode(text(value)?)?;
        Ok::<_, Error>(String::from_utf8_lossy(&bytes).into_owned())
    };
    let patched = || Node::Cue(field("value")?).merge(field("patch")?)?.export();
    let layout = arguments.get("layout").and_then(cue::Value::as_str).unwrap_or_default();
    if !matches!(layout, "" | "2006-01-02T15:04:05Z07:00" | "2006-01-02T15:04:05Z") {
        return Err(Error::TimeLayout(layout.to_owned()));
    }
    Ok(match function {
        Pure::Base64Encode => STANDARD.encode(text(arguments)?).into(),
        Pure::Base64Decode => decoded(arguments)?.into(),
        Pure::ConvertString => map! { "str" => decoded(field("bt")?)? }.into(),
        Pure::StrategyUnify => patched()?,
        Pure::PatchObject => patched()
            .map_or_else(|error| map! { "err" => error.to_string() }, |result| map! { "result" => result })
            .into(),
        Pure::DateToTimestamp => {
            let time = text(field("date")?)?.parse::<jiff::Timestamp>()?;
            map! { "timestamp" => time.as_second() }.into()
        }
        Pure::TimestampToDate => {
            let seconds = field("timestamp")?.as_int().ok_or(Error::NotInteger("timestamp"))?;
            map! { "date" => jiff::Timestamp::from_second(seconds)?.to_string() }.into()
        }
    })
}
