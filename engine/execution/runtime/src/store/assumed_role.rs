//! Temporary keys of an IAM role, from STS. Each process asks for its own, and renews them.

use async_trait::async_trait;
use firesteel_sources::aws::AwsClient;
use object_store::aws::AwsCredential;
use object_store::{CredentialProvider, Error, Result};
use serde::Deserialize;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::Mutex;

const RETRIES_MAX: u32 = 4;
const FIRST_PAUSE: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub struct AssumedRole {
    sts: AwsClient,
    endpoint: String,
    form: String,
    duration: Duration,
    current: Mutex<Option<RoleSession>>,
}

#[derive(Debug)]
struct RoleSession {
    keys: Arc<AwsCredential>,
    renew_at: Instant,
    expires_at: Instant,
}

/// The parts of an `AssumeRoleResponse` or an `ErrorResponse`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Response {
    assume_role_result: Option<AssumeRoleResult>,
    error: Refusal,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Refusal {
    code: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AssumeRoleResult {
    credentials: Credentials,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Credentials {
    access_key_id: String,
    secret_access_key: String,
    session_token: String,
    expiration: String,
}

fn setting<'a>(options: &'a [(String, String)], name: &str) -> Option<&'a str> {
    let found = options.iter().find(|(key, _)| key.strip_prefix("fs.s3a.assumed.role.") == Some(name));
    found.map(|(_, value)| value.as_str())
}

fn failed(why: impl std::fmt::Display) -> Error {
    Error::Generic {
        store: "STS",
        source: format!("cannot assume the role of fs.s3a.assumed.role.arn: {why}").into(),
    }
}

impl AssumedRole {
    pub fn is_named(options: &[(String, String)]) -> bool {
        setting(options, "arn").is_some()
    }

    pub fn new(mut sts: AwsClient, options: &[(String, String)]) -> Result<Self> {
        let setting = |name| setting(options, name);
        sts.region = setting("sts.endpoint.region").map_or(sts.region, str::to_owned);

        let duration = setting("session.duration").unwrap_or("30m");
        let duration =
            duration.parse().map(Duration::from_secs).or_else(|_| humantime::parse_duration(duration));
        let duration = duration.map_err(|_| failed("session.duration has to be like 30m"))?;

        let seconds = duration.as_secs().to_string();
        let fields = [
            ("Action", Some("AssumeRole")),
            ("Version", Some("2011-06-15")),
            ("RoleArn", setting("arn")),
            ("RoleSessionName", setting("session.name").or(Some("firesteel"))),
            ("DurationSeconds", Some(&seconds)),
            ("ExternalId", setting("external.id")),
            ("Policy", setting("policy")),
        ];
        let fields = fields.into_iter().filter_map(|(name, value)| Some((name, value?)));

        Ok(Self {
            endpoint: setting("sts.endpoint").map_or_else(|| sts.endpoint("sts"), str::to_owned),
            form: url::form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish(),
            sts,
            duration,
            current: Mutex::default(),
        })
    }

    async fn request(&self) -> Result<Credentials> {
        let headers = [("content-type", "application/x-www-form-urlencoded")];
        let mut retries = 0;
        loop {
            let (why, may_pass) =
                match self.sts.post("sts", &self.endpoint, &headers, self.form.clone()).await {
                    Err(error) => (error.to_string(), true),
                    Ok((status, body)) => {
                        let response: Response = quick_xml::de::from_reader(&body[..]).unwrap_or_default();
                        if let Some(result) = response.assume_role_result {
                            return Ok(result.credentials);
                        }

                        // The message may quote the request, with its token.
                        let code = response.error.code;
                        (format!("{status} {code}"), status.is_server_error() || code == "Throttling")
                    }
                };
            if !may_pass || retries == RETRIES_MAX {
                return Err(failed(format!("{}: {why}", self.endpoint)));
            }

            tokio::time::sleep(FIRST_PAUSE * (1 << retries)).await;
            retries += 1;
        }
    }

    async fn begin_session(&self) -> Result<RoleSession> {
        let given = self.request().await?;
        let expiration = humantime::parse_rfc3339_weak(&given.expiration).map_err(failed)?;
        let lifetime = expiration.duration_since(SystemTime::now()).unwrap_or_default().min(self.duration);

        let keys = AwsCredential {
            key_id: given.access_key_id,
            secret_key: given.secret_access_key,
            token: Some(given.session_token),
        };
        Ok(RoleSession {
            keys: Arc::new(keys),
            renew_at: Instant::now() + lifetime / 2,
            expires_at: Instant::now() + lifetime,
        })
    }
}

#[async_trait]
impl CredentialProvider for AssumedRole {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> Result<Arc<AwsCredential>> {
        let mut current = self.current.lock().await;
        if let Some(session) = current.as_ref().filter(|session| Instant::now() < session.renew_at) {
            return Ok(Arc::clone(&session.keys));
        }

        match (self.begin_session().await, current.as_mut()) {
            (Ok(new), _) => Ok(Arc::clone(&current.insert(new).keys)),
            (Err(error), Some(old)) if Instant::now() < old.expires_at => {
                tracing::warn!("the old keys stay in use: {error}");
                old.renew_at = Instant::now() + old.expires_at.duration_since(Instant::now()) / 4;
                Ok(Arc::clone(&old.keys))
            }
            (Err(error), _) => Err(error),
        }
    }
}
