//! Scripts and programs on more than one master: none is promised before a majority has it, and whoever lacks one fetches it.

use crate::cluster::Cluster;
use crate::services::artifact_status;
use firesteel_proto::{channel, v1};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};
use v1::artifact_part::Kind;
use v1::peers_client::PeersClient;

/// What a copy to, or from, one other master may take: this, and a second for each of so many bytes.
const COPY_TIMEOUT: Duration = Duration::from_secs(20);
const COPY_BYTES_PER_SECOND: u64 = 8 << 20;

/// Returns when a majority of the voters, this master among them, has the artifact on disk.
pub async fn replicate(cluster: &Cluster, sha256: &str, bytes: u64) -> Result<(), Status> {
    let view = cluster.members().borrow().clone();
    let needed = view.voters.len() / 2 + 1;
    let mut have = usize::from(view.voters.contains(&view.member_id));
    let mut copying = JoinSet::new();
    let timeout = COPY_TIMEOUT + Duration::from_secs(bytes / COPY_BYTES_PER_SECOND);
    // Learners get theirs with the first look at the state (see `keep_complete`).
    for &id in view.voters.iter().filter(|id| **id != view.member_id) {
        let (cluster, sha256) = (cluster.clone(), sha256.to_owned());
        copying.spawn(async move {
            let copied = tokio::time::timeout(timeout, put(&cluster, id, &sha256)).await;
            copied.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer")))
        });
    }
    let mut reasons = Vec::new();
    while have < needed {
        match copying.join_next().await {
            Some(Ok(Ok(()))) => have += 1,
            Some(Ok(Err(status))) => reasons.push(status.message().to_owned()),
            // A copy that panicked has not been made.
            Some(Err(error)) => reasons.push(error.to_string()),
            None => {
                return Err(Status::unavailable(format!(
                    "only {have} of {} masters could store the file ({})\nhint: try again when more masters are up",
                    view.voters.len(),
                    reasons.join("; ")
                )));
            }
        }
    }
    // The others go on by themselves.
    copying.detach_all();
    Ok(())
}

pub(crate) async fn client(
    cluster: &Cluster,
    id: u64,
) -> Result<PeersClient<tonic::transport::Channel>, Status> {
    let address = cluster.addresses().get(id).map(|a| a.raft);
    let address =
        address.ok_or_else(|| Status::unavailable(format!("the address of member {id:x} is not known")))?;
    let channel = channel::connect_peer(&address, cluster.to_masters())
        .await
        .map_err(|e| Status::unavailable(e.to_string()))?;
    Ok(PeersClient::new(channel))
}

async fn put(cluster: &Cluster, id: u64, sha256: &str) -> Result<(), Status> {
    let file = cluster.artifacts().read(sha256).await.map_err(artifact_status)?;
    let mut file = file.ok_or_else(|| Status::not_found("the artifact is gone"))?;
    let head =
        v1::PeerArtifactRequest { cluster_id: cluster.cluster_id().to_owned(), sha256: sha256.to_owned() };
    let (parts, receiver) = mpsc::channel(2);
    let part = |kind| v1::ArtifactPart { kind: Some(kind) };
    let sending = async {
        // What the other side cannot be told any more, its answer says.
        let _ = parts.send(part(Kind::Head(head))).await;
        loop {
            let data = file.next_chunk().await.map_err(|e| Status::internal(e.to_string()))?;
            if data.is_empty() || parts.send(part(Kind::Data(data))).await.is_err() {
                drop(parts);
                return Ok(());
            }
        }
    };
    let mut client = client(cluster, id).await?;
    let asking = async { client.put_artifact(ReceiverStream::new(receiver)).await.map(drop) };
    // An answer, also a refusal, ends the sending.
    tokio::select! {
        answer = asking => answer,
        Err(status) = sending => Err(status),
    }
}

