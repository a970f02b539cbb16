//! Object stores by URL: `s3://`, `gs://`, `az://`, `hdfs://`, `http://` stores are made the first time they are met.

mod aws;
mod azure;
mod by_prefix;
pub mod changes;
mod conditional;
pub mod deferred;
pub mod doctor;
mod explain;
mod factory;
mod google;
mod hdfs;
pub mod keys;
mod open;
pub mod options;
mod patience;
mod remote;
mod resume;
mod s3;
pub mod shadow;
pub mod submitter;
pub mod upload;
mod vended_keys;
mod warehouse;
mod whole;

pub use factory::StoreFactory;
pub use hdfs::delegation_tokens;
pub use s3::host_in;
pub use warehouse::guard_files;

use crate::panics::lock;
use address::Kind;
use by_prefix::ByPrefix;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::object_store::ObjectStoreRegistry;
pub use firesteel_sources::address;
use firesteel_sources::aws::{AwsAccount, AwsClient, AwsIdentity};
use firesteel_sources::files::disk::LocalDisk;
use object_store::ObjectStore;
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use url::{Position, Url};

/// A registry that builds stores from the application's `firesteel.store.*` options.
#[derive(Debug)]
pub struct Stores {
    local: Arc<LocalDisk>,
    registered: Mutex<HashMap<String, Arc<dyn ObjectStore>>>,
    made: Mutex<Made>,
}

/// Since the options were last changed.
#[derive(Debug)]
struct Made {
    factory: Arc<StoreFactory>,
    stores: HashMap<String, Arc<dyn ObjectStore>>,
}

impl Stores {
    /// What has to be kept for a while goes below `scratch`.
    pub fn new(options: Vec<(String, String)>, scratch: PathBuf) -> Self {
        let made =
            Made { factory: StoreFactory::new(options, changes::current(), scratch), stores: HashMap::new() };
        Self { local: Arc::default(), registered: Mutex::default(), made: Mutex::new(made) }
    }

    fn made(&self) -> MutexGuard<'_, Made> {
        let mut made = lock(&self.made);
        let changes = changes::current();
        if changes.made_at != made.factory.changes.made_at {
            let factory =
                StoreFactory::new(made.factory.initial.clone(), changes, made.factory.scratch.clone());
            *made = Made { factory, stores: HashMap::new() };
        }
        made
    }
}

impl AwsAccount for Stores {
    fn aws_client(&self, identity: &AwsIdentity) -> Result<AwsClient> {
        self.made().factory.aws_client(identity)
    }
}

/// Scheme and authority: one store per bucket, container or host, and per who asks.
fn key(url: &Url) -> &str {
    &url[..Position::AfterPort]
}

impl ObjectStoreRegistry for Stores {
    fn register_store(&self, url: &Url, store: Arc<dyn ObjectStore>) -> Option<Arc<dyn ObjectStore>> {
        lock(&self.registered).insert(key(url).to_owned(), store)
    }

    fn get_store(&self, url: &Url) -> Result<Arc<dyn ObjectStore>> {
        let key = key(url);
        if let Some(store) = lock(&self.registered).get(key) {
            return Ok(Arc::clone(store));
        }
        if url.scheme() == "file" {
            return Ok(Arc::clone(&self.local) as _);
        }

        let mut made = self.made();
        if let Some(store) = made.stores.get(key) {
            return Ok(Arc::clone(store));
        }
        let root = Url::parse(key).map_err(|e| DataFusionError::External(Box::new(e)))?;
        let own = made.factory.make(&root, None).map(|store| match Kind::of(&root) {
            Some(Kind::S3 | Kind::Azure | Kind::Google) => {
                Arc::new(ByPrefix::new(root.clone(), store, Arc::clone(&made.factory)))
                    as Arc<dyn ObjectStore>
            }
            _ => store,
        });
        let store = warehouse::guarded(&root, own)?;
        made.stores.insert(key.to_owned(), Arc::clone(&store));
        Ok(store)
    }
}
