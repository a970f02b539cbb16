//! The variables that payloads get from the worker, and the cloud identity among them.

use firesteel_common::machine_identity::{self, VARIABLES as IDENTITY};
use firesteel_common::names_a_secret;
use firesteel_common::real_spark::HOMES_VARIABLE;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

type Variables = BTreeMap<String, String>;

const ALWAYS_PASSED: [&str; 9] = [
    "PATH",
    "LANG",
    "TZ",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    // Where the machine's own login is asked for, and whether at all.
    "AWS_EC2_METADATA_DISABLED",
    "AWS_EC2_METADATA_SERVICE_ENDPOINT",
    "GCE_METADATA_HOST",
    "GCE_METADATA_IP",
];
const DEFAULT_PATH: &str = "/usr/local/bin:/usr/bin:/bin";

const SECRET_ENDINGS: [&str; 4] = ["_KEY", "_PWD", "_PASS", "CONNECTION_STRING"];

/// A value of `--pass-env`.
pub fn parse_name(name: &str) -> Result<String, &'static str> {
    if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
        return Err("give only the name of a variable, such as AWS_ROLE_ARN");
    }

    let upper = name.to_ascii_uppercase();
    let is_secret = names_a_secret(&upper.replace("TOKENIZER", ""))
        || SECRET_ENDINGS.iter().any(|end| upper.ends_with(end));
    if is_secret && !IDENTITY.contains(&name) {
        return Err("every application would get this secret; submit it with those that need it");
    }
    Ok(name.to_owned())
}

/// The part of the worker's environment that payloads may see. `named` is `--pass-env`.
pub fn inherited(all: impl Iterator<Item = (String, String)>, named: &[String]) -> Variables {
    let mut kept: Variables =
        all.filter(|(name, _)| ALWAYS_PASSED.contains(&name.as_str()) || named.contains(name)).collect();
    kept.entry("PATH".to_owned()).or_insert_with(|| DEFAULT_PATH.to_owned());

    for name in named.iter().filter(|name| !kept.contains_key(*name)) {
        tracing::warn!("--pass-env names {name}, which is not set");
    }
    for path in token_paths(&kept).filter(|path| !path.exists()) {
        tracing::warn!("--pass-env names the token file {}, which is not there", path.display());
    }
    kept
}

pub fn with_spark_homes(mut environment: Variables, homes: &[String]) -> Variables {
    environment.extend((!homes.is_empty()).then(|| (HOMES_VARIABLE.to_owned(), homes.join(":"))));
    environment
}

pub fn spark_homes(environment: &Variables) -> impl Iterator<Item = PathBuf> {
    environment.get(HOMES_VARIABLE).into_iter().flat_map(std::env::split_paths)
}

/// The JDK on the path, which may lie outside the system's directories.
pub fn java_home(environment: &Variables) -> Option<PathBuf> {
    let java = std::env::split_paths(environment.get("PATH")?)
        .find_map(|dir| dir.join("java").canonicalize().ok())?;
    Some(java.ancestors().nth(2)?.to_owned()).filter(|home| home.join("release").is_file())
}

/// As settings, which a program of an older release follows, too.
pub fn add_identity(environment: &Variables, conf: &mut BTreeMap<String, String>) {
    machine_identity::add_to_conf(|name| environment.get(name).cloned(), conf);
}

/// Kubernetes renews a token by turning a link, so the link's whole directory has to be readable.
pub fn token_paths(environment: &Variables) -> impl Iterator<Item = PathBuf> {
    let names_file = |name: &&str| name.ends_with("_FILE") || name.starts_with("GOOGLE");
    let files = IDENTITY
        .into_iter()
        .filter(names_file)
        .chain(["AWS_CA_BUNDLE"])
        .filter_map(|name| environment.get(name));
    files.map(Path::new).map(|file| file.parent().filter(|_| file.is_symlink()).unwrap_or(file).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(named: &[&str]) -> Variables {
        let all = [
            "AWS_SECRET_ACCESS_KEY",
            "AWS_ROLE_ARN",
            "AZURE_CLIENT_ID",
            "FIRESTEEL_MASTER",
            "LD_PRELOAD",
            "LANG",
        ];
        let named = Vec::from_iter(named.iter().filter_map(|name| parse_name(name).ok()));
        inherited(all.into_iter().map(|name| (name.to_owned(), "x".to_owned())), &named)
    }

    #[test]
    fn credentials_in_the_environment_stay_behind() {
        let kept = kept(&["AWS_SECRET_ACCESS_KEY"]);
        assert_eq!(Vec::from_iter(kept.keys()), ["LANG", "PATH"]);
        assert_eq!(kept["PATH"], DEFAULT_PATH);
    }

    #[test]
    fn names_of_secrets_are_refused() {
        for name in ["AZURE_STORAGE_KEY", "MYSQL_PWD", "db_pass", "HF_TOKEN", "A=b"] {
            assert!(parse_name(name).is_err(), "{name}");
        }
        for name in [
            "TOKENIZERS_PARALLELISM",
            "AWS_WEB_IDENTITY_TOKEN_FILE",
            "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
        ] {
            assert_eq!(parse_name(name).as_deref(), Ok(name));
        }
    }

    #[test]
    fn a_named_identity_is_not_mixed_with_an_applications_own() {
        let own = "spark.hadoop.fs.azure.account.oauth2.client.id";
        let mut conf = [(own.to_owned(), "y".to_owned())].into();
        add_identity(&kept(&["AWS_ROLE_ARN", "AZURE_CLIENT_ID"]), &mut conf);
        assert_eq!(Vec::from_iter(conf.keys()), ["firesteel.store.aws_role_arn", own]);
    }
}
