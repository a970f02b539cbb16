//! Google Cloud Storage.

use super::keys::AnyKeys;
use super::open::{Opened, Opening, configured};
use super::patience::{Connector, Layered};
use async_trait::async_trait;
use firesteel_common::hadoop::GoogleLogin;
use http::{HeaderMap, HeaderValue};
use object_store::client::{HttpClient, HttpConnector, HttpRequestBody};
use object_store::gcp::{GcpCredential, GcpCredentialProvider, GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::{ClientOptions, CredentialProvider, Error, Result, RetryConfig};
use serde_json::json;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Mutex, OnceCell};

const METADATA_HOST: &str = "metadata.google.internal";
/// The service hands out a new token when the old one has five minutes left.
const RENEWED_BEFORE: Duration = Duration::from_secs(240);

fn invalid(why: impl ToString) -> Error {
    Error::Generic { store: "GCS", source: why.to_string().into() }
}

pub fn open(opening: &Opening<'_>) -> Result<Opened> {
    let Opening { root, settings, .. } = *opening;
    let connector =
        Layered::above(opening.connector(), |client| HttpClient::new(AnyKeys::new(client, false)));
    let mut client = opening.client_options("google_")?;
    if let Some(project) = settings.google_payer(root.host_str().unwrap_or_default()).map_err(invalid)? {
        let mut headers = HeaderMap::new();
        headers.insert("x-goog-user-project", HeaderValue::try_from(project).map_err(invalid)?);
        client = client.with_default_headers(headers);
    }

    let login = settings.google_login().map_err(invalid)?;
    let is_of_login = |name: &str| match login {
        GoogleLogin::InOptions | GoogleLogin::Default { .. } => false,
        _ => name.contains("service_account") || name.contains("application_credentials"),
    };
    let options = settings.options.iter().filter(|(name, _)| !is_of_login(name));
    let builder = configured!(GoogleCloudStorageBuilder::new(), GoogleConfigKey, opening, options)
        .with_client_options(client)
        .with_http_connector(connector)
        .with_url(root.as_str());

    // The library reads a user's credentials only from a file.
    let with_credentials = |json: &str| {
        if serde_json::from_str::<serde_json::Value>(json).is_ok_and(|file| file["type"] == "service_account")
        {
            return Ok(builder.clone().with_service_account_key(json));
        }
        let file = firesteel_os::secret_file(json.as_bytes(), &opening.factory.scratch).map_err(invalid)?;
        Ok::<_, Error>(builder.clone().with_application_credentials(file.to_string_lossy()))
    };
    let builder = match (opening.vended.as_ref().and_then(|keys| keys.for_google()), &login) {
        (Some(keys), _) => builder.clone().with_credentials(keys),
        (None, GoogleLogin::InOptions | GoogleLogin::Default { lent: None }) => builder.clone(),
        (None, GoogleLogin::Machine) => {
            builder.clone().with_credentials(Arc::new(MachineAccount::new(opening)?))
        }
        (None, GoogleLogin::Anonymous) => builder.clone().with_skip_signature(true),
        (None, GoogleLogin::Credentials(json)) => with_credentials(json)?,
        (None, GoogleLogin::ServiceAccount { email, key_id, private_key }) => {
            let private_key = private_key.replace("\\n", "\n");
            let file = json!({
                "type": "service_account", "client_email": email, "private_key_id": key_id, "private_key": private_key
            });
            with_credentials(&file.to_string())?
        }
        (None, GoogleLogin::User { client_id, client_secret, refresh_token }) => {
            let file = json!({
                "type": "authorized_user", "client_id": client_id, "client_secret": client_secret, "refresh_token": refresh_token
            });
            with_credentials(&file.to_string())?
        }
        (None, GoogleLogin::Default { lent: Some(json) }) => {
            let once = RetryConfig { max_retries: 0, ..RetryConfig::default() };
            let login = OwnOrLent {
                trial: Arc::clone(builder.clone().with_retry(once).build()?.credentials()),
                own: Arc::clone(builder.clone().build()?.credentials()),
                lent: Arc::clone(with_credentials(json)?.build()?.credentials()),
                has_own: OnceCell::new(),
            };
            builder.clone().with_credentials(Arc::new(login))
        }
    };
    Ok(Opened::plain(Arc::new(builder.build()?)))
}

/// The machine's own login, or the submitter's where it has none.
#[derive(Debug)]
struct OwnOrLent {
    /// As `own`, but it does not wait for a metadata service that is not there.
    trial: GcpCredentialProvider,
    own: GcpCredentialProvider,
    lent: GcpCredentialProvider,
    has_own: OnceCell<bool>,
}

#[async_trait]
impl CredentialProvider for OwnOrLent {
    type Credential = GcpCredential;

    async fn get_credential(&self) -> Result<Arc<GcpCredential>> {
        let has_own = self.has_own.get_or_init(async || self.trial.get_credential().await.is_ok()).await;
        if *has_own { &self.own } else { &self.lent }.get_credential().await
    }
}

/// The account of the machine alone. The library asks for it only where the home directory has no login of `gcloud`.
#[derive(Debug)]
struct MachineAccount {
    client: HttpClient,
    /// With the time until which it is used.
    token: Mutex<Option<(Arc<GcpCredential>, Instant)>>,
}

#[derive(serde::Deserialize)]
struct MachineToken {
    access_token: String,
    expires_in: u32,
}

impl MachineAccount {
    fn new(opening: &Opening<'_>) -> Result<Self> {
        let connector = Connector { on_success: None, ..opening.connector() };
        let client = connector.connect(&ClientOptions::new().with_allow_http(true))?;
        Ok(Self { client, token: Mutex::default() })
    }

    async fn ask(&self) -> Result<MachineToken> {
        let host = std::env::var("GCE_METADATA_HOST").unwrap_or_else(|_| METADATA_HOST.to_owned());
        let url = format!("http://{host}/computeMetadata/v1/instance/service-accounts/default/token");
        let request =
            http::Request::get(url).header("Metadata-Flavor", "Google").body(HttpRequestBody::empty());
        let failed = |why: String| {
            invalid(format!("the metadata service at {host} gives no token for COMPUTE_ENGINE: {why}"))
        };

        let answer = self
            .client
            .execute(request.map_err(invalid)?)
            .await
            .map_err(|error| failed(error.to_string()))?;
        if !answer.status().is_success() {
            return Err(failed(answer.status().to_string()));
        }
        let body = answer.into_body().bytes().await.map_err(|error| failed(error.to_string()))?;
        serde_json::from_slice(&body).map_err(|_| failed("its answer cannot be read".to_owned()))
    }
}

#[async_trait]
impl CredentialProvider for MachineAccount {
    type Credential = GcpCredential;

    async fn get_credential(&self) -> Result<Arc<GcpCredential>> {
        let mut token = self.token.lock().await;
        if let Some((credential, _)) = token.as_ref().filter(|(_, until)| Instant::now() < *until) {
            return Ok(Arc::clone(credential));
        }

        let MachineToken { access_token, expires_in } = self.ask().await?;
        let credential = Arc::new(GcpCredential { bearer: access_token });
        let lifetime = Duration::from_secs(expires_in.into()).saturating_sub(RENEWED_BEFORE);
        *token = Some((Arc::clone(&credential), Instant::now() + lifetime));
        Ok(credential)
    }
}
