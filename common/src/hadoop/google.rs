//! The settings of Hadoop's connector for Google Cloud Storage.

use super::Settings;
use super::store_options::{Options, StoreSettings, required, set_proxy};
use crate::machine_identity::{GOOGLE_CREDENTIALS, LENT_GOOGLE_CREDENTIALS};

/// Who asks Google.
#[derive(Clone, PartialEq, Eq)]
pub enum GoogleLogin<'a> {
    /// The options name a service account.
    InOptions,
    Anonymous,
    Machine,
    ServiceAccount {
        email: &'a str,
        key_id: &'a str,
        private_key: &'a str,
    },
    User {
        client_id: &'a str,
        client_secret: &'a str,
        refresh_token: &'a str,
    },
    /// The content of the file that the submitter's `GOOGLE_APPLICATION_CREDENTIALS` names.
    Credentials(&'a str),
    /// Application default credentials. A machine without any takes the submitter's, which are `lent`.
    Default {
        lent: Option<&'a str>,
    },
}

pub(super) fn translate(options: &mut Options, settings: &Settings) {
    set_proxy(options, settings, "fs.gs.proxy.");
}

impl StoreSettings {
    pub fn google_login(&self) -> Result<GoogleLogin<'_>, String> {
        let setting = |name: &str| required(&self.of_hadoop, &format!("fs.gs.auth.{name}"));
        let kind = setting("type").ok().or(self.hadoop("google.cloud.auth.type")).unwrap_or_default();
        let names_account = self.options.iter().any(|(name, _)| name.contains("service_account"));

        Ok(match kind.to_uppercase().as_str() {
            "UNAUTHENTICATED" => GoogleLogin::Anonymous,
            "USER_CREDENTIALS" => GoogleLogin::User {
                client_id: setting("client.id")?,
                client_secret: setting("client.secret")?,
                refresh_token: setting("refresh.token")?,
            },
            "" | "SERVICE_ACCOUNT_JSON_KEYFILE" | "APPLICATION_DEFAULT" | "COMPUTE_ENGINE" => {
                if let Ok(private_key) = setting("service.account.private.key") {
                    let email = setting("service.account.email")?;
                    let key_id = setting("service.account.private.key.id")?;
                    GoogleLogin::ServiceAccount { email, key_id, private_key }
                } else if names_account {
                    // Older connectors take a key file whatever the type is, and Dataproc's site file sets one.
                    GoogleLogin::InOptions
                } else if kind.eq_ignore_ascii_case("COMPUTE_ENGINE") {
                    GoogleLogin::Machine
                } else if let Some(json) = self.given_option(&[GOOGLE_CREDENTIALS]) {
                    GoogleLogin::Credentials(json)
                } else {
                    GoogleLogin::Default { lent: self.given_option(&[LENT_GOOGLE_CREDENTIALS]) }
                }
            }
            _ => {
                return Err(
                    "fs.gs.auth.type can be APPLICATION_DEFAULT, COMPUTE_ENGINE, SERVICE_ACCOUNT_JSON_KEYFILE, \
                     USER_CREDENTIALS or UNAUTHENTICATED"
                        .to_owned(),
                );
            }
        })
    }

    /// The project that pays for requests to this bucket, if its owner does not.
    pub fn google_payer(&self, bucket: &str) -> Result<Option<&str>, String> {
        let buckets = self.hadoop("fs.gs.requester.pays.buckets").unwrap_or_default();
        let pays =
            match self.hadoop("fs.gs.requester.pays.mode").unwrap_or("DISABLED").to_uppercase().as_str() {
                "DISABLED" => false,
                "ENABLED" => true,
                "CUSTOM" => buckets.split(',').any(|named| named.trim() == bucket),
                _ => return Err("fs.gs.requester.pays.mode can be DISABLED, ENABLED or CUSTOM".to_owned()),
            };
        pays.then(|| required(&self.of_hadoop, "fs.gs.requester.pays.project.id")).transpose()
    }
}
