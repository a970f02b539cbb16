//! Has the engine log in with the user's Kerberos ticket or a keytab, before an application is submitted.

use super::engine_call::ask;
use crate::exit::{Failure, warn};
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_common::hadoop::{self, keytab};
use std::collections::BTreeMap;

type Conf = BTreeMap<String, String>;

/// Adds the principal's name, and for a cluster its delegation tokens. A script that uses no such server runs without them.
pub fn log_in(conf: &mut Conf, is_for_cluster: bool) -> Result<(), Failure> {
    if !hadoop::hdfs_needs_kerberos(conf) && !hadoop::metastore_needs_kerberos(conf) {
        return Ok(());
    }

    let has_keytab = add_keytab(conf)?;
    let arguments = ["kerberos-login", "--tokens"];
    let complaints = match ask::<Conf>(&arguments[..1 + usize::from(is_for_cluster && !has_keytab)], conf) {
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

/// Returns whether the settings name one.
fn add_keytab(conf: &mut Conf) -> Result<bool, Failure> {
    let setting =
        |name: &str| ["kerberos", "yarn"].iter().find_map(|part| conf.get(&format!("spark.{part}.{name}")));
    let Some(path) = setting("keytab") else { return Ok(false) };
    let principal = setting("principal")
        .ok_or_else(|| Failure::usage("a keytab needs its principal").hint("give --principal NAME@REALM"))?;

    let unusable = |why: String| Failure::usage(format!("the keytab {path} cannot be used: {why}"));
    let content = std::fs::read(path.strip_prefix("file://").unwrap_or(path))
        .map_err(|error| unusable(error.to_string()))?;
    let own =
        keytab::of_principal(&content, principal.trim()).map_err(|error| unusable(error.to_string()))?;
    conf.insert(keytab::KEYTAB.to_owned(), BASE64_STANDARD.encode(own));
    Ok(true)
}
