//! Hadoop's and Hive's settings. Those that say where data goes, or as whom, are followed or refused.

use crate::key_table::{KeyClass, KeyRule, KeyTable};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Settings of stores reach executors as options with this prefix, which are secrets like all others.
pub const STORE_OPTION: &str = "hadoop.";

const STORES: [&str; 3] = ["s3", "azure", "gcs"];
const SESSION: [&str; 3] = ["paths", "warehouse", "metastore"];

static TABLE: LazyLock<KeyTable> = LazyLock::new(|| KeyTable::parse(include_str!("hadoop.txt")));

/// Hadoop's own name of a session's setting.
pub fn bare_name(key: &str) -> &str {
    let of_hive = key.strip_prefix("spark.").filter(|name| name.starts_with("hive."));
    key.strip_prefix("spark.hadoop.").or(of_hive).unwrap_or(key)
}

fn rule(scopes: &[&str], name: &str) -> Option<&'static KeyRule> {
    scopes.iter().find_map(|scope| TABLE.find(scope, name)).filter(|rule| rule.class != KeyClass::NoEffect)
}

/// Whether a store has to follow or refuse it. Names of buckets and hosts have dots, so each split is tried.
pub fn is_for_stores(name: &str) -> bool {
    let counts = |general: &str| rule(&STORES, general).is_some();
    match name.strip_prefix("fs.s3a.bucket.") {
        Some(rest) => rest.match_indices('.').any(|(at, _)| counts(&format!("fs.s3a{}", &rest[at..]))),
        None => {
            counts(name)
                || name.starts_with("fs.azure.") && name.match_indices('.').any(|(at, _)| counts(&name[..at]))
        }
    }
}

pub fn has_effect(name: &str) -> bool {
    is_for_stores(name) || rule(&SESSION, name).is_some()
}

/// The error for the first unsupported setting of a scope.
pub fn refusal(scope: &str, settings: &BTreeMap<String, String>) -> Option<String> {
    settings.iter().find_map(|(key, value)| TABLE.find(scope, bare_name(key))?.refusal(key, value))
}

/// Where a store is: `user` is Azure's container.
#[derive(Debug, Clone, Copy)]
pub struct StoreAddress<'a> {
    pub scope: &'a str,
    pub user: &'a str,
    pub host: &'a str,
}

impl StoreAddress<'_> {
    /// The general name of a setting that is for this store alone.
    fn general_name(&self, name: &str) -> Option<String> {
        if let Some(rest) = name.strip_prefix(&format!("fs.s3a.bucket.{}.", self.host)) {
            return Some(format!("fs.s3a.{rest}"));
        }
        let name = name.strip_suffix(&format!(".{}", self.host)).filter(|_| self.scope == "azure")?;
        Some(name.strip_suffix(&format!(".{}", self.user)).unwrap_or(name).to_owned())
    }

    /// The application's options of stores, with Hadoop's translated for this one. Later ones count.
    pub fn options(&self, all: &[(String, String)]) -> Result<Vec<(String, String)>, String> {
        let of_hadoop =
            || all.iter().filter_map(|(name, value)| Some((name.strip_prefix(STORE_OPTION)?, value)));
        let own = of_hadoop().filter_map(|(name, value)| Some((self.general_name(name)?, value)));
        let settings: BTreeMap<_, _> =
            of_hadoop().map(|(name, value)| (name.to_owned(), value)).chain(own).collect();

        let mut options = all.to_vec();
        options.retain(|(name, _)| !name.starts_with(STORE_OPTION));
        for (name, value) in settings.into_iter().filter(|(_, value)| !value.trim().is_empty()) {
            let Some(rule) = rule(&[self.scope], &name) else { continue };
            rule.refusal(&name, value).map_or(Ok(()), Err)?;
            if rule.class == KeyClass::Followed {
                set_option(&mut options, rule.note, value.trim())?;
            }
        }
        Ok(options)
    }
}

