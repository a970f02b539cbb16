//! A value that must not reach a log.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A token or password. `Debug` prints stars; there is no `Display`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(String);

impl Secret {
    pub fn new(value: impl Into<String>) -> Self {
        Self(value.into())
    }

    /// The value itself; the name makes every use easy to find.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Compares without leaving early at the first difference, so that timing tells nothing about a guess.
    pub fn matches(&self, guess: &str) -> bool {
        let (a, b) = (self.0.as_bytes(), guess.as_bytes());
        !a.is_empty() && a.len() == b.len() && a.iter().zip(b).fold(0, |diff, (x, y)| diff | (x ^ y)) == 0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

/// Options of the object store begin so.
const STORE: &str = "firesteel.store.";
/// Options of stores that are nobody's secret, without the provider that they begin with. All others may be keys, or hold some.
const HARMLESS: [&str; 34] = [
    crate::aws::PROFILE,
    "account_name",
    "allow_http",
    "allow_invalid_certificates",
    "bucket",
    "bucket_name",
    "checksum_algorithm",
    "client_id",
    "conditional_put",
    "connect_timeout",
    "container_name",
    "copy_if_not_exists",
    "default_content_type",
    "default_region",
    "disable_tagging",
    "endpoint",
    "endpoint_url",
    "endpoint_url_s3",
    "endpoint_url_sts",
    "imdsv1_fallback",
    "pool_idle_timeout",
    "pool_max_idle_per_host",
    "region",
    "request_payer",
    "role_arn",
    "role_session_name",
    "s3_express",
    "skip_signature",
    "tenant_id",
    "timeout",
    "unsigned_payload",
    "use_emulator",
    "user_agent",
    "virtual_hosted_style_request",
];
/// The last parts of such settings of Hadoop's file systems.
const HARMLESS_IN_HADOOP: [&str; 10] = [
    "access",
    "algorithm",
    "defaultfs",
    "enabled",
    "endpoint",
    "impl",
    "maximum",
    "region",
    "size",
    "timeout",
];
const PROVIDERS: [&str; 4] = ["aws_", "azure_storage_", "azure_", "google_"];

/// Whether a setting of this name may hold a key or a password, which is not to be shown. As Spark's `spark.redaction.regex`, and
/// a little more; an option of the object store unless it is known to be harmless.
pub fn names_a_secret(setting: &str) -> bool {
    let name = setting.to_ascii_lowercase();
    let of_hadoop =
        name.strip_prefix(STORE).and_then(|option| option.strip_prefix(crate::hadoop::STORE_OPTION));
    if let Some(setting) = of_hadoop.filter(|setting| setting.starts_with("fs.")) {
        return names_a_secret(setting);
    }
    if let Some(option) = name.strip_prefix(STORE) {
        let rest = PROVIDERS.iter().find_map(|provider| option.strip_prefix(provider)).unwrap_or(option);
        return !HARMLESS.contains(&rest);
    }
    if crate::hadoop::bare_name(&name).starts_with("fs.") {
        return !HARMLESS_IN_HADOOP.contains(&name.rsplit('.').next().unwrap_or_default());
    }
    let name = name.replace(['.', '_', '-'], "");
    [
        "secret",
        "password",
        "passwd",
        "token",
        "credential",
        "accesskey",
        "apikey",
        "privatekey",
        "accountkey",
        "saskey",
        "masterkey",
        "customerkey",
        "authorization",
        "jaasconfig",
        "ssekey",
        "keystorekey",
        "encryptionkey",
        "sharedkey",
    ]
    .iter()
    .any(|word| name.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_look_like_keys_are_not_shown() {
        for name in [
            "aws_secret_access_key",
            "aws.access-key.id",
            "google.api_key",
            "db.Password",
            "azure.account_key",
        ] {
            assert!(names_a_secret(name), "{name}");
        }
        for name in ["datafusion.execution.batch_size", "aws.region", "firesteel.keyspace"] {
            assert!(!names_a_secret(name), "{name}");
        }
    }

    /// Those of object_store 0.13 that give access, each by all of its names; and what it does not know.
    #[test]
    fn keys_of_stores_are_not_shown_and_places_are() {
        for name in [
            "access_key",
            "access_key_id",
            "account_key",
            "application_credentials",
            "aws_access_key_id",
            "aws_container_authorization_token_file",
            "aws_secret_access_key",
            "aws_session_token",
            "aws_sse_customer_key_base64",
            "aws_sse_kms_key_id",
            "aws_token",
            "aws_web_identity_token_file",
            "azure_client_secret",
            "azure_fabric_session_token",
            "azure_federated_token_file",
            "azure_storage_access_key",
            "azure_storage_account_key",
            "azure_storage_client_secret",
            "azure_storage_master_key",
            "azure_storage_sas_key",
            "azure_storage_sas_token",
            "azure_storage_token",
            "bearer_token",
            "client_secret",
            "google_application_credentials",
            "google_service_account",
            "google_service_account_key",
            "master_key",
            "proxy_url",
            "sas_key",
            "sas_token",
            "secret_access_key",
            "service_account_key",
            "session_token",
            "sse_customer_key_base64",
            "token",
            "whatever_comes_next",
        ] {
            for name in
                [format!("firesteel.store.{name}"), format!("Firesteel.Store.{}", name.to_uppercase())]
            {
                assert!(names_a_secret(&name), "{name}");
            }
        }
        for name in [
            "aws_region",
            "AWS_ENDPOINT_URL",
            "aws_allow_http",
            "aws_virtual_hosted_style_request",
            "azure_storage_account_name",
            "azure_tenant_id",
            "google_bucket",
            "region",
            "timeout",
        ] {
            assert!(!names_a_secret(&format!("firesteel.store.{name}")), "{name}");
        }
        // As an argument of a program.
        for name in ["--sas-key", "--master_key", "sse-customer-key"] {
            assert!(names_a_secret(name), "{name}");
        }
    }

    #[test]
    fn secrets_do_not_print_and_compare_whole() {
        let secret = Secret::new("hunter2");
        assert_eq!(format!("{secret:?}"), "***");
        assert!(secret.matches("hunter2"));
        assert!(!secret.matches("hunter") && !secret.matches("hunter3") && !secret.matches(""));
        assert!(!Secret::new("").matches(""), "an empty secret lets nobody in");
    }
}
