//! The manager's report on the `valuesFrom` sources of an Application. The sources are not part of its generation.

use object::{Value, map};

use super::spec::{list, text};

/// The field of the status with the [`Report`]. KubeVela's CRD prunes it.
pub(crate) const HELM_VALUES: &str = "helmValues";

/// A key of a ConfigMap or a Secret in the Application's cluster.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Source {
    pub is_secret: bool,
    pub namespace: String,
    pub name: String,
    pub key: String,
    pub is_optional: bool,
}

/// The sources of a release, and the digests of their merged values.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ReleaseValues {
    /// The namespace of the release.
    pub namespace: String,
    pub sources: Vec<Source>,
    /// The values that the manager last acted on, or an empty string if they were invalid. Other values begin a rollout.
    pub observed: String,
    /// The values that the version has deployed. A rollback or a publish version retains earlier ones.
    pub deployed: String,
}

/// The values of the reported run. Under a hold, these are the sources whose change ends it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Report {
    pub releases: Vec<ReleaseValues>,
    /// The annotation [`VALUES_APPLIED`](super::names::VALUES_APPLIED) with which the manager has found no change.
    pub acknowledged: String,
    /// Whether the pin of a rollback has selected the version. Removing it does not change the generation.
    pub is_pinned: bool,
}

impl Report {
    /// Returns the report in the status of an Application.
    pub fn of(application: &Value) -> Option<Self> {
        application.at(&["status", HELM_VALUES]).map(Report::read)
    }

    pub fn read(stored: &Value) -> Self {
        let source = |source: &Value| Source {
            is_secret: text(source, "kind") == "Secret",
            namespace: text(source, "namespace"),
            name: text(source, "name"),
            key: text(source, "key"),
            is_optional: source.get("optional") == Some(&Value::Bool(true)),
        };
        let release = |release: &Value| ReleaseValues {
            namespace: text(release, "namespace"),
            sources: list(release, &["valuesFrom"]).iter().map(source).collect(),
            observed: text(release, "observed"),
            deployed: text(release, "deployed"),
        };
        Report {
            releases: list(stored, &["releases"]).iter().map(release).collect(),
            acknowledged: text(stored, "acknowledged"),
            is_pinned: stored.get("pinned") == Some(&Value::Bool(true)),
        }
    }

    pub fn to_value(&self) -> Value {
        let source = |source: &Source| {
            map! {
                "kind" => source.kind(),
                "namespace" => source.namespace.as_str(),
                "name" => source.name.as_str(),
                "key" => source.key.as_str(),
                "optional" => source.is_optional,
            }
        };
        let release = |release: &ReleaseValues| {
            map! {
                "namespace" => release.namespace.as_str(),
                "valuesFrom" => release.sources.iter().map(source).collect::<Vec<_>>(),
                "observed" => release.observed.as_str(),
                "deployed" => release.deployed.as_str(),
            }
        };
        let releases: Vec<_> = self.releases.iter().map(release).collect();
        map! { "releases" => releases, "acknowledged" => self.acknowledged.as_str(), "pinned" => self.is_pinned }.into()
    }
}

impl Source {
    pub fn kind(&self) -> &'static str {
        if self.is_secret { "Secret" } else { "ConfigMap" }
    }

    /// Returns whether an object is the one that has the key.
    pub fn is_in(&self, object: &Value) -> bool {
        (object.str_at(&["kind"]), object.namespace(), object.name())
            == (Some(self.kind()), &self.namespace, &self.name)
    }
}

impl ReleaseValues {
    /// Returns the names of the sources, for a message.
    pub fn describe(&self) -> String {
        let name = |source: &Source| format!("{} {}/{}", source.kind(), source.namespace, source.name);
        Vec::from_iter(self.sources.iter().map(name)).join(" or ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_report_is_read_and_written_back() {
        let stored = br#"{"status":{"helmValues":{"releases":[{"namespace":"team","valuesFrom":[{"kind":"Secret",
            "namespace":"team","name":"v","key":"values.yaml","optional":true}],"observed":"02","deployed":"01"}],
            "acknowledged":"2026-01-01T00:00:00Z","pinned":true}}}"#;
        let application = object::json::parse(stored).unwrap();
        let report = Report::of(&application).unwrap();
        let release = &report.releases[0];
        assert_eq!((&*release.describe(), &*release.observed, &*release.deployed), ("Secret team/v", "02", "01"));
        assert_eq!(Some(&report.to_value()), application.at(&["status", HELM_VALUES]));
    }
}