fn set_option(options: &mut Vec<(String, String)>, name: &str, value: &str) -> Result<(), String> {
    let mut value = value.to_owned();
    match name {
        // A token belongs to the key that it came with.
        "aws_access_key_id" => options.retain(|(name, _)| !name.ends_with("token")),
        "aws_skip_signature" if is_anonymous(&value)? => "true".clone_into(&mut value),
        "aws_skip_signature" => return Ok(()),
        "aws_endpoint" => {
            options.retain(|(name, _)| !name.ends_with("endpoint_url_s3"));
            if value.starts_with("http://") {
                options.push(("allow_http".to_owned(), "true".to_owned()));
            } else if !value.contains("://") {
                value.insert_str(0, "https://");
            }
        }
        _ => {}
    }
    options.push((name.to_owned(), value));
    Ok(())
}

/// Of `fs.s3a.aws.credentials.provider`. The others that are known take the given keys, or the machine's.
fn is_anonymous(providers: &str) -> Result<bool, String> {
    const KNOWN: [&str; 10] = [
        "Anonymous",
        "SimpleAWS",
        "TemporaryAWS",
        "EnvironmentVariable",
        "Default",
        "InstanceProfile",
        "IAMInstance",
        "Container",
        "EC2Container",
        "WebIdentityToken",
    ];

    let mut classes = providers.split_terminator(',').filter_map(|class| class.trim().rsplit('.').next());
    match classes.clone().find(|class| !KNOWN.iter().any(|known| class.starts_with(known))) {
        Some(class) => Err(format!(
            "fs.s3a.aws.credentials.provider names {class}, which is not supported; give that identity's keys as fs.s3a.access.key, secret.key and session.token"
        )),
        None => Ok(classes.next().is_some_and(|class| class.starts_with("Anonymous"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pyspark::translated;
    use crate::secret::names_a_secret;
    use crate::settings::STORE;

    fn options([scope, user, host]: [&str; 3], settings: &str) -> Result<BTreeMap<String, String>, String> {
        let all: Vec<_> = settings
            .split_whitespace()
            .filter_map(|setting| setting.split_once('='))
            .flat_map(|(key, value)| translated(&format!("spark.hadoop.{key}"), value))
            .map(|(key, value)| (key[STORE.len()..].to_lowercase(), value))
            .collect();
        StoreAddress { scope, user, host }.options(&all).map(BTreeMap::from_iter)
    }

    #[test]
    fn a_bucket_has_its_own_key_and_endpoint() {
        let settings = "fs.s3a.access.key=all fs.s3a.session.token=t fs.s3a.bucket.a.b.access.key=own fs.s3a.bucket.a.b.endpoint=there";
        let own = options(["s3", "", "a.b"], settings).unwrap();

        assert_eq!(Vec::from_iter(own.values()), ["own", "https://there"]);
        assert_eq!(options(["s3", "", "a"], settings).unwrap()["aws_access_key_id"], "all");
    }

    #[test]
    fn a_container_has_its_own_token() {
        let settings = "fs.azure.sas.one.x.blob.core.windows.net=t";

        assert_eq!(
            options(["azure", "one", "x.blob.core.windows.net"], settings).unwrap()["azure_storage_sas_key"],
            "t"
        );
        assert!(options(["azure", "two", "x.blob.core.windows.net"], settings).unwrap().is_empty());
    }

    #[test]
    fn only_the_store_that_a_setting_is_for_refuses_it() {
        for (scope, setting) in [
            ("s3", "fs.s3a.encryption.algorithm=SSE-KMS"),
            ("s3", "fs.s3a.bucket.b.server-side-encryption.key=k"),
            ("s3", "fs.s3a.assumed.role.arn=r"),
            ("s3", "fs.s3a.aws.credentials.provider=x.ProfileCredentialsProvider"),
            ("azure", "fs.azure.account.auth.type.b=OAuth"),
            ("gcs", "fs.gs.storage.root.url=u"),
        ] {
            for used in STORES {
                assert_eq!(options([used, "", "b"], setting).is_err(), used == scope, "{setting} on {used}");
            }
        }
    }

    #[test]
    fn keys_are_hidden() {
        assert!(
            names_a_secret("spark.hadoop.fs.s3a.encryption.key") && names_a_secret("fs.azure.sas.c.host")
        );
        assert!(
            !names_a_secret("spark.hadoop.fs.s3a.endpoint") && !names_a_secret("spark.hadoop.fs.defaultFS")
        );
    }
}
