//! Scripted traces.

use std::collections::HashMap;
use trace::Entry;
use trace::analysis::Error;
use trace::analysis::report::{Options, Report, with_unresolved};
use trace::analysis::unresolved::WithUnresolved;
use trace::record::{Action, Change, Effect, Fault, FaultKind, Request, Run};
use trace::remarks::{Remarks, WithRemarks};

pub const CACHE: &str = "example.com/caches/web";
pub const SETTINGS: &str = "/configmaps/settings";
/// An object with an owner.
pub const CHILD: &str = "/configmaps/child";

/// A trace under construction. Objects are written as `GROUP/RESOURCE/NAME`.
pub struct Script {
    pub requests: Vec<Request>,
    /// The remarks, by the time of their request.
    pub remarks: HashMap<i64, Remarks>,
    pub now: i64,
}

impl Script {
    /// Starts a trace in which the client `suite` runs controllers.
    pub fn new() -> Script {
        let mut script = Script { requests: vec![], remarks: HashMap::new(), now: 0 };
        for object in [CACHE, SETTINGS, "apps/deployments/", "/nodes/", "coordination.k8s.io/leases/"] {
            script.request("suite", "watch", object);
        }
        script
    }

    pub fn request(&mut self, agent: &str, verb: &str, object: &str) -> &mut Request {
        let [group, resource, name] = object.split('/').map(str::to_owned).collect::<Vec<_>>().try_into().unwrap();
        self.now += 2_000;
        let (user, namespace) = ("admin".to_owned(), "default".to_owned());
        let (agent, verb, time) = (format!("{agent}/v1"), verb.to_owned(), self.now);
        self.requests.push(Request {
            time,
            user,
            agent,
            verb,
            group,
            resource,
            namespace,
            name,
            code: 200,
            ..Request::default()
        });
        self.requests.last_mut().unwrap()
    }

    pub fn write(&mut self, agent: &str, verb: &str, object: &str, action: Action) -> &mut Request {
        let request = self.request(agent, verb, object);
        let Request { group, resource, namespace, name, .. } = request.clone();
        let owner = if name.starts_with("child") { "uid-web".to_owned() } else { String::new() };
        let uid = format!("uid-{name}");
        request.effects.push(Effect { action, group, resource, namespace, name, uid, owner, ..Effect::default() });
        request
    }

    pub fn set(
        &mut self,
        agent: &str,
        object: &str,
        path: &str,
        old: impl ToString,
        new: impl ToString,
    ) -> &mut Request {
        let request = self.write(agent, "update", object, Action::Updated);
        request.effects[0].changes.push(Change {
            path: path.into(),
            old: Some(old.to_string()),
            new: Some(new.to_string()),
        });
        request
    }

    pub fn stamp(&mut self, object: &str, path: &str, round: u32) -> &mut Request {
        let time = |round| format!("\"2026-01-02T03:04:05.{round:06}Z\"");
        self.set("suite", object, path, time(round), time(round + 1))
    }

    pub fn edit(&mut self, round: u32) {
        self.set("suite", CACHE, "spec.entries", round, round + 1);
    }

    pub fn reject(&mut self, agent: &str, verb: &str, object: &str, reason: &str) -> &mut Request {
        let request = self.request(agent, verb, object);
        (request.code, request.reason) = (409, reason.to_owned());
        request
    }

    pub fn generate(&mut self, name: &str, data: &str) -> &mut Request {
        let request = self.write("suite", "create", &format!("/configmaps/child-{name}"), Action::Created);
        let field = |path: &str, value: &str| Change { path: path.into(), old: None, new: Some(value.into()) };
        request.effects[0].changes = vec![field("metadata.generateName", "\"child-\""), field("data.key", data)];
        request
    }

    pub fn report(&self, options: &Options) -> Result<Report, Error> {
        self.analyze(options).map(|report| report.result)
    }

    pub fn analyze(&self, options: &Options) -> Result<WithUnresolved<Report>, Error> {
        let remarks = |request: &Request| self.remarks.get(&request.time).cloned().unwrap_or_default();
        let requests = self.requests.iter().map(|request| (Entry::Request(request.clone()), remarks(request)));
        let entries = [(Entry::Run(Run::default()), Remarks::default())].into_iter().chain(requests);
        with_unresolved(WithRemarks(entries.map(Ok)), options)
    }

    pub fn findings(&self) -> Vec<String> {
        let findings = self.report(&Options::default()).unwrap().findings;
        findings
            .iter()
            .map(|f| format!("{} {} {}", f.kind.name(), f.resource, f.fields.join(",")).trim().to_owned())
            .collect()
    }
}

pub fn repeated(rounds: u32, round: impl Fn(&mut Script, u32)) -> Script {
    let mut script = Script::new();
    (0..rounds).for_each(|number| round(&mut script, number));
    script
}

pub fn fault(kind: FaultKind) -> Option<Fault> {
    Some(Fault { rule: 1, kind })
}

/// Returns a trace in which `suite` creates the objects, and `operator` is a separate controller.
pub fn with_operator(rounds: u32, round: impl Fn(&mut Script, u32)) -> Script {
    let mut script = Script::new();
    script.request("operator", "watch", CACHE);
    script.request("operator", "watch", CHILD);
    script.write("suite", "create", CACHE, Action::Created).effects[0].kind = "Cache".into();
    script.write("operator", "create", CHILD, Action::Created);
    (0..rounds).for_each(|number| round(&mut script, number));
    script.now += 3_000_000;
    script.request("suite", "get", CACHE);
    script
}
