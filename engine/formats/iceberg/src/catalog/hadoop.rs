//! Tables without a service: the newest `metadata/vN.metadata.json` counts, and whoever creates the next has committed.

use crate::commit::{TableCommit, encode};
use crate::table::{IcebergTable, TableOperations, decode};
use firesteel_lake::error::invalid;
use firesteel_lake::{Attempt, FileIO, Location, Result};
use std::sync::Arc;

const ENDINGS: [&str; 3] = [".metadata.json", ".gz.metadata.json", ".metadata.json.gz"];
const HINT: &str = "version-hint.text";

/// `location` is a table's directory, or one of its metadata files.
pub async fn open(io: &FileIO, location: &str, name: &str) -> Result<Option<IcebergTable>> {
    if ENDINGS.iter().any(|ending| location.ends_with(ending)) {
        let Some(content) = io.find(location).await? else { return Ok(None) };
        let metadata = Arc::new(decode(&content, location)?);
        return Ok(Some(IcebergTable::new(
            name,
            io,
            TableOperations::ReadOnly,
            metadata,
            Some(location.to_owned()),
        )));
    }
    let Some((version, file)) = newest(io, location).await? else { return Ok(None) };
    IcebergTable::load(name, io, TableOperations::Hadoop { directory: location.to_owned(), version }, file)
        .await
        .map(Some)
}

async fn find(io: &FileIO, directory: &str, version: u64) -> Result<Option<(u64, String)>> {
    let [plain, packed, old] = ENDINGS.map(|ending| format!("{directory}/metadata/v{version}{ending}"));
    let (is_plain, is_packed, is_old) =
        futures::try_join!(io.exists(&plain), io.exists(&packed), io.exists(&old))?;
    Ok([(is_plain, plain), (is_packed, packed), (is_old, old)]
        .into_iter()
        .find_map(|(exists, file)| exists.then_some((version, file))))
}

async fn newest(io: &FileIO, directory: &str) -> Result<Option<(u64, String)>> {
    let hint = io.find(&format!("{directory}/metadata/{HINT}")).await?;
    let mut found = match hint.and_then(|hint| std::str::from_utf8(&hint).ok()?.trim().parse().ok()) {
        Some(version) => find(io, directory, version).await?,
        None => None,
    };
    if found.is_none() {
        let mut names = io.children(&format!("{directory}/metadata")).await?;
        names.retain(|name| !name.starts_with('.') && ENDINGS.iter().any(|ending| name.ends_with(ending)));
        let numbered = names.iter().filter_map(|name| {
            Some((
                name.strip_prefix('v')?.split('.').next()?.parse().ok()?,
                format!("{directory}/metadata/{name}"),
            ))
        });
        found = numbered.max();
        if let (None, Some(last)) = (&found, names.last()) {
            return Err(invalid(format!(
                "{directory} is an Iceberg table of a catalog, which alone knows its current version; name it in that catalog, or read \
                 one version, such as {directory}/metadata/{last}"
            )));
        }
    }
    // The hint is written after the commit, so it may lag.
    while let Some((version, _)) = &found
        && let Some(next) =
            find(io, directory, version.saturating_add(1)).await?.filter(|(next, _)| next > version)
    {
        found = Some(next);
    }
    Ok(found)
}

pub async fn commit(commit: &TableCommit<'_>, directory: &str, version: u64) -> Result<Attempt> {
    let (io, version, (metadata, old)) = (&commit.table.io, version.saturating_add(1), commit.metadata());
    // All who race for a version have to name the same file, so a new codec counts from the version after.
    let (ending, content) = encode(&metadata, &commit.table.metadata.properties)?;
    let attempt = io.try_create(&format!("{directory}/metadata/v{version}{ending}"), content).await?;
    if attempt == Attempt::Committed {
        // Old versions are deleted the oldest first. Without its predecessor, this number may have been used before.
        if let Some(base) = &commit.table.metadata_location
            && io.exists(base).await == Ok(false)
        {
            return Ok(Attempt::Unclear(format!("{base} was deleted during the commit")));
        }

        // Hadoop's checksum of the old hint would make Spark distrust the new one.
        let checksum =
            Location::parse(directory)?.is_local().then(|| format!("{directory}/metadata/.{HINT}.crc"));
        io.discard(old.into_iter().chain(checksum).collect()).await;
        if let Err(error) =
            io.replace(&format!("{directory}/metadata/{HINT}"), version.to_string().into_bytes()).await
        {
            tracing::warn!("{directory} has got no new {HINT}: {}", error.message);
        }
    }
    Ok(attempt)
}
