//! Everything that a TenantResource or GlobalTenantResource declares, rendered.

use super::dependencies::{Gate, Wait, stamp};
use super::failures::Failures;
use super::generators::Rendering;
use super::{Replication, Scope};
use crate::api::labels::{ENDS_WITH_PERMIT, FORMER_TENANT};
use crate::api::replication::Spec;
use crate::index::{TENANT_LABEL, Tenancy, is_terminating};
use crate::resources::Unrenderable;
use crate::resources::block::{Block, Reference};
use crate::resources::load::{Loader, redactor_of, version_of};
use crate::resources::principal::{client_of, principal_of};
use crate::resources::render::{self, Moment, Names, Rendered, sanitise};
use crate::resources::{boundary, inventory};
use crate::shared::Shared;
use crate::shared::rules::template_data;
use crate::trust::Trust;
use client::{Client, Clock};
use keeper::internal::namespace_of;
use keeper::internal::prune::{GENERATED, Rules};
use keeper::tracking::CREATED_BY;
use keeper::{Deletion, Desired, Identity, Item};
use kinds::read::Read;
use object::selector::Labels;
use object::{Map, Value};
use runtime::internal::{Semantics, typed};
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The placeholder tenant name for blocks that are rendered only once.
pub(super) const NO_TENANT: &str = "None";
/// The most targets for one namespace or tenant, and their largest size as JSON.
pub(super) const MOST_TARGETS: usize = 20_000;
pub(super) const MOST_BYTES: usize = 32 << 20;
/// The largest size of the targets for all tenants under `scope: Tenant`, which are applied together.
const MOST_BYTES_OF_TENANTS: usize = 64 << 20;
/// The time that failed renderings may take before the remaining namespaces are given up.
const FAILURE_BUDGET: Duration = Duration::from_secs(5);

/// The collected targets.
pub struct Collected {
    /// The targets.
    pub desired: Vec<Desired>,
    /// The names of the tenants that a GlobalTenantResource selects.
    pub tenants: Vec<String>,
}

/// The context for which a block is rendered.
struct Turn<'a> {
    tenant: Option<&'a Value>,
    tenant_name: &'a str,
    namespace: Option<&'a Value>,
}

impl Turn<'_> {
    fn names(&self) -> Names<'_> {
        let tenant = if self.tenant.is_some() { self.tenant_name } else { "" };
        Names { tenant, namespace: self.namespace.map_or("", Value::name) }
    }
}

/// Collects the targets that a parent declares, reading through `client`. `only` can restrict the namespaces.
///
/// # Errors
///
/// Fails if anything cannot be read or rendered. The desired state is then unknown, and nothing may be changed.
pub async fn collect(
    parent: &Replication,
    metadata: &Value,
    tenancy: &Tenancy,
    client: Client,
    clock: &Clock,
    moment: Moment,
    only: Option<&BTreeSet<String>>,
) -> Result<Collected, String> {
    let spec: Option<Spec> = typed::read(metadata.sub("spec")).ok();
    let mut collector = Collector::new(parent, metadata.clone(), tenancy, client, clock, moment)?;
    collector.spec = spec.as_ref();
    collector.outside_namespaces().await.map_err(|error| error.0)?;
    let mut namespaces = if parent.scope == Scope::Namespace { collector.namespaces() } else { Vec::new() };
    namespaces.retain(|name| only.is_none_or(|only| only.contains(name)));
    for name in namespaces {
        collector.namespace(&name).await.map_err(|error| error.0)?;
        check_size(collector.desired.len(), collector.bytes)?;
    }
    let selected = if parent.namespace.is_empty() { tenancy.select(&parent.tenants) } else { Vec::new() };
    let tenants = selected.iter().map(|tenant| tenant.name().to_owned()).collect();
    collector.failures.first().map_or(Ok(Collected { desired: collector.desired, tenants }), Err)
}

/// Renders a stored replication with its own permissions, without applying anything.
pub(super) async fn collect_stored(
    shared: &Shared,
    object: &Value,
    mut declared: Replication,
    only: Option<&BTreeSet<String>>,
) -> Result<Collected, Unrenderable> {
    declared.account = shared.defaults().resolve(declared.account.as_ref(), object.namespace());
    let client = client_of(&principal_of(object, declared.account.clone(), &shared.tenancy), &shared.client);
    Ok(collect(&declared, object, &shared.tenancy, client, &shared.clock, Moment::at(shared.now()), only).await?)
}

