//! Decides the severity of a diagnostic.
//!
//! An error needs a proof: a root that deploys the object, known inputs, and the rejection by that cluster's server.

mod patch;

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::origin::{Origin, follow};
use crate::input::{path, type_of};
use crate::inventory::pairing::Revision;
use crate::inventory::{Entry, Method, Opaque, Retained, Tool, is_rbac};
use crate::repository::calls;
use crate::repository::fields::{given, is_true, list};
use crate::review::is_accepted;
use crate::settings::{FieldValidation, Settings};
use crate::unserved;
use crate::{baseline, field};
use object::Value;
use runtime::internal::Semantics;

/// The part of a proof that is missing. A deployer inherits the greatest doubt of its parents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Doubt {
    UnknownValues,
    KubernetesVersion,
    ArgoVersion,
    HelmMethod,
    FeatureGate,
    NodePortRange,
    CatalogVersion,
    BorrowedCrd,
    UnknownApi,
    LiveObject,
    LiveValue,
    ExpiredJob,
    User,
    OtherParent,
    ClusterSelector,
    IncompleteBuild,
    UnknownField,
    Plugin,
    GuessedValues,
    UnknownParameters,
    Suspended,
    PlaceholderUrl,
    GuessedSource,
    Unreached,
}

impl Doubt {
    pub fn reason(self) -> &'static str {
        match self {
            Doubt::UnknownValues => "the cause may be a value that is not in the repository",
            Doubt::KubernetesVersion => "the cluster's version is unknown, so pass --kubernetes-version",
            Doubt::ArgoVersion => "Argo CD 3.4.4 and earlier recreate a binding instead, and the version is unknown",
            Doubt::HelmMethod => "the release may use server-side apply",
            Doubt::FeatureGate => "the cluster may enable HPAScaleToZero, so pass --feature-gates",
            Doubt::NodePortRange => "the cluster's range is unknown, so pass --service-node-port-range",
            Doubt::CatalogVersion => {
                "the cluster may have another version of the schema; --validate=strict trusts this one"
            }
            Doubt::BorrowedCrd => "the cluster is not known to have this version of the CRD",
            Doubt::UnknownApi => "the chart renders it only for an API that the cluster is not known to have",
            Doubt::LiveObject => "it may be a patch of an object that the cluster has",
            Doubt::LiveValue => "the deployer or the template may keep the value that the cluster has",
            Doubt::ExpiredJob => "the previous Job may be gone, because it has ttlSecondsAfterFinished",
            Doubt::User => "the policy depends on the requesting user, who is unknown",
            Doubt::OtherParent => "another parent applies its deployer with settings that work",
            Doubt::ClusterSelector => "no cluster is known to match its ApplicationSet",
            Doubt::IncompleteBuild => "the build lacks a component, a patch or a transformer",
            Doubt::UnknownField => "its deployer has a field whose effect is unknown",
            Doubt::Plugin => "a plugin of Argo CD may change it",
            Doubt::GuessedValues => "the values that deploy the chart are unknown",
            Doubt::UnknownParameters => "the parameters of its ApplicationSet are unknown",
            Doubt::Suspended => "its deployer is suspended",
            Doubt::PlaceholderUrl => "its repoURL is a placeholder, so the files are edited before they are deployed",
            Doubt::GuessedSource => "its path exists only in a subdirectory of the repository",
            Doubt::Unreached => "no root is known to deploy it",
        }
    }
}

/// The severity of a diagnostic, and the reason why it is not an error, or else a remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Judgement {
    pub severity: Severity,
    pub reason: Option<&'static str>,
    /// Whether it is an error only because the object is new or edited.
    pub needs_change: bool,
    /// Whether the lack of its schema can fail the check.
    pub needs_schema: bool,
}

impl Judgement {
    pub fn new(severity: Severity, reason: Option<&'static str>) -> Self {
        Judgement { severity, reason, needs_change: false, needs_schema: severity == Severity::Unchecked }
    }

