//! CUE templates as KubeVela defines them: compilation, patches, status, parameter schemas and provider calls.
//!
//! Nothing here performs I/O. A template that calls a provider yields a [`Call`]; the workflow engine executes it and
//! evaluates the template again with the result. Admission and dry runs therefore cannot cause side effects.

pub mod calls;
mod error;
pub(crate) mod meter;
pub mod patch;
pub mod registry;
pub mod schema;
pub mod status;

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, LazyLock};

use cue::{Budget, Program};
use object::{Map, Value};
use parking_lot::Mutex;

use crate::api::metadata::Object;

pub use calls::Call;
pub use error::Error;

/// The total size of the sources whose compiled form is cached, in bytes.
const CACHE_BYTES: usize = 8 << 20;

static CACHE: LazyLock<Mutex<Cache>> = LazyLock::new(Mutex::default);

#[derive(Default)]
struct Cache {
    by_name: HashMap<String, Vec<Arc<Template>>>,
    bytes: usize,
}

/// The purpose of a template. It determines the `vela/` packages that the template can import.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A component, trait or policy.
    Resource,
    /// A workflow step.
    Step,
    /// A status template or a patch, which has the standard library only.
    Plain,
}

/// A compiled template.
pub struct Template {
    program: Program,
    role: Role,
    /// The fields of `context` that the source selects; `None` if it uses the context as a whole.
    context_fields: Option<BTreeSet<String>>,
    has_calls: bool,
}

impl Template {
    /// Returns the compiled `spec.schematic.cue.template` of a definition, or `None` if it has none.
    pub fn of(definition: &Value) -> Option<Result<Arc<Self>, Error>> {
        let is_step = definition.kind() == "WorkflowStepDefinition";
        Some(Self::compile(definition.name(), source(definition)?, if is_step { Role::Step } else { Role::Resource }))
    }

    /// Compiles a source, or returns it from the cache. Errors have the line and column.
    pub fn compile(name: &str, source: &str, role: Role) -> Result<Arc<Self>, Error> {
        let is_same = |known: &&Arc<Template>| known.role == role && known.program.source() == source;
        if let Some(known) = CACHE.lock().by_name.get(name).and_then(|known| known.iter().find(is_same)) {
            return Ok(known.clone());
        }
        let mut options = cue::Options::default().global("context").global("parameter");
        for path in registry::packages(role).filter(|path| source.contains(path)) {
            let package = Self::compile(path, &registry::package_source(role, path), Role::Plain)?;
            options = options.package(path, package.program.clone());
        }
        let program = Program::compile_with(name, source, &options)?;
        let has_calls = source.contains("#do") || program.imports().any(|path| path.starts_with("vela/"));
        let template = Arc::new(Template { program, role, context_fields: context_fields(source), has_calls });
        let mut cache = CACHE.lock();
        if cache.bytes > CACHE_BYTES {
            *cache = Cache::default();
        }
        cache.bytes += name.len() + source.len();
        cache.by_name.entry(name.to_owned()).or_default().push(template.clone());
        Ok(template)
    }

    /// Returns whether the template may read a field of `context`. Other fields need not be computed.
    pub fn reads(&self, field: &str) -> bool {
        self.context_fields.as_ref().is_none_or(|fields| fields.contains(field))
    }

    /// Returns the template without `parameter` and `context` filled in.
    pub fn load<'a>(&self, cue: cue::Context<'a>) -> cue::Value<'a> {
        cue.load(&self.program)
    }

    /// Returns the template unified with properties and a context.
    pub fn instantiate<'a>(&self, cue: cue::Context<'a>, properties: &Value, context: &Value) -> cue::Value<'a> {
        let fields = context.as_object().into_iter().flat_map(Map::iter).filter(|(name, _)| self.reads(name));
        let context = cue.new_struct(fields.map(|(name, value)| (name, cue.json(value))).collect::<Vec<_>>());
        let parameter = if properties.is_null() { cue.json(&Map::new().into()) } else { cue.json(properties) };
        let root = self.load(cue).fill(&[cue::Selector::Field("context")], context);
        let filled = root.fill(&[cue::Selector::Field("parameter")], parameter);
        // A template without parameters may declare `parameter: null`.
        let is_null = || root.get("parameter").is_some_and(|it| it.export().is_ok_and(|it| it.is_null()));
        if properties.is_null() && self.program.source().contains("null") && is_null() { root } else { filled }
    }
}