fn check_size(targets: usize, bytes: usize) -> Result<(), String> {
    if targets > MOST_TARGETS || bytes > MOST_BYTES {
        return Err(format!("the rendered resources exceed {MOST_TARGETS} objects or {} MiB", MOST_BYTES >> 20));
    }
    Ok(())
}

fn sanitised(object: &Arc<Value>) -> Value {
    let mut object = Value::clone(object);
    sanitise(&mut object);
    object
}

/// Renders a replication for one namespace or tenant after the other. One whose rendering fails is recorded and omitted.
pub(super) struct Collector<'a> {
    parent: &'a Replication,
    metadata: Value,
    tenancy: &'a Tenancy,
    /// The tenant of a TenantResource.
    own_tenant: Option<Arc<Value>>,
    /// The last tenant, and the form in which templates see it.
    tenant_data: Option<(Arc<Value>, Arc<Value>)>,
    loader: Loader,
    clock: &'a Clock,
    moment: Moment,
    /// The targets that have not been taken.
    desired: Vec<Desired>,
    /// The size of all targets so far.
    bytes: usize,
    /// The length of `desired` and the value of `bytes` before the current namespace or tenant.
    start: (usize, usize),
    /// The spec as it is stored.
    spec: Option<&'a Spec>,
    semantics: Semantics,
    /// Absent if the dependencies do not matter.
    pub gate: Option<Gate<'a>>,
    /// The [`stamp`] of each place that has a result.
    pub visited: HashSet<u64>,
    /// Absent in a preview.
    trust: Option<&'a Trust>,
    /// Includes the places that wait for a dependency.
    pub failures: Failures,
    /// The places whose targets are unknown.
    unrendered: Failures,
    /// The time that the failed renderings took.
    wasted: Duration,
    has_succeeded: bool,
}

impl<'a> Collector<'a> {
    fn new(
        parent: &'a Replication,
        metadata: Value,
        tenancy: &'a Tenancy,
        client: Client,
        clock: &'a Clock,
        moment: Moment,
    ) -> Result<Self, String> {
        let own_tenant = tenancy.tenant_of(&parent.namespace).and_then(|name| tenancy.tenant(&name));
        if own_tenant.is_none() && !parent.namespace.is_empty() {
            return Err(format!("namespace {:?} belongs to no tenant", parent.namespace));
        }
        Ok(Collector {
            trust: None,
            parent,
            metadata,
            tenancy,
            own_tenant,
            tenant_data: None,
            loader: Loader::new(client),
            clock,
            moment,
            desired: Vec::new(),
            bytes: 0,
            start: (0, 0),
            spec: None,
            semantics: Semantics::default(),
            gate: None,
            visited: HashSet::new(),
            unrendered: Failures::default(),
            failures: Failures::default(),
            wasted: Duration::ZERO,
            has_succeeded: false,
        })
    }

    /// Creates the collector for the parent that is stored as `object`.
    pub fn of_stored(
        parent: &'a Replication,
        object: &Value,
        spec: &'a Spec,
        shared: &'a Shared,
        client: Client,
    ) -> Result<Self, String> {
        let metadata = object::map! { "metadata" => object.sub("metadata").clone() }.into();
        let collector = Self::new(parent, metadata, &shared.tenancy, client, &shared.clock, Moment::at(shared.now()))?;
        Ok(Collector { spec: Some(spec), semantics: shared.semantics, trust: Some(&shared.trust), ..collector })
    }

    /// Returns the namespaces of the selected tenants.
    pub fn namespaces(&self) -> Vec<String> {
        let tenants =
            self.own_tenant.clone().map_or_else(|| self.tenancy.select(&self.parent.tenants), |own| vec![own]);
        let namespaces = tenants.iter().flat_map(|tenant| self.tenancy.namespaces(tenant.name()));
        namespaces.map(|namespace| namespace.name().to_owned()).collect()
    }

    /// Renders for a namespace, unless it is terminating or its tenant is not selected.
    pub async fn namespace(&mut self, name: &str) -> Result<(), Unrenderable> {
        let Some(namespace) = self.tenancy.namespace(name).filter(|it| !is_terminating(it)) else { return Ok(()) };
        let label = namespace.label(TENANT_LABEL).unwrap_or_default();
        let tenant = match &self.own_tenant {
            Some(own) => Some(own.clone()).filter(|own| own.name() == label),
            None => self.tenancy.tenant(label).filter(|tenant| self.parent.tenants.matches_object(tenant)),
        };
        let Some(tenant) = tenant else { return Ok(()) };
        let data = match self.tenant_data.take() {
            Some((last, data)) if Arc::ptr_eq(&last, &tenant) => data,
            _ => Arc::new(template_data(&tenant)),
        };
        self.tenant_data = Some((tenant, data.clone()));
        let turn = Turn { tenant: Some(&data), tenant_name: label, namespace: Some(&sanitised(&namespace)) };
        self.turn(&turn, |selector| selector.matches_object(&namespace)).await
    }

