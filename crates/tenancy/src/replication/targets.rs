//! Everything that a TenantResource or GlobalTenantResource declares, rendered.

use super::failures::Failures;
use super::{Replication, Scope};
use crate::index::Tenancy;
use crate::resources::block::{Block, Generator};
use crate::resources::load::Loader;
use crate::resources::render::{self, Moment, Names, Rendered, sanitise};
use crate::resources::{boundary, inventory};
use crate::shared::rules::template_data;
use client::{Client, Clock};
use keeper::{Deletion, Desired};
use kinds::read::Read;
use object::selector::Labels;
use object::{Map, Value};
use runtime::runner::compute;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use template::Data;

/// The name that stands for the tenant of what is rendered once.
const NO_TENANT: &str = "None";
/// How many objects one parent may declare, and how large they may be together as JSON, in bytes: more than its status could
/// list, and no more than the program can hold for many parents at once.
const MOST: usize = 20_000;
const LARGEST: usize = 32 << 20;
/// The time that failed renderings may take before the remaining namespaces are given up.
const FAILURE_BUDGET: Duration = Duration::from_secs(5);
/// The label of objects that are copies themselves.
const CREATED_BY: &str = "projectcapsule.dev/created-by";

/// What was collected.
pub struct Collected {
    /// The targets.
    pub desired: Vec<Desired>,
    /// The names of the tenants that a GlobalTenantResource selects.
    pub tenants: Vec<String>,
}

/// What a block is rendered for.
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

/// Collects what a parent declares, reading through `client`; what it declares for namespaces perhaps for `only` some.
///
/// # Errors
///
/// Anything that cannot be read or rendered. Then nothing is known of what is declared, and nothing must be done.
pub async fn collect(
    parent: &Replication,
    metadata: &Value,
    tenancy: &Tenancy,
    client: Client,
    clock: &Clock,
    moment: Moment,
    only: Option<&BTreeSet<String>>,
) -> Result<Collected, String> {
    let (collected, failures) = Collector::new(parent, metadata, tenancy, client, clock, moment, only).run().await?;
    failures.first().map_or(Ok(collected), Err)
}

/// Collects like [`collect`] for the parent stored as `object`, but omits the namespaces and tenants whose rendering fails.
/// Returns an error only if no rendering succeeds, or a limit is exceeded.
pub(crate) async fn collect_partially(
    parent: &Replication,
    object: &Value,
    tenancy: &Tenancy,
    client: Client,
    clock: &Clock,
    moment: Moment,
    only: Option<&BTreeSet<String>>,
) -> Result<(Collected, Failures), String> {
    let metadata: Value = object::map! { "metadata" => object.sub("metadata").clone() }.into();
    let mut collector = Collector::new(parent, &metadata, tenancy, client, clock, moment, only);
    collector.lacks_policy = object.sub("spec").list("resources").iter().map(|block| !block.has("policy")).collect();
    collector.run().await
}

fn sanitised(object: &Arc<Value>) -> Value {
    let mut object = Value::clone(object);
    sanitise(&mut object);
    object
}

struct Collector<'a> {
    parent: &'a Replication,
    metadata: &'a Value,
    tenancy: &'a Tenancy,
    loader: Loader,
    clock: &'a Clock,
    moment: Moment,
    only: Option<&'a BTreeSet<String>>,
    desired: Vec<Desired>,
    /// How large these are.
    size: usize,
    /// For each block, whether it is stored without a policy.
    lacks_policy: Vec<bool>,
    failures: Failures,
    /// The time that the failed renderings took.
    wasted: Duration,
    has_succeeded: bool,
}

impl<'a> Collector<'a> {
    fn new(
        parent: &'a Replication,
        metadata: &'a Value,
        tenancy: &'a Tenancy,
        client: Client,
        clock: &'a Clock,
        moment: Moment,
        only: Option<&'a BTreeSet<String>>,
    ) -> Self {
        Collector {
            parent,
            metadata,
            tenancy,
            loader: Loader::new(client),
            clock,
            moment,
            only,
            desired: Vec::new(),
            size: 0,
            lacks_policy: Vec::new(),
            failures: Failures::default(),
            wasted: Duration::ZERO,
            has_succeeded: false,
        }
    }

