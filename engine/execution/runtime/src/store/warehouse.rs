//! The store of a guarded warehouse, with the keys that a worker gives to a trusted engine.

use super::address::Kind;
use super::{StoreFactory, key};
use crate::settings::Settings;
use datafusion::error::{DataFusionError, Result};
use firesteel_common::grants::ApplicationUser;
use firesteel_common::warehouse::KEYS_FILE;
use firesteel_sources::warehouse::{GuardedStore, file_access};
use object_store::ObjectStore;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use url::Url;

/// From now on each file that this process opens passes the guard.
pub fn guard_files(user: &ApplicationUser) -> Result<()> {
    let private =
        firesteel_os::confinement::private_directory().filter(|private| private.join(KEYS_FILE).exists());
    let store =
        private.zip(user.guarded_warehouse.as_deref()).map(|(private, location)| open(private, location));
    let store = store.transpose().map_err(|error| {
        DataFusionError::Configuration(format!(
            "the worker's --warehouse-keys do not open the warehouse: {error}"
        ))
    })?;
    file_access::install(user, store);
    Ok(())
}

/// No setting of the user's counts for it, so none leads its requests to another server.
fn open(private: &Path, location: &str) -> Result<Arc<dyn ObjectStore>, Box<dyn Error>> {
    let file = private.join(KEYS_FILE);
    let conf = serde_json::from_slice(&std::fs::read(&file)?)?;
    std::fs::remove_file(file)?;

    let factory =
        StoreFactory::new(Settings::parse(&conf)?.store_options, Arc::default(), private.to_owned());
    Ok(factory.make(&Url::parse(key(&Url::parse(location)?))?, None)?)
}

/// `own` has the user's keys for the bucket `root`.
pub(super) fn guarded(root: &Url, own: Result<Arc<dyn ObjectStore>>) -> Result<Arc<dyn ObjectStore>> {
    let Some((location, inside)) = file_access::own_store() else { return own };
    let is_same =
        |warehouse: &Url| warehouse.authority() == root.authority() && Kind::of(warehouse) == Kind::of(root);
    let Some(warehouse) = Url::parse(location).ok().filter(is_same) else { return own };

    let outside = own.map_err(|error| error.strip_backtrace());
    Ok(Arc::new(GuardedStore { bucket: key(&warehouse).to_owned(), inside: Arc::clone(inside), outside }))
}
