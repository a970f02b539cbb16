//! What only the submitter's machine knows of AWS: the keys of its profile or token file, and the profile's region and endpoint.

use super::aws::Machine;
use super::aws::lending::{self, Loans};
use super::open::client_options;
use super::{StoreFactory, changes};
use datafusion::error::{DataFusionError, Result};
use firesteel_common::aws::LENT_KEYS;
use firesteel_common::hadoop::STORE_OPTION;
use firesteel_common::settings::STORE;
use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

#[derive(Debug, Default)]
pub struct SubmittersLogin {
    /// For the application.
    pub settings: BTreeMap<String, String>,
    /// When the first of the lent keys ends.
    pub expires_at: Option<SystemTime>,
    /// Why a login that the user has named gives no keys.
    pub failures: Vec<String>,
}

/// `options` are the application's options of stores. Keys are looked for only if it `lends` them.
pub async fn log_in(options: Vec<(String, String)>, lends: bool) -> Result<SubmittersLogin> {
    let of_buckets = format!("{STORE_OPTION}fs.s3a.bucket.");
    let bucket = |(name, _): &(String, String)| {
        let rest = name.strip_prefix(&of_buckets)?;
        [".aws.credentials.provider", ".auth.profile."]
            .iter()
            .find_map(|end| Some(rest.split_once(end)?.0.to_owned()))
    };
    let buckets = BTreeSet::from_iter(options.iter().filter_map(bucket).chain([String::new()]));
    let factory = StoreFactory::new(options, changes::current(), std::env::temp_dir());
    let general = factory.s3_settings("")?;

    let mut login = SubmittersLogin::default();
    let mut set = |option: &str, value: String| login.settings.insert(format!("{STORE}{option}"), value);
    let machine = Machine::new(&general, client_options(&general.options, "aws_")?);
    // Keys that are given may be for another store than the profile's.
    let has_keys = general.option(&["aws_access_key_id", "access_key_id"]).is_some();
    if general.s3_endpoint().is_none()
        && !has_keys
        && let Some(endpoint) = machine.profile_setting(Some("s3"), "endpoint_url").await
    {
        if endpoint.starts_with("http://") {
            set("allow_http", "true".to_owned());
        }
        set("aws_endpoint", endpoint);
    }
    if !lends {
        return Ok(login);
    }

    let mut chains = vec![(general.service_login(), general.clone())];
    for bucket in buckets {
        let settings = factory.s3_settings(&bucket)?;
        chains.push((settings.s3_login(), settings));
    }

    let mut loans = Loans::new();
    let mut tried = BTreeSet::new();
    for (chain, settings) in chains {
        let chain = chain.map_err(DataFusionError::Configuration)?;
        let name = lending::name(&chain);
        if !tried.insert(name.clone()) {
            continue;
        }
        let is_named = chain.is_named;
        match factory.login(chain, &settings)?.keys_to_lend().await {
            Ok(keys) => loans.extend(keys.map(|keys| (name, keys))),
            Err(error) if is_named && name.contains("profile") => login.failures.push(error.to_string()),
            // The workers may have a login of their own.
            Err(_) => {}
        }
    }

    login.expires_at = loans.values().filter_map(|keys| keys.expires_at).min();
    if !loans.is_empty() {
        login.settings.insert(format!("{STORE}{LENT_KEYS}"), serde_json::json!(loans).to_string());
    }
    Ok(login)
}