    /// Lowers an error to a warning if there is a doubt.
    pub fn of(severity: Severity, doubt: Option<Doubt>) -> Self {
        match doubt.filter(|_| matches!(severity, Severity::Error | Severity::Unreadable)) {
            Some(doubt) => Judgement::new(Severity::Warning, Some(doubt.reason())),
            None => Judgement::new(severity, None),
        }
    }

    /// Returns a message with the reason.
    pub fn explain(self, message: &str) -> String {
        self.reason.map_or_else(|| message.to_owned(), |reason| format!("{message}; {reason}"))
    }
}

/// The facts about an object and its server.
pub(crate) struct Facts<'a> {
    pub entry: Entry<'a>,
    pub revision: Revision<'a>,
    pub settings: &'a Settings,
    /// All diagnostics of the object.
    pub diagnostics: &'a [Diagnostic],
    /// The admission policies among the files and the schemas.
    pub policies: &'a [&'a Value],
    /// Whether its CRD is from another cluster, or from files that no root deploys.
    pub has_borrowed_crd: bool,
    /// Whether everything was built and no release is involved, so that no CRD can be missing from the input.
    pub has_all_crds: bool,
    /// Whether it is new or differs from the previous revision.
    pub is_changed: bool,
    /// Its previous version.
    pub previous: Option<&'a Entry<'a>>,
    /// In a review, the judged diagnostics of that version.
    pub before: Option<&'a [(Diagnostic, Judgement)]>,
    /// Whether the change affects the objects that it renders as an Application.
    pub is_rendered_differently: bool,
    /// All entries of the previous revision.
    pub old: &'a [Entry<'a>],
}

/// Returns the judgement of a diagnostic, or `None` if it does not apply or the user has hidden it.
///
/// A review excuses the findings that the object had before. An old rejection or a missing schema can hide the faults of
/// an edit, so an edited object is not fully excused.
pub(crate) fn judge(diagnostic: &Diagnostic, facts: &Facts) -> Option<Judgement> {
    let judgement = apply_rules(diagnostic, facts)?;
    let needs_change = facts.is_changed
        && judgement.severity == Severity::Error
        && apply_rules(diagnostic, &Facts { is_changed: false, ..*facts }) != Some(judgement);
    let judgement = Judgement { needs_change, ..judgement };
    let Some(before) = facts.before else { return Some(judgement) };
    if diagnostic.cause.needs_update() {
        return facts.is_changed.then_some(judgement);
    }
    let is_old = before.iter().any(|(old, known)| {
        // The previous revision is judged as if each object were edited.
        let severity = if !facts.is_changed && known.needs_change { Severity::Warning } else { known.severity };
        old == diagnostic && judgement.severity.at_most(severity) == judgement.severity
    });
    let is_edited = facts.is_changed || facts.is_rendered_differently;
    let may_hide = is_edited && !needs_change;
    let excuse = |severity| Judgement { severity, reason: Some(baseline::REASON), ..judgement };
    Some(match judgement.severity {
        _ if !is_old => judgement,
        Severity::Error | Severity::Unchecked if may_hide && facts.settings.require_coverage => judgement,
        // A doubt about the old rejection does not make the edit valid.
        Severity::Warning if may_hide && diagnostic.severity == Severity::Error => excuse(Severity::Warning),
        Severity::Error if may_hide => excuse(Severity::Warning),
        // The edit itself is not applied.
        Severity::Warning if is_edited && diagnostic.cause == Cause::FailedMerge => judgement,
        Severity::Error | Severity::Warning => excuse(Severity::Note),
        Severity::Unchecked => Judgement { needs_schema: false, ..judgement },
        Severity::Unreadable | Severity::Note => judgement,
    })
}

