//! The JSONPaths, field selectors and CEL expressions of a custom quota. Each evaluation deducts from `work`.

use super::syntax::{is_plain_path, literal, split_at_equals};
use cel::env::{Env, VariableDecl};
use cel::interpret::{Limits, Program};
use cel::library::ExpressionSet;
use cel::parse::ParserOptions;
use cel::types::Type;
use cel::value::Value as Cel;
use json_path::{JsonPath, TOO_MUCH_WORK};
use kinds::quantity::Quantity;
use object::{Value, json};
use std::sync::LazyLock;

const MAX_PATH_LENGTH: usize = 1024;
const MAX_CEL_LENGTH: usize = 4096;
/// The number of bytes of a result that cost one unit of work.
const BYTES_PER_UNIT: usize = 16;

/// The amount that one object adds to a quota.
pub enum Amount {
    One,
    Path(Path),
    Cel(Program),
}

impl Amount {
    pub fn cel(expression: &str) -> Result<Self, String> {
        let quantity = Type::object("kubernetes.Quantity");
        compile(expression, &[quantity.clone(), Type::list(quantity)]).map(Amount::Cel)
    }

    /// Returns the sum of the values in an object.
    pub fn evaluate(&self, object: &Value, work: &mut u64) -> Result<Quantity, String> {
        let (subject, texts) = match self {
            Amount::One => return Ok(Quantity::of_integer(1)),
            Amount::Path(path) => (format!("path {:?}", path.text), path.find(object, work)?),
            Amount::Cel(program) => ("cel".to_owned(), quantities(&evaluate(program, object, work)?, work)?),
        };
        let mut total: Option<Quantity> = None;
        for text in texts.iter().flat_map(|text| text.split_whitespace()) {
            // A negative value would let the object's author extend the quota.
            let value = Quantity::parse(text).ok().filter(|value| value.sign().is_ge());
            let value =
                value.ok_or_else(|| format!("{subject} resolved to a value that is negative or not a quantity"))?;
            total = Some(total.map_or(value, |total| total.plus(value)));
        }
        total.ok_or_else(|| format!("{subject} did not resolve to any value"))
    }
}

/// A test of an object's content.
pub enum Condition {
    /// The path has a value other than `false` and `0`.
    IsSet(Path),
    Equals(Path, String),
    Differs(Path, String),
    Cel(Program),
}

impl Condition {
    /// Parses `PATH`, `PATH=VALUE`, `PATH==VALUE` or `PATH!=VALUE`.
    pub fn field(selector: &str) -> Result<Self, String> {
        Condition::parse_field(selector).map_err(|why| {
            format!("{why}; a field selector is PATH, PATH=VALUE or PATH!=VALUE, and other tests need celExpressions")
        })
    }

    fn parse_field(selector: &str) -> Result<Self, String> {
        let Some((path, value)) = split_at_equals(selector) else { return Path::parse(selector).map(Condition::IsSet) };
        let value = value.strip_prefix('=').unwrap_or(value).trim();
        if value.is_empty() {
            return Err("lacks a value; write '' for an empty one".to_owned());
        }
        let value = literal(value).ok_or_else(|| format!("{value:?} is not a single value, or needs quotes"))?;
        let value = value.trim().to_owned();
        Ok(match path.strip_suffix('!') {
            Some(path) => Condition::Differs(Path::parse(path)?, value),
            None => Condition::Equals(Path::parse(path)?, value),
        })
    }

    pub fn cel(expression: &str) -> Result<Self, String> {
        compile(expression, &[Type::Bool]).map(Condition::Cel)
    }

    pub fn holds(&self, object: &Value, work: &mut u64) -> Result<bool, String> {
        let mut text = |path: &Path| path.find(object, work).map(|texts| texts.join(" ").trim().to_owned());
        Ok(match self {
            Condition::IsSet(path) => !matches!(text(path)?.to_lowercase().as_str(), "" | "false" | "0"),
            Condition::Equals(path, value) => text(path)? == *value,
            Condition::Differs(path, value) => text(path)? != *value,
            Condition::Cel(program) => matches!(evaluate(program, object, work)?, Cel::Bool(true)),
        })
    }
}

/// A JSONPath without braces.
pub struct Path {
    text: String,
    parsed: JsonPath,
}

impl Path {
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if !text.starts_with('.') || text.len() > MAX_PATH_LENGTH {
            return Err(format!("must start with a dot and have at most {MAX_PATH_LENGTH} characters"));
        }
        let parsed = JsonPath::parse(text).filter(|_| is_plain_path(text));
        let parsed = parsed.ok_or_else(|| format!("{text:?} is not a valid JSONPath"))?;
        Ok(Path { text: text.to_owned(), parsed })
    }

    /// Returns the results as text.
    fn find(&self, object: &Value, work: &mut u64) -> Result<Vec<String>, String> {
        let found = self.parsed.find_within(object, work).map_err(|why| format!("path {:?}: {why}", self.text))?;
        let text = |value: &Value| value.as_str().map_or_else(|| json::to_string(value), str::to_owned);
        found.into_iter().filter(|value| !value.is_null()).map(|value| charge(text(value), work)).collect()
    }
}

fn compile(expression: &str, types: &[Type]) -> Result<Program, String> {
    static ENV: LazyLock<Env> = LazyLock::new(|| {
        Env::kubernetes(ExpressionSet::Stored).with_variables([VariableDecl::new("object", Type::Dyn)])
    });
    if expression.chars().count() > MAX_CEL_LENGTH {
        return Err(format!("must have at most {MAX_CEL_LENGTH} characters"));
    }
    let parsed = cel::parse::parse(expression, &ParserOptions::default()).map_err(|error| error.to_string())?;
    let checked = cel::check::check(&ENV, parsed).map_err(|error| error.to_string())?;
    if !types.contains(checked.result_type()) {
        let expected: Vec<String> = types.iter().map(Type::to_string).collect();
        return Err(format!("must evaluate to {} but got {}", expected.join(" or "), checked.result_type()));
    }
    Program::new(&checked).map_err(|error| error.to_string())
}

fn evaluate<'a>(program: &'a Program, object: &'a Value, work: &mut u64) -> Result<Cel<'a>, String> {
    let evaluation = program.eval(&[("object", cel_object::dynamic(object))], Limits::cost(*work));
    *work = work.saturating_sub(evaluation.cost);
    evaluation.result.map_err(|error| format!("failed to evaluate CEL: {error}"))
}

/// Returns a quantity, or a list of them, as text.
fn quantities(result: &Cel<'_>, work: &mut u64) -> Result<Vec<String>, String> {
    let mut text = |value: &Cel<'_>| {
        let quantity = value.downcast::<cel::quantity::Quantity>().filter(|it| it.as_approximate_f64().is_finite());
        charge(quantity.ok_or("cel resolved to a value that is too large or not a quantity")?.to_string(), work)
    };
    match result {
        Cel::List(list) => list.iter().map(|item| text(&item.map_err(|error| error.to_string())?)).collect(),
        single => Ok(vec![text(single)?]),
    }
}

fn charge(text: String, work: &mut u64) -> Result<String, String> {
    *work = work.checked_sub(1 + (text.len() / BYTES_PER_UNIT) as u64).ok_or(TOO_MUCH_WORK)?;
    Ok(text)
}