    /// Renders a parent whose scope is `None` or `Tenant`.
    pub async fn outside_namespaces(&mut self) -> Result<(), Unrenderable> {
        match self.parent.scope {
            Scope::Namespace => Ok(()),
            Scope::None => self.turn(&Turn { tenant: None, tenant_name: NO_TENANT, namespace: None }, |_| true).await,
            Scope::Tenant => {
                for tenant in self.tenancy.select(&self.parent.tenants) {
                    let data = template_data(&tenant);
                    self.turn(&Turn { tenant: Some(&data), tenant_name: tenant.name(), namespace: None }, |_| true)
                        .await?;
                    if self.bytes > MOST_BYTES_OF_TENANTS {
                        return Err(format!("the rendered resources exceed {} MiB", MOST_BYTES_OF_TENANTS >> 20).into());
                    }
                }
                Ok(())
            }
        }
    }

    /// Takes the targets that were rendered since the last call.
    pub fn take(&mut self) -> Vec<Desired> {
        std::mem::take(&mut self.desired)
    }

    /// Returns the size of all targets so far.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Makes the next renderings read their sources and context again.
    pub fn reload(&mut self) {
        self.loader.clear();
    }

    /// Returns when to render again because a source could not be read.
    pub fn retry_after(&self) -> Option<Duration> {
        self.loader.retry_after()
    }

    /// Returns the first error if every place has failed or waits.
    pub fn require_success(&self) -> Result<(), String> {
        let blocker = self.gate.as_ref().and_then(|gate| gate.blocker.clone());
        blocker.or_else(|| self.failures.first().filter(|_| !self.has_succeeded)).map_or(Ok(()), Err)
    }

    /// Returns whether an item stays although no target was collected for it.
    pub fn retains(&self, item: &Item, rules: &Rules) -> bool {
        let is_complete = !self.failures.covers(item) && self.require_success().is_ok();
        let is_revoked = self.gate.as_ref().zip(self.spec).is_some_and(|(gate, spec)| gate.prunes(item, spec, rules));
        self.unrendered.covers(item) || !is_complete && !is_revoked
    }

    /// Renders all blocks for one namespace or tenant. If one fails, records the failure and discards the others.
    async fn turn(&mut self, turn: &Turn<'_>, selects: impl Fn(&Labels) -> bool) -> Result<(), Unrenderable> {
        let (parent, started) = (self.parent, Instant::now());
        self.start = (self.desired.len(), self.bytes);
        let (tenant, namespace) = (turn.tenant_name, turn.names().namespace);
        let place = stamp(self.tenancy, tenant, namespace);
        let mut copied = HashSet::new();
        let mut failure = None;
        for (number, block) in parent.blocks.iter().enumerate() {
            if !selects(&block.namespaces) {
                continue;
            }
            let Err(Unrenderable(error)) = self.block(number, block, turn, &mut copied).await else { continue };
            let error = format!("spec.resources[{number}]: {error}");
            self.wasted += started.elapsed();
            if self.wasted > FAILURE_BUDGET {
                return Err(error.into());
            }
            self.desired.truncate(self.start.0);
            self.bytes = self.start.1;
            self.unrendered.mark(tenant, namespace);
            failure = Some(error);
            break;
        }
        let mut targets = self.desired.split_off(self.start.0);
        let wait = self.gate.as_mut().and_then(|gate| gate.admit(tenant, namespace, &mut targets));
        self.desired.append(&mut targets);
        match (wait, failure) {
            (Some(Wait::Partial(error, places)), None) => {
                self.failures.add(tenant, namespace, error);
                self.failures.include(&places);
                self.has_succeeded = true;
            }
            (Some(Wait::Reported(error) | Wait::Partial(error, _)), _) | (_, Some(error)) => {
                self.failures.add(tenant, namespace, error)
            }
            (Some(Wait::Turn), None) => return Ok(()),
            (None, None) => self.has_succeeded = true,
        }
        self.visited.insert(place);
        Ok(())
    }