/// The first rule that applies decides.
fn apply_rules(diagnostic: &Diagnostic, facts: &Facts) -> Option<Judgement> {
    let Facts { entry: Entry { manifest, deployer, .. }, settings, .. } = *facts;
    let is_current = settings.semantics >= Semantics::V0_5;
    let with = |severity, reason| Some(Judgement::new(severity, reason));
    let severity = match (diagnostic.cause, settings.validation) {
        (cause, Some(FieldValidation::Ignore)) if cause.is_unknown_field() => return None,
        (cause, Some(FieldValidation::Strict)) if cause.is_unknown_field() => Severity::Error,
        (Cause::UndeclaredField, None) if deployer.drops_unknown_fields(&manifest.value) && !is_current => {
            return with(Severity::Warning, Some("Flux drops the field, so it has no effect"));
        }
        (Cause::UndeclaredField, None) => Severity::Error,
        // A catalog often lacks the fields of a later version or a fork, which the deployed objects then use.
        (Cause::UnlistedField, None)
            if settings.reviews
                && facts.is_changed
                && !facts.was_in_use(&diagnostic.field)
                && deployer.request(manifest).method == Method::ServerSide =>
        {
            Severity::Error
        }
        _ => diagnostic.severity,
    };
    match (severity, diagnostic.cause) {
        (Severity::Error, Cause::MissingKind) if deployer.site.is_cluster || !facts.has_all_crds => {
            with(Severity::Unchecked, None)
        }
        (Severity::Error, Cause::ApiOfOtherVersion) if facts.may_have_other_version() => {
            with(Severity::Unchecked, None)
        }
        (Severity::Error, _) => match facts.doubt(diagnostic) {
            Some(doubt @ Doubt::UnknownValues) if !settings.is_thorough() => with(Severity::Note, Some(doubt.reason())),
            None => with(severity, facts.patch_remedy(diagnostic)),
            doubt => Some(Judgement::of(severity, doubt)),
        },
        (_, Cause::Recreated)
            if settings.reviews
                && deployer.has_unknown_settings()
                && !is_accepted(settings, manifest, &deployer.site) =>
        {
            with(Severity::Warning, Some("the settings of its deployer are unknown, and without force the sync fails"))
        }
        (_, Cause::UnknownUpdate) if settings.reviews => {
            with(Severity::Warning, Some("the update may be rejected unless the value stays the same"))
        }
        (_, Cause::UncheckedChange) if !facts.is_unchecked_change() => None,
        (_, Cause::NoStandIn) if settings.is_thorough() => with(Severity::Warning, None),
        // A manifest must use the name that the finalizer's controller has chosen.
        (_, Cause::FinalizerName) if settings.is_thorough() => with(Severity::Note, None),
        (Severity::Warning, Cause::Other | Cause::Reference | Cause::RejectedTemplate)
            if settings.reviews && is_accepted(settings, manifest, &deployer.site) =>
        {
            with(Severity::Note, None)
        }
        // The user cannot fix the deprecated fields of another project's chart.
        (Severity::Warning, Cause::Other | Cause::FinalizerName)
            if manifest.is_of_release && !settings.require_coverage =>
        {
            with(Severity::Note, None)
        }
        (Severity::Warning, Cause::Reference) if !deployer.site.is_cluster && !settings.is_thorough() => {
            with(Severity::Note, None)
        }
        _ => with(severity, None),
    }
}

/// Returns whether a message is the denial of a policy, and the requesting user can reach the expression that has failed.
fn denies_by_user(policy: &Value, message: &str) -> bool {
    let Some((source, cause)) = message.split_once(" denied request: ") else { return false };
    let validations = list(policy, &["spec", "validations"]);
    let has_message = |rule: &&Value| given(rule, &["message"]).is_some_and(|own| own.trim() == cause);
    let is_identified = validations.iter().any(|rule| has_message(&rule));
    let failed = validations.iter().filter(|rule| !is_identified || has_message(rule));
    let common = ["matchConditions", "variables"].into_iter().flat_map(|key| list(policy, &["spec", key]));
    let mut expressions = failed.chain(common).filter_map(|rule| given(rule, &["expression"]));
    source.contains(&format!("Policy '{}'", policy.name()))
        && expressions.any(|expression| expression.contains("userInfo") || expression.contains("authorizer"))
}