/// Returns the CUE source of a definition, if it has one.
pub fn source(definition: &Value) -> Option<&str> {
    let legacy = || definition.str_at(&["spec", "extension", "template"]);
    definition.str_at(&["spec", "schematic", "cue", "template"]).or_else(legacy)
}

/// Runs one evaluation within the default budget. Other tasks of the runtime move to another thread meanwhile.
pub fn evaluate<T, E: From<cue::Error>>(run: impl for<'a> FnOnce(cue::Context<'a>) -> Result<T, E>) -> Result<T, E> {
    runtime::runner::compute(|| evaluate_inline(run))
}

/// Like [`evaluate`], for work that takes less time than moving the other tasks.
pub(crate) fn evaluate_inline<T, E: From<cue::Error>>(
    run: impl for<'a> FnOnce(cue::Context<'a>) -> Result<T, E>,
) -> Result<T, E> {
    let evaluated = budget::scope(|| {
        cue::evaluate(Budget::default(), |cue| {
            let result = run(cue);
            meter::charge(cue.steps());
            result
        })
    });
    evaluated?
}

/// Evaluates a CUE expression over the fields of `scope`.
pub fn expression(source: &str, scope: &Value) -> Result<Value, Error> {
    evaluate(|cue| expression_in(cue.json(scope), source))
}

/// Evaluates a CUE expression over the fields of a struct. Standard packages need no import, so imports are skipped.
pub fn expression_in(scope: cue::Value<'_>, source: &str) -> Result<Value, Error> {
    let imports = cue::outline("expression", source).map(|outline| outline.imports).unwrap_or_default();
    let source = source.get(imports.last().map_or(0, |last| last.end)..).unwrap_or(source);
    export(scope.expression(source.trim())?)
}

/// Returns a concrete value as JSON.
pub fn export(value: cue::Value<'_>) -> Result<Value, Error> {
    Ok(value.export()?)
}

/// Fails if an instantiated template has a conflict or reports errors in `errs`. Errors in parameters come first,
/// because the others usually follow from them.
pub fn check(root: cue::Value<'_>) -> Result<(), Error> {
    let reported = root.get("errs").and_then(cue::Value::items).unwrap_or_default();
    let mut errors: Vec<String> = reported.iter().filter_map(|error| error.as_str()).map(str::to_owned).collect();
    let valid = root.get("parameter").map_or(Ok(()), cue::Value::validate).and_then(|()| root.validate());
    if errors.is_empty() {
        return Ok(valid?);
    }
    errors.extend(valid.err().map(|error| error.to_string()));
    Err(Error::Reported(errors))
}

fn context_fields(source: &str) -> Option<BTreeSet<String>> {
    let selected = |rest: &str| {
        let name = rest.strip_prefix('.')?.split(|c: char| !c.is_ascii_alphanumeric()).next()?;
        (!name.is_empty()).then(|| name.to_owned())
    };
    source.split("context").skip(1).map(selected).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_source_is_compiled_once() {
        let compile = |source| Template::compile("cached", source, Role::Resource).unwrap();
        let (first, second) = (compile("a: 1"), compile("a: 2"));
        assert!(Arc::ptr_eq(&first, &compile("a: 1")) && !Arc::ptr_eq(&first, &second));
    }

    #[test]
    fn only_selected_fields_of_the_context_are_needed() {
        for (source, reads) in [
            ("a: context.name", false),
            ("a: context.output.spec", true),
            ("a: context[\"output\"]", true),
            ("let c = context\na: c.output", true),
        ] {
            assert_eq!(Template::compile("t", source, Role::Plain).unwrap().reads("output"), reads, "{source}");
        }
    }
}
