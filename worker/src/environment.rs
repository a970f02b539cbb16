//! The variables that payloads get from the worker, and the cloud identity among them.

use firesteel_common::names_a_secret;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

type Variables = BTreeMap<String, String>;

const ALWAYS_PASSED: [&str; 5] = ["PATH", "LANG", "TZ", "SSL_CERT_FILE", "SSL_CERT_DIR"];
const DEFAULT_PATH: &str = "/usr/local/bin:/usr/bin:/bin";

/// What EKS and AKS set in a pod. In lower case they are options of object stores.
const IDENTITY: [&str; 8] = [
    "AWS_ROLE_ARN",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AZURE_CLIENT_ID",
    "AZURE_TENANT_ID",
    "AZURE_AUTHORITY_HOST",
    "AZURE_FEDERATED_TOKEN_FILE",
];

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

/// The engine reads no variables. An application with a login of its own for a cloud keeps that.
pub fn add_identity(environment: &Variables, conf: &mut BTreeMap<String, String>) {
    let has_azure_login = conf.keys().any(|key| key.contains("azure") && key.contains("client"));
    for (name, value) in environment.iter().filter(|(name, _)| IDENTITY.contains(&name.as_str())) {
        if !(has_azure_login && name.starts_with("AZURE")) {
            conf.entry(format!("firesteel.store.{}", name.to_lowercase())).or_insert_with(|| value.clone());
        }
    }
}

/// Kubernetes renews a token by turning a link, so the link's whole directory has to be readable.
pub fn token_paths(environment: &Variables) -> impl Iterator<Item = PathBuf> {
    let files =
        IDENTITY.iter().filter(|name| name.ends_with("_FILE")).filter_map(|name| environment.get(*name));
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
        for name in ["TOKENIZERS_PARALLELISM", "AWS_WEB_IDENTITY_TOKEN_FILE"] {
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
