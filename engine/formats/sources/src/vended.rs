//! Vended credentials: temporary keys that a catalog hands out for the files below one URL prefix.
//!
//! They are the process's, which serves one application. The driver sends them along with each task, and every process asks the
//! catalog itself for the next ones, so that a task may outlast them.

use crate::aws::AwsAccount;
use crate::catalog::Properties;
use firesteel_common::aws::AssumedRole;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The oldest are forgotten. Loading a table brings its keys anew.
const PREFIXES_MAX: usize = 256;
/// Of keys that do not say theirs. It is the shortest that AWS has.
const LIFETIME: Duration = Duration::from_secs(900);

static GRANTS: Mutex<Vec<Arc<Grant>>> = Mutex::new(Vec::new());
static VENDOR: OnceLock<Vendor> = OnceLock::new();

/// Asks a grant's catalog again.
pub type Vendor = for<'a> fn(&'a Grant, &'a dyn AwsAccount) -> BoxFuture<'a, Result<Properties, String>>;

/// How to ask for keys.
#[derive(Clone, Serialize, Deserialize)]
pub struct KeyRequest {
    pub protocol: Protocol,
    pub catalog: String,
    /// The catalog's settings, with its login.
    pub properties: Properties,
    pub path: String,
    pub body: serde_json::Value,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub enum Protocol {
    IcebergRest,
    Unity,
    /// The keys are in the catalog's own settings, and last as long as these.
    Settings,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Grant {
    /// A URL, without a slash at its end.
    pub prefix: String,
    /// Under the names of Iceberg's `FileIO`, such as `s3.access-key-id`.
    pub keys: Properties,
    pub request: KeyRequest,
    issued_at: SystemTime,
}

impl std::fmt::Debug for Grant {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Grant({})", self.prefix)
    }
}

impl Grant {
    /// `None` if the properties say nothing of a store.
    pub fn new(prefix: &str, mut keys: Properties, request: KeyRequest) -> Option<Self> {
        keys.retain(|name, _| {
            ["s3.", "adls.", "gcs.", "client.region", "client.assume-role.", "expires-at"]
                .iter()
                .any(|start| name.starts_with(start))
        });
        let prefix = prefix.trim_end_matches('/').to_owned();
        (!keys.is_empty()).then(|| Self { prefix, keys, request, issued_at: SystemTime::now() })
    }

    /// Without any, it only says how to reach the store, or how to write there.
    pub fn has_keys(&self) -> bool {
        self.keys.keys().any(|name| is_key(name))
    }

    pub fn assumed_role(&self) -> Option<AssumedRole> {
        crate::aws::role_of_catalog(&self.keys)
    }

    pub fn expires_at(&self) -> SystemTime {
        if matches!(self.request.protocol, Protocol::Settings) {
            return self.issued_at + Duration::from_secs(u32::MAX.into());
        }
        let times = self
            .keys
            .iter()
            .filter(|(name, _)| name.contains("expires-at"))
            .filter_map(|(_, millis)| millis.parse().ok());
        times.min().map_or(self.issued_at + LIFETIME, |millis| UNIX_EPOCH + Duration::from_millis(millis))
    }

    pub fn renew_at(&self) -> SystemTime {
        self.issued_at + self.expires_at().duration_since(self.issued_at).unwrap_or_default() / 2
    }

    pub async fn renewed(&self, account: &dyn AwsAccount) -> Result<Arc<Self>, String> {
        let vendor = VENDOR.get().ok_or("this program knows no catalogs")?;
        let new = Self::new(&self.prefix, vendor(self, account).await?, self.request.clone());
        Ok(new.filter(Self::has_keys).ok_or("the catalog has handed out none")?.install())
    }

    /// Returns the grant that counts for its prefix: the one that was issued last.
    pub fn install(self) -> Arc<Self> {
        let mut all = lock();
        let known = all.iter().position(|known| known.prefix == self.prefix).map(|index| all.remove(index));
        let newest =
            known.filter(|known| known.issued_at >= self.issued_at).unwrap_or_else(|| Arc::new(self));

        all.insert(0, Arc::clone(&newest));
        all.truncate(PREFIXES_MAX);
        newest
    }
}

pub fn is_key(name: &str) -> bool {
    ["s3.access-key-id", "s3.access-key", "gcs.oauth2.token"].contains(&name)
        || name.starts_with("adls.sas-token.")
}

/// What a catalog's own settings say of the store counts below this directory, which is one of its tables or its warehouse.
pub fn apply_settings(catalog: &str, properties: &Properties, directory: &str) {
    let request = KeyRequest {
        protocol: Protocol::Settings,
        catalog: catalog.to_owned(),
        properties: Properties::new(),
        path: String::new(),
        body: serde_json::Value::Null,
    };
    let grant = Grant::new(directory, properties.clone(), request).filter(|_| directory.contains("://"));
    let is_known =
        |new: &Grant| lock().iter().any(|known| known.prefix == new.prefix && known.keys == new.keys);
    if let Some(grant) = grant.filter(|grant| !is_known(grant)) {
        grant.install();
    }
}

fn lock() -> MutexGuard<'static, Vec<Arc<Grant>>> {
    GRANTS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// For a table that is dropped, or comes without keys now. A grant without keys stays, so that executors learn of it.
pub fn withdraw(is_meant: impl Fn(&Grant) -> bool) {
    for grant in lock().iter_mut().filter(|grant| is_meant(grant)) {
        *grant =
            Arc::new(Grant { keys: Properties::new(), issued_at: SystemTime::now(), ..Grant::clone(grant) });
    }
}

pub fn set_vendor(vendor: Vendor) {
    VENDOR.get_or_init(|| vendor);
}

pub fn grants() -> Vec<Arc<Grant>> {
    lock().clone()
}

/// The grant with the longest prefix of this file or directory. Schemes are not compared: a store has several.
pub fn grant_for(authority: &str, path: &str) -> Option<Arc<Grant>> {
    let matched_length = |grant: &Grant| {
        let (_, rest) = grant.prefix.split_once("://")?;
        let (own_authority, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let below = path.strip_prefix(prefix).filter(|_| own_authority == authority)?;
        (prefix.is_empty() || below.is_empty() || below.starts_with('/')).then_some(prefix.len())
    };

    let all = lock();
    let matches = all
        .iter()
        .filter(|grant| !grant.keys.is_empty())
        .filter_map(|grant| Some((matched_length(grant)?, grant)));
    matches.max_by_key(|(length, grant)| (*length, grant.issued_at)).map(|(_, grant)| Arc::clone(grant))
}
