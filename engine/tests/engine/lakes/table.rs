//! A table in a store of its own.

use super::formats::{PendingCommit, TestFormat};
use super::model::{Change, TableState, TableWrite, unique_name};
use super::store::{FaultyStore, Steps};
use crate::commit::faults::{Fault, Faulty};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_delta::DeltaLog;
use firesteel_lake::{DataFile, Definition, FileIO, LakeFormat, LakeTable, Result, Transaction, commit_all};
use futures::future::LocalBoxFuture;
use futures::{FutureExt, TryStreamExt};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use serde_json::Value as Json;
use std::sync::Arc;

#[derive(Clone)]
pub struct TestTable {
    pub format: TestFormat,
    memory: Arc<InMemory>,
    /// What the format uses: `memory`, perhaps behind faults.
    store: Arc<dyn ObjectStore>,
    /// The name of the store in Iceberg's absolute paths.
    first_url: ObjectStoreUrl,
    url: ObjectStoreUrl,
}

/// Work that waits before a request. To drop it is to kill its process.
pub struct StalledWork<'a, T> {
    faulty: Arc<Faulty<dyn ObjectStore>>,
    work: LocalBoxFuture<'a, T>,
}

impl<T> StalledWork<'_, T> {
    pub async fn resume(self) -> T {
        self.faulty.resume();
        self.work.await
    }
}

fn unique_url() -> ObjectStoreUrl {
    ObjectStoreUrl::parse(format!("memory://{}", unique_name())).unwrap()
}

fn object(path: &str) -> Path {
    Path::parse(format!("t/{path}")).unwrap()
}

impl TestTable {
    pub fn absent(format: TestFormat) -> Self {
        let memory = Arc::new(InMemory::new());
        let url = unique_url();
        Self { format, store: memory.clone(), memory, first_url: url.clone(), url }
    }

    /// Created, and then appended to until it has so many commits.
    pub async fn with_commits(format: TestFormat, commits: usize) -> (Self, TableState) {
        let table = Self::absent(format);
        let mut state = TableState::empty();
        for index in 0..commits {
            table.apply(&mut state, if index == 0 { Change::Create } else { Change::Append(1) }).await;
        }
        (table, state)
    }

    pub fn fork(&self) -> Self {
        let memory = Arc::new(self.memory.fork());
        Self { store: memory.clone(), memory, ..self.clone() }
    }

    /// The same table under another address, of which the process has cached nothing. Only Iceberg's
    /// manifests keep their addresses.
    pub fn uncached(&self) -> Self {
        Self { url: unique_url(), ..self.clone() }
    }

    pub fn with_fault(&self, fault: Fault, steps: Steps, at: usize) -> (Self, Arc<Faulty<dyn ObjectStore>>) {
        let store = FaultyStore::new(Arc::clone(&self.store), fault, steps, at);
        let faulty = Arc::clone(&store.faulty);
        (Self { store: Arc::new(store), ..self.clone() }, faulty)
    }

    /// Runs the work up to this request. `None` if it has succeeded with fewer.
    pub async fn stall<'a, T>(
        &self,
        at: usize,
        work: impl AsyncFnOnce(Self) -> Result<T> + 'a,
    ) -> Option<StalledWork<'a, Result<T>>> {
        let (table, faulty) = self.with_fault(Fault::Stall, Steps::AllRequests, at);
        let mut work = async move { work(table).await }.boxed_local();

        tokio::select! {
            () = faulty.stalled() => {}
            outcome = &mut work => {
                outcome.unwrap();
                assert!(at > 0, "no request has reached the store");
                return None;
            }
        }
        Some(StalledWork { faulty, work })
    }

    pub fn location(&self) -> String {
        format!("{}t", self.url)
    }

    pub fn io(&self) -> FileIO {
        let runtime = RuntimeEnv::default();
        for url in [&self.first_url, &self.url] {
            runtime.register_object_store(url.as_ref(), Arc::clone(&self.store));
        }
        FileIO(Arc::new(runtime))
    }

    pub fn delta_log(&self) -> DeltaLog {
        DeltaLog { store: Arc::clone(&self.store), url: self.url.clone(), root: "t".into() }
    }

    pub async fn open(&self, format: &dyn LakeFormat) -> Result<Option<Arc<dyn LakeTable>>> {
        format.open(&self.io(), &self.location(), "t").await
    }

    /// Creates a table with other columns than the model's, and opens it.
    pub async fn create(
        &self,
        format: &dyn LakeFormat,
        definition: Definition,
        files: Vec<DataFile>,
    ) -> Arc<dyn LakeTable> {
        let staged = format.stage(&self.io(), &self.location(), "t", definition).unwrap();
        let mut transaction = Transaction::begin(staged, "WRITE");
        transaction.add(files);
        commit_all(&[transaction]).await.unwrap();

        self.open(format).await.unwrap().unwrap()
    }

    /// Reads the table and writes the data files.
    pub async fn begin(&self, write: &TableWrite) -> Result<PendingCommit> {
        let pending = self.format.begin(self, write).await?;
        for file in &write.files {
            self.put(&file.path, "rows").await;
        }
        Ok(pending)
    }

    pub async fn write(&self, write: &TableWrite) -> Result<()> {
        self.begin(write).await?.await
    }

    /// Changes the table and its model.
    pub async fn apply(&self, state: &mut TableState, change: Change) {
        let write = TableWrite::new(change);
        self.write(&write).await.unwrap();
        *state = state.after(&write);
    }

    /// What a new reader sees. All its data files have to exist.
    pub async fn read(&self) -> Option<TableState> {
        let state = self.format.read(&self.uncached(), None).await.unwrap()?;
        for file in &state.files {
            assert!(self.has(&file.path).await, "the live file {} was deleted", file.path);
        }
        Some(state)
    }

    pub async fn versions(&self) -> usize {
        self.format.history(self).await.len()
    }

    pub async fn has(&self, path: &str) -> bool {
        self.memory.head(&object(path)).await.is_ok()
    }

    pub async fn get(&self, path: &str) -> Vec<u8> {
        self.memory.get(&object(path)).await.unwrap().bytes().await.unwrap().into()
    }

    pub async fn put(&self, path: &str, content: impl Into<Vec<u8>>) {
        self.memory.put(&object(path), content.into().into()).await.unwrap();
    }

    pub async fn delete(&self, path: &str) {
        self.memory.delete(&object(path)).await.unwrap();
    }

    pub async fn json(&self, path: &str) -> Json {
        serde_json::from_slice(&self.get(path).await).unwrap()
    }

    pub async fn edit_json(&self, path: &str, edit: impl FnOnce(&mut Json)) {
        let mut json = self.json(path).await;
        edit(&mut json);
        self.put(path, json.to_string()).await;
    }

    /// Sorted, and relative to the table.
    pub async fn paths(&self) -> Vec<String> {
        let paths = self.memory.list(None).map_ok(|file| file.location.as_ref()["t/".len()..].to_owned());
        paths.try_collect().await.unwrap()
    }
}
