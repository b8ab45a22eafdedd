//! The inputs that CUE templates can request beyond the [`Context`](super::Context): provider results and the cluster's version.

use object::{Value, json, map};

use super::HashInput;
use super::error::{DEFERRED, Error};
use crate::cue_template::calls::{Progress, Results};
use crate::cue_template::registry::Io;
use crate::cue_template::{self, Call, Template};
use crate::policy::placement::Placement;

/// Returns whether a rendering error only means that provider calls were not executed. The input may still be valid.
pub fn is_deferred(error: &str) -> bool {
    error.ends_with(DEFERRED)
}

/// The inputs of a rendering that the workflow engine supplies.
#[derive(Default)]
pub(crate) struct Environment<'a> {
    /// The Application, for `context.components`.
    pub application: Option<&'a Value>,
    /// The `patch` argument of `#ApplyComponent`, as CUE source.
    pub patch: Option<&'a str>,
    /// How `context.revision` is computed.
    pub hash: HashInput,
    /// The namespace that replaces that of every object; empty for none.
    pub(super) namespace: &'a str,
    /// Whether the result is only inspected. It then includes the `PostDispatch` traits that need no live objects.
    pub(super) is_preview: bool,
    /// Validates the arguments of a call that is not executed.
    check: Option<Check<'a>>,
    /// The calls that have been executed; `None` if the caller executes none.
    answers: Option<Vec<(Call, Value)>>,
}

type Check<'a> = &'a (dyn Fn(&Call) -> Result<(), Error> + Sync);

/// The reason why a rendering did not complete.
pub(crate) enum Interruption {
    /// The definition or the properties are invalid.
    Failed(Error),
    /// The caller has to execute this call, pass the result to [`Environment::answer`], and render again.
    Call(Box<Call>),
}

impl From<Error> for Interruption {
    fn from(error: Error) -> Self {
        Interruption::Failed(error)
    }
}

impl From<cue_template::Error> for Interruption {
    fn from(error: cue_template::Error) -> Self {
        Interruption::Failed(error.into())
    }
}

impl From<cue::Error> for Interruption {
    fn from(error: cue::Error) -> Self {
        Interruption::Failed(error.into())
    }
}

impl From<Interruption> for Error {
    fn from(interruption: Interruption) -> Self {
        match interruption {
            Interruption::Failed(error) => error,
            Interruption::Call(_) => Error::Deferred,
        }
    }
}

impl Interruption {
    /// Prefixes a failure with the thing that failed.
    pub fn within(self, kind: &str, name: &str) -> Self {
        match self {
            Interruption::Failed(error) => Interruption::Failed(error.within(format!("{kind} {name}"))),
            call => call,
        }
    }
}

impl<'a> Environment<'a> {
    /// Returns an environment in which provider calls fail.
    pub fn offline(application: &'a Value) -> Self {
        Environment { application: Some(application), is_preview: true, ..Environment::default() }
    }

    /// Returns an environment whose owner executes provider calls.
    pub fn online(application: &'a Value, patch: Option<&'a str>) -> Self {
        Environment { application: Some(application), patch, answers: Some(Vec::new()), ..Environment::default() }
    }

    /// Puts every object into the namespace of a placement, if it names one.
    pub fn at(self, placement: &'a Placement) -> Self {
        Environment { namespace: &placement.namespace, ..self }
    }

    /// Sets whether a `deploy` step applies the component.
    pub fn deployed(self, is_deployed: bool) -> Self {
        Environment { hash: if is_deployed { HashInput::Deployed } else { HashInput::Applied }, ..self }
    }

    /// Sets the validation of the calls that are not executed.
    pub fn checking(self, check: Check<'a>) -> Self {
        Environment { check: Some(check), ..self }
    }

    /// Records the result of a call.
    pub fn answer(&mut self, call: Call, result: Value) {
        self.answers.get_or_insert_default().push((call, result));
    }

    /// Evaluates a template with all its provider calls, and checks it for conflicts and `errs`.
    pub(super) fn evaluate<'c>(
        &self,
        cue: cue::Context<'c>,
        template: &Template,
        properties: &Value,
        context: &Value,
    ) -> Result<cue::Value<'c>, Interruption> {
        let mut instance = template.instantiate(cue, properties, context);
        let mut add = |name, value: &Value| {
            instance = instance.fill(&[cue::Selector::Field("context"), cue::Selector::Field(name)], cue.json(value));
        };
        if template.reads("clusterVersion") {
            let call = Call::new(Io::ClusterVersion, map! { "cluster" => context.str_at(&["cluster"]) }.into());
            let version = if self.answers.is_some() { self.result(&call)? } else { Value::Null };
            add("clusterVersion", &cluster_version(&version));
        }
        if let Some(components) = self.application.and_then(|application| application.at(&["spec", "components"]))
            && template.reads("components")
        {
            add("components", components);
        }
        let mut results = Results::default();
        let root = loop {
            match results.advance(template, instance)? {
                Progress::Done(root) => break self.process(root)?,
                Progress::Pending(call) => {
                    let result = self.result(&call)?;
                    results.record(call, result);
                }
            }
        };
        cue_template::check(root)?;
        Ok(root)
    }

    /// Sends the request in the legacy `processing.http` field and fills `processing.output` with the response.
    fn process<'c>(&self, root: cue::Value<'c>) -> Result<cue::Value<'c>, Interruption> {
        let Some(request) = root.at(&["processing", "http"]) else { return Ok(root) };
        let response = self.result(&Call::new(Io::Http, cue_template::export(request)?))?;
        let body = json::parse(response.str_at(&["body"]).unwrap_or_default().as_bytes()).map_err(Error::Response)?;
        Ok(root.fill_json("processing", &map! { "output" => body }.into()))
    }

    fn result(&self, call: &Call) -> Result<Value, Interruption> {
        self.check.map_or(Ok(()), |check| check(call))?;
        let answers = self.answers.as_ref().ok_or(Error::Deferred)?;
        let known = answers.iter().find(|(known, _)| known == call).map(|(_, result)| result.clone());
        known.ok_or_else(|| Interruption::Call(Box::new(call.clone())))
    }
}

/// Returns `context.clusterVersion` for the response of `/version`. Without one, Kubernetes 1.33 is assumed.
pub(crate) fn cluster_version(version: &Value) -> Value {
    let text = |name, default| version.str_at(&[name]).unwrap_or(default);
    let minor: i64 = text("minor", "33").trim_end_matches(|c: char| !c.is_ascii_digit()).parse().unwrap_or_default();
    let (major, git, platform) = (text("major", "1"), text("gitVersion", "v1.33.0"), text("platform", ""));
    map! { "major" => major, "minor" => minor, "gitVersion" => git, "platform" => platform }.into()
}
