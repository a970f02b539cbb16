//! The keys with which requests to AWS are signed. `aws-config` finds them; `firesteel_common::aws` says where it shall look.

pub mod lending;
mod sources;
mod transport;

pub use sources::Machine;

use async_trait::async_trait;
use firesteel_common::aws::{LoginChain, Source};
use firesteel_sources::aws::AwsLogin;
use lending::LentKeys;
use object_store::aws::AwsCredential;
use object_store::{CredentialProvider, Error, Result};
use sources::{Found, Missing};
use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime};
use tokio::sync::{Mutex, OnceCell};

/// Keys that do not say when they end are read again after this: somebody may have put new ones into their file.
const REREAD: Duration = Duration::from_secs(300);

/// The keys of one chain, which are renewed at half their lifetime.
#[derive(Debug)]
pub struct Login {
    own: Weak<Self>,
    chain: LoginChain,
    machine: Arc<Machine>,
    /// For a service whose settings name none.
    region: Option<String>,
    region_of_machine: OnceCell<Option<String>>,
    current: Mutex<Option<Session>>,
}

/// Where keys have come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    Source(Source),
    /// The machine that has submitted the application.
    Lent,
}

#[derive(Debug, Clone)]
struct Session {
    /// `None` for anonymous requests.
    keys: Option<(Arc<AwsCredential>, Origin)>,
    region: Option<String>,
    renew_at: SystemTime,
    expires_at: Option<SystemTime>,
}

/// The text goes on with the causes.
pub const NO_KEYS: &str = "there are no keys for AWS";

fn failed(text: String) -> Error {
    Error::Generic { store: "AWS", source: text.into() }
}

impl Login {
    pub fn new(chain: LoginChain, machine: Arc<Machine>, region: Option<String>) -> Arc<Self> {
        let (region_of_machine, current) = Default::default();
        Arc::new_cyclic(|own| Self { own: own.clone(), chain, machine, region, region_of_machine, current })
    }

    pub fn is_for(&self, chain: &LoginChain, region: Option<&str>) -> bool {
        self.chain == *chain && self.region.as_deref() == region
    }

    pub fn chain(&self) -> &LoginChain {
        &self.chain
    }

    /// `None` if requests are not signed.
    pub async fn keys(&self) -> Result<Option<(Arc<AwsCredential>, Origin)>> {
        Ok(self.session().await?.keys)
    }

    /// After a server has said that the keys have expired.
    pub async fn distrust(&self) {
        if let Some(session) = self.current.lock().await.as_mut() {
            session.renew_at = SystemTime::UNIX_EPOCH;
        }
    }

    async fn session(&self) -> Result<Session> {
        let mut current = self.current.lock().await;
        let now = SystemTime::now();
        if let Some(session) = current.as_ref().filter(|session| now < session.renew_at) {
            return Ok(session.clone());
        }

        // An application does not change who it is when one source has a bad moment.
        let origin = current.as_ref().and_then(|session| Some(session.keys.as_ref()?.1.clone()));
        match (self.begin_session(origin).await, current.as_mut()) {
            (Ok(new), _) => Ok(current.insert(new).clone()),
            (Err(error), Some(old)) if old.expires_at.is_none_or(|end| now < end) => {
                tracing::warn!("the old keys stay in use: {error}");
                let left = old.expires_at.map_or(REREAD, |end| end.duration_since(now).unwrap_or_default());
                old.renew_at = now + left / 4;
                Ok(old.clone())
            }
            (Err(error), _) => Err(error),
        }
    }

