//! The released paths of the crate, and the adapters for released signatures that take a [`Server`](crate::Server).
//!
//! The layers are private, so these lists are the public API together with the modules `admission`, `auth` and `registry`.

pub(crate) mod admission {
    pub use crate::server::admission::{Admission, AdmitAll};
    pub use crate::server::chain::Chain;

    use crate::admission::plugins::DenyAll;
    use crate::admission::policies::{MutatingPolicies, Policies};
    use crate::admission::webhooks::Webhooks;
    use crate::admission::{Admit, Attributes, NodeRestriction, OwnerReferences, Phase, Rounds, Step};
    use crate::registry::catalogue::Resource;
    use crate::server::Server;
    use object::Value;

    /// Implements [`Admission`] for built-in plugins, which receive the admission context instead of the server.
    macro_rules! adapt {
        ($($plugin:ty),*) => {$(
            impl Admission for $plugin {
                fn mutate<'a>(
                    &'a self,
                    server: &'a Server,
                    attributes: Attributes<'a>,
                    object: Option<&'a mut Value>,
                    warnings: &'a mut Vec<String>,
                ) -> Step<'a, bool> {
                    Admit::mutate(self, &server.rest.admission, attributes, object, warnings)
                }

                fn mutate_in<'a>(
                    &'a self,
                    server: &'a Server,
                    attributes: Attributes<'a>,
                    object: Option<&'a mut Value>,
                    rounds: &'a mut Rounds,
                    warnings: &'a mut Vec<String>,
                ) -> Step<'a, bool> {
                    Admit::mutate_in(self, &server.rest.admission, attributes, object, rounds, warnings)
                }

                fn validate<'a>(
                    &'a self,
                    server: &'a Server,
                    attributes: Attributes<'a>,
                    object: Option<&'a Value>,
                    warnings: &'a mut Vec<String>,
                ) -> Step<'a, ()> {
                    Admit::validate(self, &server.rest.admission, attributes, object, warnings)
                }

                fn configure<'a>(&'a self, server: &'a Server) -> Step<'a, ()> {
                    Admit::configure(self, &server.rest.admission)
                }

                fn concerns(&self, resource: &Resource) -> bool {
                    Admit::concerns(self, resource)
                }

                fn name(&self, phase: Phase) -> &'static str {
                    Admit::name(self, phase)
                }

                fn mutates(&self, resource: &Resource) -> bool {
                    Admit::mutates(self, resource)
                }
            }
        )*};
    }

    adapt!(DenyAll, MutatingPolicies, NodeRestriction, OwnerReferences, Policies, Webhooks);
}

/// Responses, errors and warnings.
pub mod answer {
    pub use crate::api::response::{
        Body, Failure, Outcome, Response, Warnings, bytes_of_type, json_bytes, json_value, of_status, plain, with_body,
    };
}

/// The audit log and its backends.
pub mod audit {
    pub use crate::filters::audit::{Level, Log, Peer, Policy, Receiver, Rotation, Settings, Unsent, Webhook};
}

/// Authorizers.
pub mod authorize {
    pub use crate::auth::authorize::{
        AlwaysAllow, AlwaysDeny, Answer, Attributes, Authorizer, Decision, Evaluation, Reason, Resolved, ReviewClient,
        Union, WebhookAuthorizer, WebhookOptions, denial,
    };
}

/// The served resources.
pub mod catalogue {
    pub use crate::api::api_version;
    pub use crate::registry::catalogue::{
        Catalogue, Definition, Group, Resource, Storage, Subresource, Version, version_order,
    };
}

/// The interface for converting custom resources.
pub mod conversion {
    pub use crate::registry::conversion::{Converter, NoConverter};
}

/// The log verbosity endpoint.
pub mod debug {
    pub use crate::server::debug::Verbosity;
}

/// The discovery documents.
pub mod discovery {
    pub use crate::registry::discovery_cache::Pages;

    use crate::api::request::RequestInfo;
    use crate::api::response::Response;
    use crate::server::Server;
    use http::request::Parts;

    /// Returns the response if the path is one of these documents.
    pub fn respond(server: &Server, info: &RequestInfo, parts: &Parts) -> Option<Response> {
        crate::endpoints::discovery::respond(&server.filters.endpoints, info, parts)
    }
}

/// The export endpoint and its format.
pub mod export {
    pub use crate::endpoints::export::{FormatError, OBJECTS_HEADER, PATH, Reader, lines};
}

/// The health and version endpoints.
pub mod health {
    pub use crate::server::health::respond;
}

/// The listener.
pub mod http {
    pub use crate::server::listener::{Handler, Listener, MAX_BODY, Tls, TlsError, TlsFiles, server_config};
}

/// The limits on concurrent requests.
pub mod limits {
    pub use crate::filters::flow_control::Limits;
}

/// Process metrics.
pub mod metrics {
    pub use crate::server::metrics::of_process;
}

/// The OpenAPI documents.
pub mod openapi {
    use crate::api::request::RequestInfo;
    use crate::api::response::Response;
    use crate::server::Server;
    use http::request::Parts;

    /// Returns the response if the path is one of these documents.
    pub fn respond(server: &Server, info: &RequestInfo, parts: &Parts) -> Option<Response> {
        crate::endpoints::openapi::respond(&server.filters.endpoints, info, parts)
    }
}

/// Field ownership.
pub mod ownership {
    pub use crate::registry::ownership::{
        Conversions, Kind, keep_times_of_noop, manager_name, restore_invalid_entries,
    };
}

/// Role-based access control.
pub mod rbac {
    pub use crate::auth::rbac::{Granted, Index, Rbac, Rule, compact, uncovered};
}

/// The path, options and body of a request.
pub mod request {
    pub use crate::api::request::{
        Encoding, Form, Offer, PROTOBUF, Query, RequestInfo, Shape, Verb, VerdictOnly, body, deadline, delete,
        negotiate, not_acceptable, options,
    };
}

/// Cluster settings that correspond to kube-apiserver flags.
pub mod settings {
    pub use crate::rest::config::{FrontProxy, InvalidSetting, PortRange, RuntimeConfig, ServiceCidrs};
    pub use crate::server::settings::{LIST_CACHE_MIB, Settings};
}

/// The rules of a kind.
pub mod strategy {
    pub use crate::api::table::Column;
    pub use crate::registry::strategy::{Checked, Part, ScalePaths, Strategy, Writer, unknown_field};
    pub use crate::rest::builtin::Builtin;
    pub use crate::rest::crd::Definitions;
}

/// Tables, as `kubectl get` shows them.
pub mod table {
    pub use crate::api::table::{Include, JsonPath, custom_cell, partial, table};
    pub use crate::registry::rows::row;
}

/// The webhook client.
pub mod webhooks {
    pub use crate::api::webhooks::{ClientConfig, Endpoint, Target, WebhookClient};

    /// Conversion webhooks.
    pub mod conversion {
        pub use crate::registry::conversion_webhook::WebhookConverter;
    }
}
