//! Conditional puts on a store that ignores the condition, as older releases of MinIO and Google's S3 interface do. There two commits
//! of a lake table would both succeed, and one be lost. So writers take turns: each announces itself with a file, lists, and goes on if
//! it is alone.

use firesteel_sources::directory::CONTROL_DIRECTORY;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{
    Error, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutOptions, PutPayload, PutResult, Result,
};
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;
use uuid::Uuid;

/// Beside the file that is put.
const LOCKS: &str = ".firesteel-locks";
/// An announcement of this age is of a dead writer.
const LEASE: Duration = Duration::from_secs(60);
/// A writer gives up after this. The rest of the lease is for a request that is still under way.
const HOLD: Duration = Duration::from_secs(30);
const FIRST_PAUSE: Duration = Duration::from_millis(20);

/// Whether a store honours the conditions of puts.
#[derive(Debug)]
pub struct Conditions(OnceCell<bool>);

impl Conditions {
    pub fn trusted() -> Self {
        Self(OnceCell::new_with(Some(true)))
    }

    pub fn locked() -> Self {
        Self(OnceCell::new_with(Some(false)))
    }

    /// The first conditional put finds out.
    pub fn probed() -> Self {
        Self(OnceCell::new())
    }

    /// `beside` is a file that may be written.
    pub async fn are_honoured(&self, store: &dyn ObjectStore, beside: &Path) -> Result<bool> {
        self.0.get_or_try_init(|| probe(store, beside)).await.copied()
    }

    pub async fn put(
        &self,
        store: &dyn ObjectStore,
        path: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        // The commit protocol of directories has a lock of its own.
        let has_own_lock = || path.as_ref().contains(&format!("{CONTROL_DIRECTORY}/_writes/"));
        if options.mode == PutMode::Overwrite || has_own_lock() || self.are_honoured(store, path).await? {
            return store.put_opts(path, payload, options).await;
        }

        let (announcement, deadline) = lock(store, path).await?;
        let put = tokio::time::timeout_at(deadline, put_if(store, path, payload, options)).await;
        let put = put.unwrap_or_else(|_| Err(failed(format!("{path} was not written within {HOLD:?}"))));
        // After any other error the file may still arrive, so others have to wait for the lease.
        let is_answered = !matches!(put, Err(Error::Generic { .. }));
        if is_answered && let Err(error) = store.delete(&announcement).await {
            tracing::warn!("the lock of {path} stays for {LEASE:?}: {error}");
        }
        put
    }
}

fn failed(text: String) -> Error {
    Error::Generic { store: "lock", source: text.into() }
}

fn locks_beside(path: &Path) -> Path {
    path.parent().unwrap_or_default().join(LOCKS)
}

async fn probe(store: &dyn ObjectStore, beside: &Path) -> Result<bool> {
    let probe = locks_beside(beside).join(format!("probe-{}", Uuid::new_v4().simple()));
    let create = || store.put_opts(&probe, PutPayload::from_static(b"probe"), PutMode::Create.into());
    let second = match create().await {
        Ok(_) => create().await,
        first => first,
    };
    let _ = store.delete(&probe).await;

    match second {
        Ok(_) => Ok(false),
        Err(Error::AlreadyExists { .. }) => Ok(true),
        // A store that refuses the condition refuses the real put in the same words.
        Err(error) => Err(error),
    }
}

/// Returns the announcement, and until when it counts.
async fn lock(store: &dyn ObjectStore, path: &Path) -> Result<(Path, Instant)> {
    let name = path.filename().unwrap_or_default();
    let directory = locks_beside(path).join(format!("lock-{:08x}", crc32fast::hash(name.as_bytes())));
    for round in 0..u32::MAX {
        let id = Uuid::new_v4();
        let own = directory.clone().join(format!("by-{}", id.simple()));
        let deadline = Instant::now() + HOLD;
        store.put(&own, PutPayload::new()).await?;

        let listed: Result<Vec<ObjectMeta>> = store.list(Some(&directory)).try_collect().await;
        let listed = listed
            .as_deref()
            .map_err(|error| failed(format!("the lock of {path} cannot be listed: {error}")));
        // Clocks of machines differ, so ages are measured against the new announcement.
        let now =
            listed.iter().copied().flatten().find(|file| file.location == own).map(|file| file.last_modified);
        let is_dead = |file: &&ObjectMeta| now.is_some_and(|now| file.last_modified + LEASE < now);
        let dead = Vec::from_iter(
            listed.iter().copied().flatten().filter(is_dead).map(|file| Ok(file.location.clone())),
        );
        if now.is_some()
            && listed.as_ref().is_ok_and(|listed| listed.len() == dead.len() + 1)
            && Instant::now() < deadline
        {
            store.delete_stream(stream::iter(dead).boxed()).count().await;
            return Ok((own, deadline));
        }

        store.delete(&own).await?;
        if listed.map(|_| now)?.is_none() {
            return Err(failed(format!(
                "{path} cannot be written safely: the store ignores the conditions of puts, and does not list new files at once"
            )));
        }
        // Writers that have met shall not meet again.
        let share = f64::from(id.as_bytes()[0]) / 256.0;
        tokio::time::sleep(FIRST_PAUSE.mul_f64(share * f64::from(1_u32 << round.min(7)))).await;
    }
    Err(failed(format!("{path} stays locked")))
}

async fn put_if(
    store: &dyn ObjectStore,
    path: &Path,
    payload: PutPayload,
    options: PutOptions,
) -> Result<PutResult> {
    let found = match store.head(path).await {
        Err(Error::NotFound { .. }) => None,
        found => Some(found?),
    };
    match (&options.mode, found) {
        (PutMode::Create, Some(_)) => {
            Err(Error::AlreadyExists { path: path.to_string(), source: "it is there".into() })
        }
        (PutMode::Update(expected), found)
            if found.as_ref().is_none_or(|found| found.e_tag != expected.e_tag) =>
        {
            Err(Error::Precondition { path: path.to_string(), source: "it has changed".into() })
        }
        _ => store.put_opts(path, payload, PutOptions { mode: PutMode::Overwrite, ..options }).await,
    }
}