/// Makes sure that the artifact is here, and stays for whoever is about to name it; asks every other member for one that is not
/// here. Whether it is now.
pub async fn obtain(cluster: &Cluster, sha256: &str) -> Result<bool, Status> {
    if cluster.artifacts().renew(sha256).await {
        return Ok(true);
    }
    fetch(cluster, sha256).await
}

/// Asks every other member for the artifact, and puts theirs in the place of what is here. Whether one had it.
async fn fetch(cluster: &Cluster, sha256: &str) -> Result<bool, Status> {
    let mut unsure = None;
    let others = cluster.addresses().all().into_keys().filter(|id| *id != cluster.member_id());
    for id in others {
        match get(cluster, id, sha256).await {
            Ok(()) => {
                tracing::info!(sha256, from = %format!("{id:x}"), "fetched an artifact from another master");
                return Ok(true);
            }
            Err(status) if status.code() == Code::NotFound => {}
            Err(status) => unsure = Some(format!("{id:x}: {}", status.message())),
        }
    }
    match unsure {
        None => Ok(false),
        Some(why) => {
            Err(Status::unavailable(format!("not every master could be asked for the file ({why})")))
        }
    }
}

async fn get(cluster: &Cluster, id: u64, sha256: &str) -> Result<(), Status> {
    let request =
        v1::PeerArtifactRequest { cluster_id: cluster.cluster_id().to_owned(), sha256: sha256.to_owned() };
    // However much there is: each piece has its time.
    let silent = |_| Status::deadline_exceeded("it does not answer");
    let mut client = client(cluster, id).await?;
    let asking = tokio::time::timeout(COPY_TIMEOUT, client.get_artifact(request));
    let mut chunks = asking.await.map_err(silent)??.into_inner();
    let mut upload = cluster.artifacts().upload().await.map_err(artifact_status)?;
    while let Some(chunk) = tokio::time::timeout(COPY_TIMEOUT, chunks.message()).await.map_err(silent)?? {
        upload.write(&chunk.data).await.map_err(artifact_status)?;
    }
    upload.finish_as(sha256).await.map_err(artifact_status)
}

/// Fetches what active applications need, the records of ended ones, and this master lacks or has found to be damaged, so that any of
/// them can serve it after a failover.
pub async fn keep_complete(cluster: Cluster) {
    const RETRY: Duration = Duration::from_secs(5);
    const PAUSE: Duration = Duration::from_millis(50);
    let mut published = cluster.published();
    let mut present = std::collections::BTreeSet::new();
    loop {
        let state = published.borrow_and_update().state.clone();
        let needed = state.launchable_artifacts();
        let records = state.finished().filter_map(|app| app.record.as_ref()).map(|record| &*record.sha256);
        let wanted: std::collections::BTreeSet<&str> = needed.chain(records).collect();
        present.retain(|hash: &String| wanted.contains(hash.as_str()));
        // Once: whoever reads it again will say so again.
        for hash in cluster.artifacts().take_doubts().iter().filter(|hash| wanted.contains(hash.as_str())) {
            match fetch(&cluster, hash).await {
                Ok(true) => {}
                Ok(false) => {
                    tracing::warn!(sha256 = %hash, "no other master has a copy of a damaged or lost file")
                }
                Err(status) => {
                    tracing::warn!(sha256 = %hash, reason = status.message(), "cannot replace a damaged or lost file")
                }
            }
        }
        let mut lacking = false;
        for hash in wanted.iter().filter(|hash| !present.contains(**hash)).copied().collect::<Vec<_>>() {
            match obtain(&cluster, hash).await {
                Ok(true) => drop(present.insert(hash.to_owned())),
                _ => lacking = true,
            }
        }
        tokio::select! {
            () = cluster.stopping().cancelled() => return,
            changed = published.changed() => if changed.is_err() { return },
            () = cluster.artifacts().doubt_raised() => {}
            () = tokio::time::sleep(RETRY), if lacking => {}
        }
        // A busy cluster's state changes hundreds of times a second: one look is for many of them.
        tokio::time::sleep(PAUSE).await;
    }
}
