use client::cache::Selection;
use client::resources::CONFIG_MAPS;
use client::{Api, Cache, Client, Patch, PatchParams, Queue};
use object::map;
use runtime::internal::controller::{Controller, Error, Handle, Live, start};
use runtime::{metrics::Metrics, status::is_deleted};
use std::{sync::Arc, time::Duration};
use tokio::task::JoinSet;

const FINALIZER: &str = "example.com/published";

/// Publishes a copy of each ConfigMap of the namespace `default` in `kube-public`.
struct Publisher {
    api: Api,
    originals: Arc<Cache>,
}

impl Controller for Publisher {
    const NAME: &'static str = "publisher";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.originals]
    }

    async fn reconcile(&self, original: &Handle, _: &mut ()) -> Result<Option<Duration>, Error> {
        // With the UID as its name, a copy never replaces an object that someone else created.
        let name = original.seen().meta_str("uid");
        if is_deleted(original.seen()) {
            original.confirm().await?;
            if let Some(copy) = Live::read(&self.api, "kube-public", name).await? {
                copy.delete(None).await?;
            }
            return original.set_finalizer(FINALIZER, false).await.map(|()| None);
        }
        // The finalizer is the record that a copy may exist, so it is stored first.
        original.set_finalizer(FINALIZER, true).await?;
        let data = original.seen().get("data").cloned().unwrap_or_default();
        let metadata = map! { "name" => name };
        let copy = map! { "apiVersion" => "v1", "kind" => "ConfigMap", "metadata" => metadata, "data" => data };
        let apply = Patch::Apply { object: copy.into(), manager: Self::NAME.to_owned(), force: true };
        self.api.patch("kube-public", name, &apply, &PatchParams::default()).await?;
        Ok(None)
    }
}

pub async fn run(client: &Client, tasks: &mut JoinSet<()>) {
    let api = client.api(&CONFIG_MAPS);
    let originals = Cache::open(api.clone(), Selection { namespace: "default".into(), ..Selection::default() });
    originals.synced().await;
    start(tasks, Arc::new(Publisher { api, originals }), &Queue::default(), 2, &Metrics::default());
}
