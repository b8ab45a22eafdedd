//! Compacts etcd as kube-apiserver does. Among several servers, one compacts in each interval.

use crate::etcd::Inner;
use crate::grpc::{Error, Repeat};
use crate::load::COMPACTION;
use crate::proto::{
    CompactionRequest, Compare, EQUAL, HeaderOnly, Op, PutRequest, RangeRequest, Than, TxnRequest, TxnResponse,
    VERSION, revision, signed, unsigned,
};
use crate::writes::TXN;
use std::sync::Arc;
use store::Revision;
use tokio::time::sleep;

const COMPACT: &str = "/etcdserverpb.KV/Compact";

/// A server's record of the previous round.
#[derive(Debug, Default)]
struct Round {
    /// How often somebody took a turn.
    turn: u64,
    /// The revision then.
    revision: Revision,
}

/// Compacts in each interval, for as long as the store is there.
pub(crate) async fn run(inner: Arc<Inner>) {
    if inner.options.compaction.is_zero() {
        return;
    }
    let mut round = Round::default();
    loop {
        match turn(&inner, &round).await {
            Ok(next) => round = next,
            Err(error) => tracing::warn!(%error, "failed to compact etcd"),
        }
        sleep(inner.options.compaction).await;
    }
}

/// The first server that writes the key in an interval compacts the history that is older than the interval. The key
/// holds the revision from which everything is retained until the next round.
async fn turn(inner: &Inner, round: &Round) -> Result<Round, Error> {
    let (key, patience) = (inner.names.own(COMPACTION), inner.options.patience);
    let now = inner.etcd_revision();
    let compare =
        Compare { result: EQUAL, target: VERSION, key: key.clone(), than: Some(Than::Version(signed(round.turn))) };
    let put = PutRequest { key: key.clone(), value: now.to_string().into(), lease: 0 };
    let request = TxnRequest {
        compare: vec![compare],
        success: vec![Op::Put(put).into()],
        failure: vec![Op::Range(RangeRequest { key, ..RangeRequest::default() }).into()],
    };
    let response: TxnResponse = match inner.channel.call(TXN, &request, patience, Repeat::Freely).await {
        // The servers cannot coordinate without writing, but only compaction frees space.
        Err(error) if error.is_no_space() => {
            compact(inner, round.revision).await?;
            return Ok(Round { turn: round.turn, revision: now });
        }
        response => response?,
    };
    if !response.succeeded {
        let revision = revision(response.header.as_ref());
        let turn = response.key_value().map_or(0, |kv| unsigned(kv.version));
        return Ok(Round { turn, revision });
    }
    compact(inner, round.revision).await?;
    Ok(Round { turn: round.turn + 1, revision: now })
}

async fn compact(inner: &Inner, revision: Revision) -> Result<(), Error> {
    if revision == 0 {
        return Ok(());
    }
    let request = CompactionRequest { revision: signed(revision) };
    match inner.channel.call::<_, HeaderOnly>(COMPACT, &request, inner.options.patience, Repeat::Freely).await {
        Err(error) if !error.says("has been compacted") => Err(error),
        _ => Ok(()),
    }
}