    /// Renders the generators of a block.
    fn generate(&self, number: usize, block: &Block, turn: &Turn<'_>, context: &Map) -> Result<Vec<Rendered>, String> {
        let variables =
            [("tenant", turn.tenant), ("namespace", turn.namespace), ("replications", Some(&self.metadata))];
        let variables = Vec::from_iter(variables.into_iter().filter_map(|(name, value)| Some((name, value?))));
        let stored = self.spec.and_then(|spec| spec.resources.get(number));
        let mut targets = Vec::new();
        for (index, generator) in block.generators.iter().enumerate() {
            let rendering = Rendering {
                place: (number, index),
                block,
                generator,
                variables: &variables,
                moment: &self.moment,
                namespace: turn.namespace.map(Value::name),
                lacks_policy: stored.is_some_and(|block| block.policy.is_none()),
            };
            targets.extend(rendering.targets(context).map_err(|error| redactor_of(context).redact(&error))?);
        }
        Ok(targets)
    }

    /// Returns whether a loaded object may be used. With the semantics of 0.5, a GlobalTenantResource passes an object from one
    /// tenant to others only if it names the namespace.
    fn is_source(&self, reference: &Reference, source: &Value, turn: &Turn<'_>) -> bool {
        let is_unnamed =
            self.parent.namespace.is_empty() && reference.namespace.is_none() && !source.namespace().is_empty();
        let is_allowed = |namespace: Arc<Value>| match namespace.label(TENANT_LABEL) {
            Some(tenant) => tenant == turn.tenant_name,
            None => namespace.label(FORMER_TENANT).is_none(),
        };
        self.semantics < Semantics::V0_5
            || !is_unnamed
            || self.tenancy.namespace(source.namespace()).is_some_and(is_allowed)
    }

    /// Returns whether a namespace belongs to another tenant than the one for which a target in it was rendered. A namespace
    /// that the spec names is meant for all tenants.
    pub fn is_foreign(&self, namespace: &Value, tenant: &str) -> bool {
        self.parent.scope == Scope::Tenant
            && namespace.label(TENANT_LABEL).is_some_and(|owner| !["", tenant].contains(&owner))
            && !self.spec.is_some_and(|spec| spec.names(namespace.name()))
    }

    /// Returns the namespace of a target, if the cache shows that it is foreign.
    fn foreign_namespace(&self, object: &Value, turn: &Turn<'_>) -> Option<String> {
        let namespace = self.tenancy.namespace(namespace_of(&Identity::of(object)?))?;
        self.is_foreign(&namespace, turn.tenant_name).then(|| namespace.name().to_owned())
    }