    async fn begin_session(&self, known: Option<Origin>) -> Result<Session> {
        let origins = known.map_or_else(|| self.origins(), |known| vec![known]);
        let Some((mut found, origin)) = self.first_of(origins).await? else {
            let renew_at = SystemTime::now() + REREAD;
            return Ok(Session { keys: None, region: None, renew_at, expires_at: None });
        };

        let base = LentKeys::of(&found, &origin);
        if let Some(role) = &self.chain.role {
            let region = self.region.clone().or(found.region.clone());
            found = self.machine.assume(role, found, region).await.map_err(failed)?;
        }

        let now = SystemTime::now();
        let half_life = |end: SystemTime| now + end.duration_since(now).unwrap_or_default() / 2;
        let ends = [found.expires_at, base.as_ref().and_then(|keys| keys.expires_at)];
        let renew_at = ends.into_iter().flatten().min().map_or(now + REREAD, half_life);
        if let Some(keys) = base {
            lending::offer(&self.chain, keys, self.own.clone(), renew_at);
        }

        let Found { keys, expires_at, region } = found;
        // The signer panics at what no header can hold.
        if [&keys.key_id]
            .into_iter()
            .chain(&keys.token)
            .any(|text| http::HeaderValue::from_str(text).is_err())
        {
            return Err(failed("the key id or the session token has a line break".to_owned()));
        }
        Ok(Session { keys: Some((Arc::new(keys), origin)), region, renew_at, expires_at })
    }

    /// A profile that the user has named is the one on the user's machine. All other logins are each machine's own, if it has one.
    fn origins(&self) -> Vec<Origin> {
        let mut origins = Vec::from_iter(self.chain.sources.iter().cloned().map(Origin::Source));
        let is_profile = |source: &Source| self.chain.is_named && matches!(source, Source::Profile { .. });
        origins.insert(self.chain.sources.iter().position(is_profile).unwrap_or(origins.len()), Origin::Lent);
        origins
    }

    async fn first_of(&self, origins: Vec<Origin>) -> Result<Option<(Found, Origin)>> {
        let mut causes = Vec::new();
        for origin in origins {
            let (outcome, name) = match &origin {
                Origin::Source(source) => {
                    (self.machine.find(source, self.region.clone()).await, source.to_string())
                }
                Origin::Lent => match lending::borrowed(&self.chain, &self.machine.lent) {
                    Some(keys) => (keys.found(), "the submitter's login".to_owned()),
                    None => continue,
                },
            };
            match outcome {
                Ok(found) => return Ok(Some((found, origin))),
                Err(Missing::Absent) => causes.push(format!("{name} is not there")),
                Err(Missing::Failed(why)) => {
                    causes.push(format!("{name} fails ({why})"));
                    if self.chain.is_named {
                        break;
                    }
                }
            }
        }
        match self.chain.may_be_anonymous {
            true => Ok(None),
            false => Err(failed(format!("{NO_KEYS}: {}", causes.join("; ")))),
        }
    }

    /// What a worker may need of this machine's login. The machine's own role is not looked for: it is never lent.
    pub async fn keys_to_lend(&self) -> Result<Option<LentKeys>> {
        let sources = self.chain.sources.iter().take_while(|source| LentKeys::may_be_of(source));
        let origins = Vec::from_iter(sources.cloned().map(Origin::Source));
        if origins.is_empty() {
            return Ok(None);
        }
        Ok(self.first_of(origins).await?.and_then(|(found, origin)| LentKeys::of(&found, &origin)))
    }
}

#[async_trait]
impl AwsLogin for Login {
    async fn credential(&self) -> Result<Arc<AwsCredential>> {
        let keys = self.keys().await?.map(|(keys, _)| keys);
        keys.ok_or_else(|| failed(format!("{NO_KEYS}: the requests are anonymous")))
    }

    async fn region(&self, is_amazons: bool) -> Option<String> {
        if self.region.is_some() {
            return self.region.clone();
        }
        let session = self.session().await.ok()?;
        let is_of_instance = matches!(session.keys, Some((_, Origin::Source(Source::Instance))));
        if session.region.is_some()
            || !(is_amazons || is_of_instance || self.machine.names_metadata_service())
        {
            return session.region;
        }
        self.region_of_machine.get_or_init(|| self.machine.region(is_amazons)).await.clone()
    }
}

#[async_trait]
impl CredentialProvider for Login {
    type Credential = AwsCredential;

    /// `object_store` insists on keys. Its signature is replaced, or removed, before a request is sent.
    async fn get_credential(&self) -> Result<Arc<AwsCredential>> {
        let none =
            || Arc::new(AwsCredential { key_id: String::new(), secret_key: String::new(), token: None });
        Ok(self.keys().await?.map_or_else(none, |(keys, _)| keys))
    }
}
