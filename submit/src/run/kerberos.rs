//! Has the engine log in with the user's Kerberos ticket or a keytab, before an application is submitted.

use super::engine_call::ask;
use crate::exit::{Failure, warn};
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_common::hadoop::{self, keytab};
use std::collections::BTreeMap;

type Conf = BTreeMap<String, String>;

/// Which delegation tokens are fetched.
#[derive(Debug, Clone, Copy)]
pub enum Tokens<'a> {
    /// In local mode the engine has the ticket itself.
    None,
    /// For a cluster, unless the application has a keytab.
    ForUser,
    /// YARN's nodes need them even beside a keytab, and this principal renews them.
    ForRenewer(&'a str),
}

/// Adds the principal's name and its delegation tokens. A script that uses no such server runs without them.
pub fn log_in(conf: &mut Conf, tokens: Tokens<'_>) -> Result<(), Failure> {
    if !hadoop::hdfs_needs_kerberos(conf) && !hadoop::metastore_needs_kerberos(conf) {
        return Ok(());
    }

    let has_keytab = add_keytab(conf)?;
    let arguments = match tokens {
        Tokens::ForUser if !has_keytab => vec!["kerberos-login", "--tokens"],
        Tokens::ForRenewer(renewer) => vec!["kerberos-login", "--tokens", "--renewer", renewer],
        _ => vec!["kerberos-login"],
    };
    let complaints = match ask::<Conf>(&arguments, conf) {
        Ok(answer) => {
            conf.extend(answer.value.unwrap_or_default());
            answer.complaints
        }
        Err(error) => format!("there is no login with Kerberos: {error}"),
    };
    let hint = match has_keytab {
        true => "kinit -kt KEYTAB PRINCIPAL shows whether the KDC takes the keytab",
        false => "run kinit; without a login, HDFS and the metastore refuse this application",
    };
    for line in complaints.lines().filter(|line| !line.starts_with("hint:")) {
        warn(line.trim_start_matches("error: "), hint);
    }
    Ok(())
}

pub fn keytab_path(setting: &str) -> &str {
    setting.strip_prefix("file://").or(setting.strip_prefix("local://")).unwrap_or(setting)
}

/// Returns whether the settings name one, or have one already.
pub fn add_keytab(conf: &mut Conf) -> Result<bool, Failure> {
    let setting =
        |name: &str| ["kerberos", "yarn"].iter().find_map(|part| conf.get(&format!("spark.{part}.{name}")));
    let Some(path) = setting("keytab") else { return Ok(conf.contains_key(keytab::KEYTAB)) };
    let principal = setting("principal")
        .ok_or_else(|| Failure::usage("a keytab needs its principal").hint("give --principal NAME@REALM"))?;

    let unusable = |why: String| Failure::usage(format!("the keytab {path} cannot be used: {why}"));
    let content = std::fs::read(keytab_path(path)).map_err(|error| unusable(error.to_string()))?;
    let own =
        keytab::of_principal(&content, principal.trim()).map_err(|error| unusable(error.to_string()))?;
    conf.insert(keytab::KEYTAB.to_owned(), BASE64_STANDARD.encode(own));
    Ok(true)
}