    async fn run(mut self) -> Result<(Collected, Failures), String> {
        let (parent, tenancy) = (self.parent, self.tenancy);
        let mut tenants = Vec::new();
        if parent.namespace.is_empty() {
            if parent.scope == Scope::None {
                self.turn(&Turn { tenant: None, tenant_name: NO_TENANT, namespace: None }, |_| true).await?;
            }
            for tenant in tenancy.select(&parent.tenants) {
                match parent.scope {
                    Scope::None => {}
                    Scope::Tenant => {
                        let data = template_data(&tenant);
                        let turn = Turn { tenant: Some(&data), tenant_name: tenant.name(), namespace: None };
                        self.turn(&turn, |_| true).await?;
                    }
                    Scope::Namespace => self.tenant(&tenant).await?,
                }
                tenants.push(tenant.name().to_owned());
            }
        } else {
            let tenant = tenancy.tenant_of(&parent.namespace).and_then(|name| tenancy.tenant(&name));
            let tenant = tenant.ok_or_else(|| format!("namespace {:?} belongs to no tenant", parent.namespace))?;
            self.tenant(&tenant).await?;
        }
        match self.failures.first() {
            Some(error) if !self.has_succeeded && self.only.is_none() => Err(error),
            _ => Ok((Collected { desired: self.desired, tenants }, self.failures)),
        }
    }

    /// Renders for every namespace of a tenant.
    async fn tenant(&mut self, tenant: &Arc<Value>) -> Result<(), String> {
        let clean = template_data(tenant);
        for namespace in self.tenancy.namespaces(tenant.name()) {
            if self.only.is_some_and(|only| !only.contains(namespace.name())) {
                continue;
            }
            let labels = namespace.at(&["metadata", "labels"]).and_then(Value::as_object).cloned();
            let namespace = sanitised(&namespace);
            let turn = Turn { tenant: Some(&clean), tenant_name: tenant.name(), namespace: Some(&namespace) };
            self.turn(&turn, |selector| selector.matches(labels.as_ref())).await?;
        }
        Ok(())
    }

    /// Renders all blocks for one namespace or tenant. If one fails, records the failure and discards the others.
    async fn turn(&mut self, turn: &Turn<'_>, selects: impl Fn(&Labels) -> bool) -> Result<(), String> {
        let (parent, count, size, started) = (self.parent, self.desired.len(), self.size, Instant::now());
        let mut copied = HashSet::new();
        for (number, block) in parent.blocks.iter().enumerate() {
            if !selects(&block.namespaces) {
                continue;
            }
            let Err(error) = self.block(number, block, turn, &mut copied).await else { continue };
            let error = format!("spec.resources[{number}]: {error}");
            self.wasted += started.elapsed();
            if self.is_too_large() || self.wasted > FAILURE_BUDGET {
                return Err(error);
            }
            self.desired.truncate(count);
            self.size = size;
            self.failures.add(turn.tenant_name, turn.names().namespace, error);
            return Ok(());
        }
        self.has_succeeded = true;
        Ok(())
    }

    fn is_too_large(&self) -> bool {
        self.desired.len() >= MOST || self.size > LARGEST
    }

    /// Renders a generator with a new seed. Otherwise all tenants would receive the same generated keys.
    fn generate(&self, place: (usize, usize), generator: &Generator, data: &Data<'_>) -> Result<Vec<Rendered>, String> {
        let mut moment = self.moment.clone();
        getrandom::fill(&mut moment.seed).map_err(|error| format!("failed to get random data: {error}"))?;
        compute(|| render::generator(place, generator, data, &moment))
    }