    async fn block(
        &mut self,
        number: usize,
        block: &Block,
        turn: &Turn<'_>,
        copied: &mut HashSet<(String, String)>,
    ) -> Result<(), Unrenderable> {
        let names = turn.names();
        let namespace = names.namespace;
        let (tenancy, tenant, parent) = (self.tenancy, names.tenant, self.parent);
        let is_global = parent.namespace.is_empty();
        // A namespaced parent never reads cluster-scoped objects with the manager's permissions.
        let may_read = |place: &str| match place {
            _ if is_global => true,
            "" => parent.account.is_some(),
            place => tenancy.tenant_of(place).as_deref() == Some(tenant),
        };
        let mut rendered = render::raw_items(number, block, &names);
        let mut context = Map::new();
        if !block.generators.is_empty() {
            context = self.loader.context(&block.context, &names, namespace, &may_read).await?;
            for (index, reference) in &block.context {
                let loaded = context.get_mut(index).and_then(Value::as_array_mut);
                loaded.into_iter().for_each(|loaded| loaded.retain(|source| self.is_source(reference, source, turn)));
            }
            rendered.extend(self.generate(number, block, turn, &context)?);
        }
        if turn.namespace.is_some() {
            for reference in &block.namespaced_items {
                let (version, kind) = (reference.api_version.as_str(), reference.kind.as_str());
                let typed: Value = object::map! { "apiVersion" => version, "kind" => kind }.into();
                if !is_global && self.loader.is_namespaced(&typed).await? == Some(false) {
                    return Err(format!("cluster-scoped kind {version}/{kind} is not allowed").into());
                }
                // Without a namespace, a TenantResource copies from its own and a GlobalTenantResource from all.
                for source in self.loader.load(reference, &names, &parent.namespace, &may_read).await?.iter() {
                    let key = (reference.kind.clone(), source.name().to_owned());
                    let is_copy = source.label(CREATED_BY) == Some(keeper::Family::Replications.label());
                    if is_copy
                        || source.namespace() == namespace
                        || !self.is_source(reference, source, turn)
                        || !copied.insert(key)
                    {
                        continue;
                    }
                    let mut object = render::copy(source, reference);
                    self.trust.iter().for_each(|trust| trust.mark_copy(source, &mut object));
                    rendered.push(Rendered { object, origin: "replica".to_owned() });
                }
            }
        }
        for mut target in rendered {
            render::add_metadata(&mut target.object, block, &names);
            if self.metadata.label(ENDS_WITH_PERMIT).is_some() && block.policy.deletion == Deletion::Remove {
                target.object.set_at(&["metadata", "labels", ENDS_WITH_PERMIT], "true".into());
            }
            let is_complete = Identity::of(&target.object).is_some();
            let is_namespaced = if is_complete { self.loader.is_namespaced(&target.object).await? } else { None };
            self.place(&mut target, is_namespaced, turn)?;
            if let Some(foreign) = self.foreign_namespace(&target.object, turn) {
                let error =
                    format!("{} was not applied, because namespace {foreign} belongs to another tenant", target.origin);
                self.failures.note(tenant, "", error);
                continue;
            }
            if !is_global && self.parent.account.is_none() {
                boundary::within_rights(&target.object, &block.policy)
                    .map_err(|e| format!("{}: {e}", target.origin))?;
            }
            self.bytes += object::json::to_string(&target.object).len();
            check_size(self.desired.len() + 1 - self.start.0, self.bytes - self.start.1)?;
            let rendered_from = self.rendered_from(block, &context, &target.object).await?.map(Into::into);
            let mut desired = Desired {
                object: target.object,
                tenant: turn.tenant_name.into(),
                origin: target.origin.into(),
                policy: block.policy,
                condition: block.condition.clone().map(|c| c.into_keeper(self.clock.clone())),
                rendered_from,
            };
            if desired.origin.ends_with(inventory::RANDOM) {
                desired.policy.deletion = Deletion::Orphan;
                desired.condition = Some(Arc::new(|live| Ok(live.is_none())));
            }
            self.desired.push(desired);
        }
        Ok(())
    }

    /// Returns the version of a target that its templates have seen, if it must not be applied to another. It is empty if they
    /// have seen none. Other targets can be corrected by the next pass, and the parts of several tenants may write them in turn.
    async fn rendered_from<'c>(
        &self,
        block: &Block,
        context: &'c Map,
        target: &Value,
    ) -> Result<Option<&'c str>, Unrenderable> {
        let key = |object| Identity::of(object).map(|id| id.object());
        let mut all = context.values().filter_map(Value::as_array).flatten();
        let Some(seen) = all.find(|it| it.name() == target.name() && key(it) == key(target)) else {
            return Ok((!block.context.is_empty() && self.loader.has_missed(target).await?).then_some(""));
        };
        let is_lasting =
            block.condition.is_some() || [seen, target].iter().any(|it| it.annotation(GENERATED).is_some());
        Ok(is_lasting.then(|| version_of(seen)))
    }

    /// Puts an object into a namespace that its parent may write to.
    fn place(&self, target: &mut Rendered, namespaced: Option<bool>, turn: &Turn<'_>) -> Result<(), String> {
        let Rendered { origin, object } = target;
        let [version, kind] = ["apiVersion", "kind"].map(|key| object.text(key).to_owned());
        let required = [("apiVersion", version.as_str()), ("kind", kind.as_str()), ("metadata.name", object.name())];
        if let Some((field, _)) = required.iter().find(|(_, text)| text.is_empty()) {
            return Err(format!("{origin}: {field} is missing"));
        }
        match (namespaced, turn.namespace) {
            (Some(false), _) if !self.parent.namespace.is_empty() => {
                Err(format!("{origin}: cluster-scoped kind {version}/{kind} is not allowed"))
            }
            (Some(false), _) => {
                object.remove_at(&["metadata", "namespace"]);
                Ok(())
            }
            (_, Some(namespace)) => {
                object.set_at(&["metadata", "namespace"], namespace.name().into());
                Ok(())
            }
            (Some(true), None) if object.namespace().is_empty() => {
                Err(format!("{origin}: kind {kind} requires metadata.namespace"))
            }
            _ => Ok(()),
        }
    }
}