impl Facts<'_> {
    /// Returns whether the previous revision deploys an object of the same type with a field.
    fn was_in_use(&self, field: &str) -> bool {
        let is_alike = |old: &&Entry| type_of(&old.manifest.value) == type_of(&self.entry.manifest.value);
        self.old.iter().filter(is_alike).any(|old| !old.deployer.is_unreached() && old.manifest.field(field).is_some())
    }

    /// Returns whether a reviewed change adds or edits the object, although it is not validated for lack of a schema.
    fn is_unchecked_change(&self) -> bool {
        let others = self.diagnostics.iter().filter(|other| other.cause != Cause::UncheckedChange);
        let mut judged = others.filter_map(|other| apply_rules(other, self));
        self.settings.reviews
            && self.is_changed
            // A leftover also lacks a previous version if the change has only stopped deploying it.
            && (self.previous.is_some() || !self.entry.deployer.is_unused())
            && !self.settings.options.ignore_missing_schemas
            && judged.any(|judgement| judgement.severity == Severity::Unchecked)
    }

    /// Returns whether a cluster may already run the object, and so refute a default. Nothing speaks for a new value.
    fn may_refute(&self) -> bool {
        self.entry.deployer.site.is_cluster && !self.is_changed
    }

    /// Returns whether the object is deployed to a real cluster whose version the user has not named.
    fn may_have_other_version(&self) -> bool {
        self.settings.versions.is_empty() && (self.entry.deployer.site.is_cluster || self.entry.manifest.is_of_release)
    }

    /// Returns why another version of the CRD may accept the object.
    fn doubt_about_crd(&self, error: &Diagnostic) -> Option<Doubt> {
        // The plain directories beside a cluster are applied to it by hand, so they have its versions of the CRDs.
        let may_differ_from_catalog = error.cause == Cause::CatalogRule
            && self.settings.validation != Some(FieldValidation::Strict)
            && !self.is_changed
            && self.revision.deployers.iter().any(|other| other.site.is_cluster);
        let borrowed = self.has_borrowed_crd.then_some(Doubt::BorrowedCrd);
        let doubt = may_differ_from_catalog.then_some(Doubt::CatalogVersion).or(borrowed)?;
        let method = self.entry.deployer.request(self.entry.manifest).method;
        let is_in_every_version = self.settings.is_thorough()
            && unserved::faults(&self.entry.manifest.value, method).iter().any(|it| it.field == error.field);
        (!is_in_every_version).then_some(doubt)
    }

    /// Returns whether an unknown Helm value can reach the cause of an error. That of a rejected update is a changed field.
    fn may_lack_value(&self, error: &Diagnostic) -> bool {
        let manifest = self.entry.manifest;
        let versions = self.previous.zip(manifest.field(&error.field)).filter(|_| error.cause == Cause::RejectedUpdate);
        let Some((old, new)) = versions else { return manifest.may_lack_value(&error.field) };
        let mut changed = field::leaves(&error.field, new);
        changed.retain(|(name, value)| follow(&old.manifest.value, &path::parse(name, false)) != Some(value));
        match changed.is_empty() {
            true => manifest.may_lack_value(&error.field),
            false => changed.iter().any(|(name, _)| manifest.may_lack_value(name)),
        }
    }

    /// Returns whether the real update may have the cluster's value where the rendered object has another.
    fn may_keep_live_value(&self) -> bool {
        let Entry { manifest, deployer, .. } = self.entry;
        let template =
            if matches!(manifest.origin, Origin::Helm { .. }) { manifest.place.source().text.as_str() } else { "" };
        // Its content differs between two renderings, as a password does that a helper generates or looks up.
        let is_generated = manifest.phase.is_some() && is_true(&manifest.value, &["immutable"]);
        let reads_cluster = deployer.opaque.contains(&Opaque::Lookup)
            && (is_generated || calls(template, |function| function == "lookup"));
        // A random value stays until the next upgrade.
        let is_random = |function: &str| ["rand", "gen", "uuid", "now"].iter().any(|start| function.starts_with(start));
        let is_untouched = |old: &Entry| {
            old.manifest.place.source().text == template
                && old.deployer.object == deployer.object
                && !old.deployer.is_rolled_out_as(deployer)
        };
        reads_cluster
            || self.settings.reviews && calls(template, is_random) && self.previous.is_some_and(is_untouched)
            || Retained::of(deployer, &manifest.value).has_unknown
    }

    /// Returns whether the cause of an error has a placeholder of argocd-vault-plugin. An Application need not name that
    /// plugin, because Argo CD can discover it.
    fn may_be_injected(&self, error: &Diagnostic) -> bool {
        let Entry { manifest, deployer, .. } = self.entry;
        let has_path = manifest.value.annotation("avp.kubernetes.io/path").is_some();
        let has_placeholder = |text: &str| {
            text.split_once('<').is_some_and(|(_, rest)| rest.contains('>') && (has_path || rest.starts_with("path:")))
        };
        let cause = manifest.field(&error.field).unwrap_or(&manifest.value);
        deployer.tool == Tool::Argo
            && field::leaves("", cause).iter().any(|(_, it)| it.as_str().is_some_and(has_placeholder))
    }

    /// Returns the missing part of the proof that the cluster rejects the object.
    fn doubt(&self, error: &Diagnostic) -> Option<Doubt> {
        let Entry { manifest, deployer, .. } = self.entry;
        let may_be_valid = error.cause == Cause::RelaxedRule
            || self.diagnostics.iter().any(|other| other.cause == Cause::FieldOfOtherVersion);
        let is_gated = manifest.kind() == "HorizontalPodAutoscaler"
            && error.field == "spec.minReplicas"
            && manifest.field(&error.field) == Some(&Value::Int(0));
        let is_out_of_range = error.message.contains("provided port is not in the valid range")
            && self.settings.network.service_node_port_range.is_none();
        // Flux and Argo CD create such a Job again, whereas Helm waits for the next upgrade.
        let expires = |old: &Entry| old.manifest.value.at(&["spec", "ttlSecondsAfterFinished"]).is_some();
        let may_be_gone = self.settings.reviews && deployer.tool == Tool::Helm && self.previous.is_some_and(expires);
        // Later versions of Argo CD leave out `kubectl auth reconcile` under server-side apply.
        let may_be_reconciled = deployer.tool == Tool::Argo
            && is_rbac(&manifest.value)
            && deployer.request(manifest).method == Method::ServerSide;
        let may_apply = self.entry.is_applied_by_helm() && deployer.has_open_method();
        let doubts = [
            (self.may_lack_value(error), Doubt::UnknownValues),
            (may_be_valid && self.may_have_other_version(), Doubt::KubernetesVersion),
            (error.cause == Cause::RejectedUpdate && may_be_reconciled, Doubt::ArgoVersion),
            (error.cause == Cause::FailedMerge && may_apply, Doubt::HelmMethod),
            (is_gated && deployer.site.is_cluster && !self.settings.has_feature_gates, Doubt::FeatureGate),
            (self.may_refute() && is_out_of_range, Doubt::NodePortRange),
            (!manifest.assumed_apis.is_empty(), Doubt::UnknownApi),
            (self.may_be_patch(error), Doubt::LiveObject),
            (error.cause == Cause::RejectedUpdate && self.may_keep_live_value(), Doubt::LiveValue),
            (error.cause == Cause::RejectedUpdate && may_be_gone, Doubt::ExpiredJob),
            (self.policies.iter().any(|policy| denies_by_user(policy, &error.message)), Doubt::User),
            (self.may_be_injected(error), Doubt::Plugin),
            (deployer.ignores(&manifest.value), Doubt::Unreached),
        ];
        let own = doubts.into_iter().find(|(applies, _)| *applies).map(|(_, doubt)| doubt);
        own.or_else(|| self.doubt_about_crd(error)).or(deployer.doubt)
    }
}
