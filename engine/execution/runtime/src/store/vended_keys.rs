//! A catalog's [grant](firesteel_sources::vended) as the credentials of a store.

use super::StoreFactory;
use async_trait::async_trait;
use firesteel_common::hadoop::STORE_OPTION;
use firesteel_sources::catalog::Properties;
use firesteel_sources::vended::{self, Grant};
use object_store::aws::AwsCredential;
use object_store::azure::AzureCredential;
use object_store::gcp::GcpCredential;
use object_store::{CredentialProvider, Error, Result};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::Mutex;

/// Between two requests for keys, while the old ones still work.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct VendedKeys {
    pub grant: Arc<Grant>,
    pub factory: Arc<StoreFactory>,
}

impl VendedKeys {
    pub fn for_s3(&self) -> Option<Arc<Provider<AwsCredential>>> {
        self.provider(|keys, _| {
            Some(AwsCredential {
                key_id: keys.get("s3.access-key-id").or(keys.get("s3.access-key"))?.clone(),
                secret_key: keys.get("s3.secret-access-key").or(keys.get("s3.secret-key"))?.clone(),
                token: keys.get("s3.session-token").filter(|token| !token.is_empty()).cloned(),
            })
        })
    }

    pub fn for_azure(&self) -> Option<Arc<Provider<AzureCredential>>> {
        self.provider(|keys, prefix| {
            let is_its = |name: &str| {
                name.strip_prefix("adls.sas-token.").is_some_and(|host| prefix.contains(&format!("@{host}")))
            };
            let (_, token) = keys.iter().find(|(name, _)| is_its(name))?;
            // A signature may have a bare plus sign, which a form would take for a space.
            let query = token.trim_start_matches('?').replace('+', "%2B");
            Some(AzureCredential::SASToken(
                url::form_urlencoded::parse(query.as_bytes()).into_owned().collect(),
            ))
        })
    }

    pub fn for_google(&self) -> Option<Arc<Provider<GcpCredential>>> {
        self.provider(|keys, _| Some(GcpCredential { bearer: keys.get("gcs.oauth2.token")?.clone() }))
    }

    /// `None` if the catalog only says how to reach the store, and the application's own login counts.
    fn provider<C>(&self, credential: fn(&Properties, &str) -> Option<C>) -> Option<Arc<Provider<C>>> {
        let state = Mutex::new(State { grant: Arc::clone(&self.grant), failed_at: None });
        self.grant
            .has_keys()
            .then(|| Arc::new(Provider { factory: Arc::clone(&self.factory), credential, state }))
    }
}

/// What a catalog says of a bucket beside the keys, as options of stores. These win over the application's own.
pub fn options(grant: &Grant, bucket: &str) -> Vec<(String, String)> {
    let said = |name: &str| grant.keys.get(name).map(String::as_str);
    let algorithm = said("s3.sse.type").map(str::to_lowercase).filter(|kind| kind != "none").map(|kind| {
        match kind.as_str() {
            "s3" => "AES256",
            "kms" => "SSE-KMS",
            "dsse-kms" => "DSSE-KMS",
            "custom" => "SSE-C",
            _ => "unknown",
        }
    });
    let role = grant.assumed_role();
    let of_s3 = [
        ("endpoint", said("s3.endpoint").map(|endpoint| endpoint.trim_end_matches('/'))),
        ("endpoint.region", said("client.region").or(said("s3.region"))),
        ("encryption.algorithm", algorithm),
        ("encryption.key", algorithm.map(|_| said("s3.sse.key").unwrap_or_default())),
        ("acl.default", said("s3.acl")),
        ("create.storage.class", said("s3.write.storage-class")),
        (
            "aws.credentials.provider",
            role.as_ref().map(|_| "org.apache.hadoop.fs.s3a.auth.AssumedRoleCredentialProvider"),
        ),
        ("assumed.role.arn", role.as_ref().map(|role| role.arn.as_str())),
        ("assumed.role.external.id", role.as_ref().and_then(|role| role.external_id.as_deref())),
        ("assumed.role.session.name", role.as_ref().and_then(|role| role.session_name.as_deref())),
        ("assumed.role.session.duration", role.as_ref().and_then(|role| role.duration.as_deref())),
        ("assumed.role.sts.endpoint.region", role.as_ref().and_then(|role| role.sts_region.as_deref())),
    ];
    let of_s3 = of_s3.map(|(name, value)| (format!("{STORE_OPTION}fs.s3a.bucket.{bucket}.{name}"), value));

    let of_google = said("gcs.encryption-key").or(said("gcs.decryption-key")).or(said("gcs.kms-key-name"));
    let others = [
        // The table of Hadoop's settings refuses it.
        (format!("{STORE_OPTION}fs.gs.encryption.key"), of_google),
        ("skip_signature".to_owned(), grant.has_keys().then_some("false")),
    ];
    of_s3.into_iter().chain(others).filter_map(|(name, value)| Some((name, value?.to_owned()))).collect()
}

#[derive(Debug)]
struct State {
    grant: Arc<Grant>,
    failed_at: Option<Instant>,
}

#[derive(Debug)]
pub struct Provider<C> {
    factory: Arc<StoreFactory>,
    /// From a grant's keys and prefix.
    credential: fn(&Properties, &str) -> Option<C>,
    state: Mutex<State>,
}

fn failed(grant: &Grant, why: &str) -> Error {
    let text = format!("the catalog {} gives no keys for {}: {why}", grant.request.catalog, grant.prefix);
    Error::Generic { store: "catalog", source: text.into() }
}

impl<C> Provider<C> {
    async fn current(&self) -> Result<Arc<Grant>> {
        let mut state = self.state.lock().await;
        if let Some(newest) =
            vended::grants().into_iter().find(|grant| grant.prefix == state.grant.prefix && grant.has_keys())
        {
            state.grant = newest;
        }

        let old = Arc::clone(&state.grant);
        let is_valid = || SystemTime::now() < old.expires_at();
        let has_just_failed = state.failed_at.is_some_and(|at| at.elapsed() < RETRY_PAUSE);
        if SystemTime::now() < old.renew_at() || has_just_failed && is_valid() {
            return Ok(old);
        }

        match old.renewed(self.factory.as_ref()).await {
            Ok(new) => Ok(new),
            Err(why) if is_valid() => {
                tracing::warn!("the old keys stay in use: {}", failed(&old, &why));
                state.failed_at = Some(Instant::now());
                Ok(old)
            }
            Err(why) => Err(failed(&old, &why)),
        }
    }
}

#[async_trait]
impl<C: Debug + Send + Sync> CredentialProvider for Provider<C> {
    type Credential = C;

    async fn get_credential(&self) -> Result<Arc<C>> {
        let grant = self.current().await?;
        // The signers panic at what no header can hold.
        let are_printable = grant.keys.values().all(|key| http::HeaderValue::from_str(key).is_ok());
        let credential = (self.credential)(&grant.keys, &grant.prefix).filter(|_| are_printable);
        credential.map(Arc::new).ok_or_else(|| failed(&grant, "those that it has sent do not fit this store"))
    }
}
