//! Opens stores and logins with an application's options, as they are between two changes.

use super::address::{self, Kind};
use super::aws::{Login, Machine};
use super::changes::Changes;
use super::open::{Opened, Opening, client_options};
use super::options::{Patience, check_endpoints};
use super::patience::{Connector, OnSuccess};
use super::remote::Remote;
use super::shadow::{OwnStore, divert};
use super::vended_keys::{self, VendedKeys};
use super::whole::WholeFiles;
use crate::panics::lock;
use datafusion::error::{DataFusionError, Result};
use firesteel_common::aws::LoginChain;
use firesteel_common::hadoop::{StoreAddress, StoreSettings};
use firesteel_sources::aws::{AwsAccount, AwsClient, AwsIdentity};
use firesteel_sources::vended::Grant;
use object_store::ObjectStore;
use object_store::client::{HttpClient, HttpConnector};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};
use url::Url;

pub struct StoreFactory {
    /// As the application began with them.
    pub(super) initial: Vec<(String, String)>,
    pub(super) changes: Arc<Changes>,
    pub(super) scratch: PathBuf,
    logins: Mutex<Vec<Arc<Login>>>,
    services: OnceLock<HttpClient>,
}

/// Its options are secrets.
impl std::fmt::Debug for StoreFactory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("StoreFactory")
    }
}

fn address_of(root: &Url) -> Result<(Kind, StoreAddress<'_>)> {
    let kind = Kind::of(root).ok_or_else(|| {
        DataFusionError::Configuration(format!(
            "no store is known for {}\nhint: addresses begin with s3://, gs://, abfss://, az://, oss://, hdfs://NAMENODE, https://, http:// or /",
            address::shown(root, "")
        ))
    })?;
    let scope = match kind {
        Kind::S3 => "s3",
        Kind::Azure => "azure",
        Kind::Google => "gcs",
        Kind::Oss => "oss",
        Kind::Hdfs => "hdfs",
        Kind::Http => "other",
    };
    Ok((kind, StoreAddress { scope, user: root.username(), host: root.host_str().unwrap_or_default() }))
}

impl StoreFactory {
    pub(super) fn new(initial: Vec<(String, String)>, changes: Arc<Changes>, scratch: PathBuf) -> Arc<Self> {
        Arc::new(Self { initial, changes, scratch, logins: Mutex::default(), services: OnceLock::new() })
    }

    /// Those of one bucket of S3. With an empty name, those of all.
    pub(super) fn s3_settings(&self, bucket: &str) -> Result<StoreSettings> {
        let address = StoreAddress { scope: "s3", user: "", host: bucket };
        address.settings(&self.changes.applied_to(&self.initial)).map_err(DataFusionError::Configuration)
    }

    fn settings(&self, root: &Url, grant: Option<&Grant>) -> Result<StoreSettings> {
        let (_, store) = address_of(root)?;
        let settings = |mut options: Vec<(String, String)>| {
            options.extend(grant.into_iter().flat_map(|grant| vended_keys::options(grant, store.host)));
            store.settings(&options).map_err(DataFusionError::Configuration)
        };

        let latest = settings(self.changes.applied_to(&self.initial))?;
        match self.changes.when_reached(root.as_str(), &self.initial).map(settings).transpose()? {
            Some(earlier) if !store.is_same_server(&earlier, &latest) => {
                Err(DataFusionError::Configuration(format!(
                    "this application has used {} on another server than its settings name now\nhint: set the endpoint back, and give \
                 another bucket its own as fs.s3a.bucket.NAME.endpoint; or start a new application",
                    address::shown(root, "")
                )))
            }
            _ => Ok(latest),
        }
    }

    pub(super) fn open(
        self: &Arc<Self>,
        root: &Url,
        grant: Option<Arc<Grant>>,
    ) -> Result<(Opened, StoreSettings)> {
        let (kind, _) = address_of(root)?;
        let settings = self.settings(root, grant.as_deref())?;
        check_endpoints(&settings.options)?;

        let (changes, name) = (Arc::clone(&self.changes), root.to_string());
        let opening = Opening {
            root,
            settings: &settings,
            patience: &Patience::parse(&self.changes.applied_to(&self.initial))?,
            factory: self,
            on_success: grant.is_none().then(|| OnSuccess(Arc::new(move || changes.note_reached(&name)))),
            vended: grant.map(|grant| VendedKeys { grant, factory: Arc::clone(self) }),
        };
        let opened = opening.open(kind).map_err(|error| {
            DataFusionError::Configuration(format!(
                "cannot reach {}: {error}\nhint: give the store's options as --conf firesteel.store.NAME=VALUE, such as aws_region, \
                 aws_endpoint, google_service_account, azure_storage_account_name",
                address::shown(root, "")
            ))
        })?;
        Ok((opened, settings))
    }

    pub(super) fn make(
        self: &Arc<Self>,
        root: &Url,
        grant: Option<Arc<Grant>>,
    ) -> Result<Arc<dyn ObjectStore>> {
        let store = self.make_real(root, grant)?;
        let Some(shadow) = firesteel_shadow::Shadow::current() else { return Ok(store) };

        let open_own = |url: &str| -> Result<OwnStore> {
            let url = Url::parse(url).map_err(|error| DataFusionError::External(Box::new(error)))?;
            let root =
                Url::parse(super::key(&url)).map_err(|error| DataFusionError::External(Box::new(error)))?;
            Ok(OwnStore { store: self.make_real(&root, None)?, url })
        };
        let own = shadow.store.as_deref().map(open_own).transpose()?;
        Ok(divert(shadow, root, store, own)?)
    }

    fn make_real(self: &Arc<Self>, root: &Url, grant: Option<Arc<Grant>>) -> Result<Arc<dyn ObjectStore>> {
        let (opened, _) = self.open(root, grant)?;
        let whole = (Kind::of(root) == Some(Kind::Http)).then(|| WholeFiles::new(self.scratch.clone()));
        Ok(Arc::new(Remote::new(opened, whole, root.to_string())))
    }

    /// All stores with the same chain share its keys.
    pub(super) fn login(
        &self,
        chain: LoginChain,
        settings: &StoreSettings,
    ) -> object_store::Result<Arc<Login>> {
        let region = settings.general_region().or(settings.s3_region());
        let mut logins = lock(&self.logins);
        if let Some(login) = logins.iter().find(|login| login.is_for(&chain, region)) {
            return Ok(Arc::clone(login));
        }

        let machine = Machine::new(settings, client_options(&settings.options, "aws_")?);
        let login = Login::new(chain, Arc::new(machine), region.map(str::to_owned));
        logins.push(Arc::clone(&login));
        Ok(login)
    }
}

impl AwsAccount for StoreFactory {
    fn aws_client(&self, identity: &AwsIdentity) -> Result<AwsClient> {
        let settings = self.s3_settings("")?;
        let chain = match &identity.profile {
            Some(name) => LoginChain::of_profile(name),
            None => settings.service_login().map_err(DataFusionError::Configuration)?,
        };
        let login = self.login(LoginChain { role: identity.role.clone(), ..chain }, &settings)?;

        let http = match self.services.get() {
            Some(http) => http.clone(),
            None => {
                let silence = Patience::parse(&settings.options)?.silence;
                let options = client_options(&settings.options, "aws_")?.with_allow_http(true);
                let http = Connector { silence, query: None, on_success: None }.connect(&options)?;
                self.services.get_or_init(|| http).clone()
            }
        };
        Ok(AwsClient { http, login, region: None })
    }
}
