//! Compares the permissions that a client used with those of its roles.
//!
//! The API server depends on this crate, so the caller passes in the server's rule matching as a [`Matcher`].

mod compare;
mod roles;
mod usage;

pub use compare::{Comparison, Missing, Unused, compare, minimal_role};
pub use roles::{Role, RoleError, Rule, parse_roles};
#[doc(hidden)]
pub use usage::LeftOut;
pub use usage::{Access, Usage, usage};

/// Compiles a rule into a function that returns whether the rule allows an access, regardless of its namespace.
pub type Matcher = fn(&Rule) -> Box<dyn Fn(&Access) -> bool>;

/// Returns the rules that Kubernetes grants to every ServiceAccount.
pub fn default_rules() -> Vec<Rule> {
    let list = |items: &str| items.split(' ').map(str::to_owned).collect();
    let create = |group, resources| Rule {
        verbs: list("create"),
        api_groups: list(group),
        resources: list(resources),
        ..Rule::default()
    };
    let paths = "/api /api/* /apis /apis/* /healthz /livez /openapi /openapi/* /readyz /version /version/ \
                 /.well-known/openid-configuration /.well-known/openid-configuration/ /openid/v1/jwks /openid/v1/jwks/";
    vec![
        Rule { verbs: list("get"), non_resource_urls: list(paths), ..Rule::default() },
        create("authorization.k8s.io", "selfsubjectaccessreviews selfsubjectrulesreviews"),
        create("authentication.k8s.io", "selfsubjectreviews"),
    ]
}
