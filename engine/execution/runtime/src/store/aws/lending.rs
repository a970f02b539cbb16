//! Workers cannot read the submitter's profile, SSO cache or token file. So they borrow the keys that these give: from a driver beside
//! `submit` with each query and task, and in cluster mode once, with the submission.

use super::sources::{Found, Missing};
use super::{Login, Origin};
use crate::panics::lock;
use firesteel_common::Secret;
use firesteel_common::aws::{LoginChain, Source};
use object_store::aws::AwsCredential;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Mutex, Weak};
use std::time::SystemTime;

/// By the [`name`] of the chain that has found them.
pub type Loans = BTreeMap<String, LentKeys>;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LentKeys {
    id: String,
    secret: Secret,
    token: Option<Secret>,
    pub expires_at: Option<SystemTime>,
    pub region: Option<String>,
}

struct Offer {
    keys: LentKeys,
    login: Weak<Login>,
    /// `None` while they are being renewed.
    renew_at: Option<SystemTime>,
}

static OFFERED: Mutex<BTreeMap<String, Offer>> = Mutex::new(BTreeMap::new());
static BORROWED: Mutex<Loans> = Mutex::new(BTreeMap::new());

/// It is the same in each process of an application.
pub fn name(chain: &LoginChain) -> String {
    Vec::from_iter(chain.sources.iter().map(ToString::to_string)).join(", ")
}

impl LentKeys {
    /// Given keys are in each process's settings, and a machine's role is for that machine.
    pub(super) fn may_be_of(source: &Source) -> bool {
        !matches!(source, Source::Keys(_) | Source::Instance)
    }

    pub(super) fn of(found: &Found, origin: &Origin) -> Option<Self> {
        matches!(origin, Origin::Source(source) if Self::may_be_of(source)).then(|| Self {
            id: found.keys.key_id.clone(),
            secret: Secret::new(&found.keys.secret_key),
            token: found.keys.token.as_ref().map(Secret::new),
            expires_at: found.expires_at,
            region: found.region.clone(),
        })
    }

    pub(super) fn found(self) -> Result<Found, Missing> {
        if self.expires_at.is_some_and(|end| end <= SystemTime::now()) {
            let why = "its keys have expired; in client mode they are renewed, and so are a worker's own";
            return Err(Missing::Failed(why.to_owned()));
        }
        let token = self.token.map(|token| token.expose().to_owned());
        let keys = AwsCredential { key_id: self.id, secret_key: self.secret.expose().to_owned(), token };
        Ok(Found { keys, expires_at: self.expires_at, region: self.region })
    }
}

pub(super) fn offer(chain: &LoginChain, keys: LentKeys, login: Weak<Login>, renew_at: SystemTime) {
    lock(&OFFERED).insert(name(chain), Offer { keys, login, renew_at: Some(renew_at) });
}

/// What a driver sends along. It may sign nothing itself during a long query, so this starts the renewals that are due.
pub fn offered() -> Loans {
    let mut offers = lock(&OFFERED);
    for (name, offer) in offers.iter_mut() {
        if let Some((login, runtime)) = offer.login.upgrade().zip(tokio::runtime::Handle::try_current().ok())
            && offer.renew_at.take_if(|due| *due <= SystemTime::now()).is_some()
        {
            let name = name.clone();
            runtime.spawn(async move {
                let next =
                    login.session().await.map_or_else(|_| SystemTime::now(), |session| session.renew_at);
                lock(&OFFERED).entry(name).and_modify(|offer| offer.renew_at = Some(next));
            });
        }
    }
    offers.iter().map(|(name, offer)| (name.clone(), offer.keys.clone())).collect()
}

/// In an executor. A task of an older query may come late, with older keys.
pub fn borrow(loans: Loans) {
    let offered = lock(&OFFERED);
    let mut borrowed = lock(&BORROWED);
    // In local mode the driver is this process, which has to go on finding keys by itself.
    for (name, keys) in loans.into_iter().filter(|(name, _)| !offered.contains_key(name)) {
        if borrowed
            .get(&name)
            .is_none_or(|known| keys.expires_at.is_none() || known.expires_at <= keys.expires_at)
        {
            borrowed.insert(name, keys);
        }
    }
}

pub(super) fn borrowed(chain: &LoginChain, with_submission: &Loans) -> Option<LentKeys> {
    let name = name(chain);
    lock(&BORROWED).get(&name).or(with_submission.get(&name)).cloned()
}
