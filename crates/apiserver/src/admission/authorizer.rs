//! The CEL variable `authorizer`.

use crate::auth::UserInfo;
use crate::auth::authorize::{Attributes, Authorizer, Decision};
use cel::interpret::{ExternalFunction, Functions};
use cel::value::{Error, Opaque, Result, Value};
use futures_util::FutureExt;
use object::selector::{FieldTerm, Fields};
use std::any::Any;
use std::fmt;
use std::sync::Arc;
use tokio::runtime::{Handle, RuntimeFlavor};

/// A user and the authorizer that decides for them.
#[derive(Clone)]
pub(crate) struct Requester {
    authorizer: Arc<dyn Authorizer>,
    user: Arc<UserInfo>,
}

impl Requester {
    /// About a user.
    pub fn new(authorizer: Arc<dyn Authorizer>, user: Arc<UserInfo>) -> Self {
        Requester { authorizer, user }
    }

    fn ask(&self, attributes: Attributes<'_>, fields: &[FieldTerm]) -> CheckResult {
        let mut pending = self.authorizer.evaluate_selection(attributes, fields);
        // CEL is evaluated synchronously, so a webhook authorizer is awaited while other tasks move to another thread.
        let evaluation = (&mut pending).now_or_never().or_else(|| {
            let runtime = Handle::try_current().ok().filter(|r| r.runtime_flavor() == RuntimeFlavor::MultiThread)?;
            Some(tokio::task::block_in_place(|| runtime.block_on(pending)))
        });
        let Some(evaluation) = evaluation else {
            let error = "a remote authorizer requires a multi-threaded runtime".to_owned();
            return CheckResult { allowed: false, reason: String::new(), error };
        };
        let error = evaluation.error.unwrap_or_default();
        match evaluation.decision {
            Decision::Allow(reason) => CheckResult { allowed: true, reason: reason.to_string(), error },
            Decision::Deny(reason) => CheckResult { allowed: false, reason, error },
        }
    }
}

/// An authorization check on a resource.
#[derive(Clone)]
pub(crate) struct Check {
    requester: Requester,
    group: String,
    resource: String,
    subresource: String,
    namespace: String,
    name: String,
    fields: Fields,
}

impl Check {
    /// Of a resource.
    pub fn new(requester: Requester, group: &str, resource: &str) -> Self {
        let empty = String::new;
        Check {
            requester,
            group: group.to_owned(),
            resource: resource.to_owned(),
            subresource: empty(),
            namespace: empty(),
            name: empty(),
            fields: Fields::default(),
        }
    }

    /// Adds the subresource, namespace and name of a request.
    pub fn with(mut self, subresource: &str, namespace: &str, name: &str) -> Self {
        self.subresource = subresource.to_owned();
        self.namespace = namespace.to_owned();
        self.name = name.to_owned();
        self
    }

    fn ask(&self, verb: &str) -> CheckResult {
        let attributes = Attributes {
            user: &self.requester.user,
            verb,
            group: &self.group,
            version: "*",
            resource: &self.resource,
            subresource: &self.subresource,
            name: &self.name,
            namespace: &self.namespace,
            path: "",
        };
        self.requester.ask(attributes, self.fields.terms())
    }
}

#[derive(Clone)]
struct Group(Requester, String);

#[derive(Clone)]
struct Path(Requester, String);

#[derive(Clone)]
struct CheckResult {
    allowed: bool,
    reason: String,
    error: String,
}

macro_rules! opaque {
    ($($ty:ty: $name:literal,)*) => {
        $(
            impl fmt::Debug for $ty {
                fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                    f.write_str($name)
                }
            }

            impl Opaque for $ty {
                fn type_name(&self) -> &'static str {
                    $name
                }

                fn equals(&self, other: &dyn Opaque) -> bool {
                    other.as_any().downcast_ref::<$ty>().is_some_and(|other| std::ptr::eq(self, other))
                }

                fn as_any(&self) -> &dyn Any {
                    self
                }
            }
        )*
    };
}

