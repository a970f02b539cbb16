//! Spark's settings that protect an application's data. One that cannot be followed refuses the application.

use crate::redaction::{REDACTION_REGEX, Redaction};
use crate::with_hint;
use std::collections::BTreeMap;

/// What TLS and tokens do for a cluster with security.
const OF_THE_NETWORK: [&str; 9] = [
    "spark.acls.enable",
    "spark.authenticate",
    "spark.authenticate.enableSaslEncryption",
    "spark.network.crypto.enabled",
    "spark.network.sasl.serverAlwaysEncrypt",
    "spark.ssl.enabled",
    "spark.ssl.rpc.enabled",
    "spark.ssl.standalone.enabled",
    "spark.ssl.ui.enabled",
];
const UI_FILTERS: &str = "spark.ui.filters";
const DISK_ENCRYPTION: &str = "spark.io.encryption.enabled";
const TEXT_REDACTION: &str = "spark.redaction.string.regex";

/// Who can reach an application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exposure {
    /// Local mode, or a cluster with security.
    Closed,
    /// A cluster without security.
    Open,
}

/// The error for the first of these settings that the application would run without.
pub fn refusal(conf: &BTreeMap<String, String>, exposure: Exposure) -> Option<String> {
    let value = |key: &str| conf.get(key).map(|value| value.trim()).filter(|value| !value.is_empty());
    let is_on = |key: &&str| value(key).is_some_and(|value| value.eq_ignore_ascii_case("true"));

    let of_network = OF_THE_NETWORK.into_iter().find(is_on).or(value(UI_FILTERS).map(|_| UI_FILTERS));
    if let Some(key) = of_network.filter(|_| exposure == Exposure::Open) {
        return Some(with_hint(
            format!("{key} asks for logins or encryption, and this cluster has no security"),
            "use a cluster that was set up with firesteel-master init-security, or unset it",
        ));
    }
    if let Err(error) = Redaction::checked(conf) {
        return Some(with_hint(
            format!("{REDACTION_REGEX} cannot be used: {error}"),
            "write it without look-around and backreferences",
        ));
    }
    if crate::real_spark::is_chosen(conf) {
        return None;
    }

    if is_on(&DISK_ENCRYPTION) {
        return Some(with_hint(
            format!(
                "{DISK_ENCRYPTION} is not supported: shuffled, spilled and cached rows are stored in clear"
            ),
            "keep the work directories and TMPDIR on an encrypted disk, and set it to false",
        ));
    }
    value(TEXT_REDACTION).map(|_| {
        with_hint(
            format!("{TEXT_REDACTION} is not supported: plans and statements are shown without it"),
            "keep such texts out of statements, and unset it",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(key: &str, value: &str) -> [bool; 2] {
        let conf = BTreeMap::from([(key.to_owned(), value.to_owned())]);
        [Exposure::Closed, Exposure::Open]
            .map(|exposure| refusal(&conf, exposure).is_some_and(|text| text.contains(key)))
    }

    #[test]
    fn security_of_the_cluster_stands_in_for_sparks() {
        assert_eq!(refused("spark.authenticate", " TRUE"), [false, true]);
        assert_eq!(refused("spark.ssl.enabled", "true"), [false, true]);
        assert_eq!(refused("spark.ui.filters", "com.example.Login"), [false, true]);
        assert_eq!(refused("spark.authenticate", "false"), [false, false]);
    }

    #[test]
    fn what_nothing_stands_in_for_is_refused_everywhere() {
        assert_eq!(refused("spark.io.encryption.enabled", "true"), [true, true]);
        assert_eq!(refused("spark.redaction.string.regex", r"\d{16}"), [true, true]);
        assert_eq!(refused("spark.redaction.regex", "(?<!no)pin"), [true, true]);
        assert_eq!(refused("spark.redaction.regex", "(?i)pin|iban"), [false, false]);
    }
}