    async fn block(
        &mut self,
        number: usize,
        block: &Block,
        turn: &Turn<'_>,
        copied: &mut HashSet<(String, String)>,
    ) -> Result<(), String> {
        let names = turn.names();
        let namespace = names.namespace;
        let (tenancy, tenant, parent) = (self.tenancy, names.tenant, self.parent);
        let is_global = parent.namespace.is_empty();
        // Whoever declares something in a namespace reads nothing of the cluster by the rights of the manager.
        let may_read = |place: &str| match place {
            _ if is_global => true,
            "" => parent.account.is_some(),
            place => tenancy.tenant_of(place).as_deref() == Some(tenant),
        };
        let mut rendered = render::raw_items(number, block, &names);
        if !block.generators.is_empty() {
            let context = self.loader.context(&block.context, &names, namespace, &may_read).await?;
            for (i, generator) in block.generators.iter().enumerate() {
                let data = self.data(turn, &context);
                let mut made = self.generate((number, i), generator, &data)?;
                // A CRD without the field prunes the policy that would have preserved a generated key.
                if self.lacks_policy.get(number) == Some(&true) {
                    let again = self.generate((number, i), generator, &data)?;
                    for (target, _) in made.iter_mut().zip(again).filter(|(target, again)| **target != *again) {
                        target.origin += inventory::RANDOM;
                    }
                }
                rendered.extend(made);
            }
        }
        if turn.namespace.is_some() {
            for reference in &block.namespaced_items {
                let (version, kind) = (reference.api_version.as_str(), reference.kind.as_str());
                let typed: Value = object::map! { "apiVersion" => version, "kind" => kind }.into();
                if !is_global && self.loader.is_namespaced(&typed).await? == Some(false) {
                    return Err(format!("cluster-scoped kind {version}/{kind} is not allowed"));
                }
                // Without a namespace, a TenantResource copies from its own and a GlobalTenantResource from all.
                for source in self.loader.load(reference, &names, &parent.namespace, &may_read).await?.iter() {
                    let key = (reference.kind.clone(), source.name().to_owned());
                    let is_copy = source.label(CREATED_BY) == Some(keeper::Family::Replications.label());
                    if is_copy || source.namespace() == namespace || !copied.insert(key) {
                        continue;
                    }
                    let object = render::copy(source, reference);
                    rendered.push(Rendered { object, origin: "replica".to_owned() });
                }
            }
        }
        for mut target in rendered {
            render::add_metadata(&mut target.object, block, &names);
            self.place(&mut target, turn).await?;
            if !is_global && self.parent.account.is_none() {
                boundary::within_rights(&target.object, &block.policy)
                    .map_err(|e| format!("{}: {e}", target.origin))?;
            }
            self.size += object::json::to_string(&target.object).len();
            if self.is_too_large() {
                return Err(format!("the rendered resources exceed {MOST} objects or {} MiB", LARGEST >> 20));
            }
            let rendered_from = match &block.condition {
                Some(_) => self.loader.seen(&target.object).map(Into::into),
                None => None,
            };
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

    fn data<'d>(&'d self, turn: &Turn<'d>, context: &'d Map) -> Data<'d> {
        let mut members: Vec<(&str, &Value)> = context.iter().collect();
        members.extend(turn.tenant.map(|t| ("tenant", t)));
        members.extend(turn.namespace.map(|n| ("namespace", n)));
        members.push(("replications", self.metadata));
        Data::Members(members)
    }

    /// Sees to it that an object is where its parent may write.
    async fn place(&self, target: &mut Rendered, turn: &Turn<'_>) -> Result<(), String> {
        let origin = &target.origin;
        let object = &mut target.object;
        for key in ["apiVersion", "kind"] {
            if object.str_at(&[key]).is_none_or(str::is_empty) {
                return Err(format!("{origin}: {key} is missing"));
            }
        }
        if object.name().is_empty() {
            return Err(format!("{origin}: metadata.name is missing"));
        }
        let kind = object.str_at(&["kind"]).unwrap_or_default().to_owned();
        let namespaced = self.loader.is_namespaced(object).await?;
        match (namespaced, turn.namespace) {
            (Some(false), _) if !self.parent.namespace.is_empty() => Err(format!(
                "{origin}: cluster-scoped kind {}/{kind} is not allowed",
                object.str_at(&["apiVersion"]).unwrap_or_default()
            )),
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