opaque! {
    Requester: "kubernetes.authorization.Authorizer",
    Group: "kubernetes.authorization.GroupCheck",
    Path: "kubernetes.authorization.PathCheck",
    Check: "kubernetes.authorization.ResourceCheck",
    CheckResult: "kubernetes.authorization.Decision",
}

struct Function(&'static str, fn(&[Value<'_>]) -> Option<Value<'static>>);

impl ExternalFunction for Function {
    fn call<'a>(&self, args: &[Value<'a>]) -> Result<Value<'a>> {
        let Function(name, function) = self;
        if matches!(*name, "path" | "resource") && text(args, 1).is_some_and(|text| text.trim().is_empty()) {
            return Err(Error::new(format!("{name} must not be empty")));
        }
        function(args).ok_or_else(Error::no_such_overload)
    }
}

/// The functions of the library.
pub(super) fn functions() -> Functions {
    type Call = fn(&[Value<'_>]) -> Option<Value<'static>>;
    let table: [(&str, Call); 14] = [
        ("path", |args| Some(Value::opaque(Path(on::<Requester>(args)?, text(args, 1)?)))),
        ("group", |args| Some(Value::opaque(Group(on::<Requester>(args)?, text(args, 1)?)))),
        ("serviceAccount", |args| Some(Value::opaque(service_account(&on(args)?, &text(args, 1)?, &text(args, 2)?)))),
        ("resource", |args| {
            let Group(requester, group) = on::<Group>(args)?;
            Some(Value::opaque(Check::new(requester, &group, &text(args, 1)?)))
        }),
        ("subresource", |args| Some(Value::opaque(Check { subresource: text(args, 1)?, ..on::<Check>(args)? }))),
        ("namespace", |args| Some(Value::opaque(Check { namespace: text(args, 1)?, ..on::<Check>(args)? }))),
        ("name", |args| Some(Value::opaque(Check { name: text(args, 1)?, ..on::<Check>(args)? }))),
        ("fieldSelector", |args| {
            let fields = Fields::parse(&text(args, 1)?).unwrap_or_default();
            Some(Value::opaque(Check { fields, ..on::<Check>(args)? }))
        }),
        // No authorizer uses label selectors, so the check applies to the whole collection.
        ("labelSelector", |args| Some(Value::opaque(on::<Check>(args)?))),
        ("check", |args| Some(Value::opaque(ask(args)?))),
        ("allowed", |args| Some(Value::Bool(on::<CheckResult>(args)?.allowed))),
        ("reason", |args| Some(Value::shared(on::<CheckResult>(args)?.reason))),
        ("errored", |args| Some(Value::Bool(!on::<CheckResult>(args)?.error.is_empty()))),
        ("error", |args| Some(Value::shared(on::<CheckResult>(args)?.error))),
    ];
    let mut functions = Functions::new();
    for (name, function) in table {
        functions.insert(name, Arc::new(Function(name, function)));
    }
    functions
}

/// Returns the receiver of a function call.
fn on<T: Clone + 'static>(args: &[Value<'_>]) -> Option<T> {
    args.first()?.downcast::<T>().cloned()
}

fn text(args: &[Value<'_>], index: usize) -> Option<String> {
    args.get(index)?.as_str().map(str::to_owned)
}

fn ask(args: &[Value<'_>]) -> Option<CheckResult> {
    let verb = text(args, 1)?;
    if let Some(check) = on::<Check>(args) {
        return Some(check.ask(&verb));
    }
    let Path(requester, path) = on::<Path>(args)?;
    let attributes = Attributes {
        user: &requester.user,
        verb: &verb,
        group: "",
        version: "",
        resource: "",
        subresource: "",
        name: "",
        namespace: "",
        path: &path,
    };
    Some(requester.ask(attributes, &[]))
}

fn service_account(requester: &Requester, namespace: &str, name: &str) -> Requester {
    let user = UserInfo {
        name: format!("system:serviceaccount:{namespace}:{name}"),
        groups: vec![
            "system:serviceaccounts".to_owned(),
            format!("system:serviceaccounts:{namespace}"),
            "system:authenticated".to_owned(),
        ],
        ..UserInfo::default()
    };
    Requester::new(requester.authorizer.clone(), Arc::new(user))
}
