//! `submit masters backup`

use crate::exit::{Exit, Failure};
use crate::master::Cluster;
use firesteel_common::words::bytes;
use firesteel_proto::v1::CreateBackupRequest;
use firesteel_proto::v1::backups_client::BackupsClient;
use std::io::{self, Write};
use std::path::Path;
use tempfile::NamedTempFile;

/// The file is for its owner alone, and appears whole. Returns what to tell the user.
pub async fn save(cluster: &Cluster, path: &Path) -> Result<String, Failure> {
    const DOING: &str = "back up the masters";
    if std::fs::symlink_metadata(path).is_ok_and(|old| !old.is_file()) {
        return Err(
            Failure::usage(format!("{} is no plain file", path.display())).hint("name the backup's file")
        );
    }

    let unwritable = |error: io::Error| {
        Failure::new(Exit::ApplicationFailed, format!("cannot write {}: {error}", path.display()))
    };
    let mut file = NamedTempFile::new_in(path.parent().unwrap_or(path)).map_err(unwritable)?;

    let is_encrypted = super::masters::members(cluster).await?.is_encrypted;
    let answer = cluster
        .request(async |leader| BackupsClient::new(leader.channel).create(CreateBackupRequest {}).await);
    let mut chunks = answer.await.map_err(|error| error.failure(DOING))?.into_inner();

    let mut size = 0;
    while let Some(chunk) = chunks.message().await.map_err(|status| Failure::from_status(&status, DOING))? {
        file.write_all(&chunk.data).map_err(unwritable)?;
        size += chunk.data.len() as u64;
    }
    file.as_file().sync_all().map_err(unwritable)?;
    file.persist(path).map_err(|error| unwritable(error.error))?;

    let secrets = if is_encrypted {
        "it opens only with the masters' storage-key"
    } else {
        "passwords in it are not encrypted"
    };
    Ok(format!("{} written ({}); {secrets}", path.display(), bytes(size)))
}
