//! The logins of Hadoop's file systems for Azure.

use super::Settings;
use super::store_options::{Options, StoreSettings, required, set_option};

/// Where AKS puts it.
const TOKEN_FILE: &str = "/var/run/secrets/azure/tokens/azure-identity-token";

impl StoreSettings {
    pub fn azure_endpoint(&self) -> Option<&str> {
        self.option(&["azure_storage_endpoint", "azure_endpoint", "endpoint"])
    }
}

/// `object_store` takes the first login that it finds options for, so those of all others are removed.
pub(super) fn translate(options: &mut Options, settings: &Settings) -> Result<(), String> {
    let setting = |name: &str| required(settings, &format!("fs.azure.account.{name}"));
    match setting("auth.type").unwrap_or("SharedKey").to_lowercase().as_str() {
        "oauth" => {}
        kind @ ("sharedkey" | "sas") => {
            if options.iter().any(|(name, _)| name.contains("sas_")) {
                let of_others = [
                    "federated_token_file",
                    "account_key",
                    "storage_access_key",
                    "master_key",
                    "client_secret",
                ];
                let unwanted = if kind == "sas" { &of_others[..] } else { &of_others[..1] };
                options.retain(|(name, _)| !unwanted.iter().any(|end| name.ends_with(end)));
            }
            return Ok(());
        }
        _ => return Err("fs.azure.account.auth.type can be SharedKey, SAS or OAuth".to_owned()),
    }

    let provider = setting("oauth.provider.type")?.rsplit('.').next().unwrap_or_default();
    let mut remove = |ends: &[&str]| options.retain(|(name, _)| !ends.iter().any(|end| name.ends_with(end)));
    remove(&["_key", "token", "client_secret"]);
    let named = match provider {
        "ClientCredsTokenProvider" => {
            remove(&["federated_token_file"]);
            let (host, tenant) = setting("oauth2.client.endpoint")?
                .split_once("/oauth2/")
                .and_then(|(start, _)| start.rsplit_once('/'))
                .ok_or(
                    "fs.azure.account.oauth2.client.endpoint has to be like https://HOST/TENANT/oauth2/token",
                )?;
            vec![
                ("azure_authority_host", Some(host)),
                ("azure_tenant_id", Some(tenant)),
                ("azure_client_id", Some(setting("oauth2.client.id")?)),
                ("azure_client_secret", Some(setting("oauth2.client.secret")?)),
            ]
        }
        "MsiTokenProvider" => {
            remove(&["federated_token_file", "client_id"]);
            vec![
                ("azure_client_id", setting("oauth2.client.id").ok()),
                ("azure_msi_endpoint", setting("oauth2.msi.endpoint").ok()),
            ]
        }
        "WorkloadIdentityTokenProvider" => {
            // What the pod's variables have said counts where the settings are silent.
            let has = |end: &str| options.iter().any(|(name, _)| name.ends_with(end));
            let unless_known = |end: &str, name: &str| match setting(name) {
                Err(_) if has(end) => Ok(None),
                found => found.map(Some),
            };
            vec![
                ("azure_tenant_id", unless_known("tenant_id", "oauth2.msi.tenant")?),
                ("azure_client_id", unless_known("client_id", "oauth2.client.id")?),
                (
                    "azure_federated_token_file",
                    unless_known("federated_token_file", "oauth2.token.file").unwrap_or(Some(TOKEN_FILE)),
                ),
                ("azure_authority_host", setting("oauth2.msi.authority").ok()),
            ]
        }
        other => {
            return Err(format!(
                "fs.azure.account.oauth.provider.type names {other}, and can be ClientCredsTokenProvider, \
                 MsiTokenProvider or WorkloadIdentityTokenProvider"
            ));
        }
    };
    for (name, value) in named {
        if let Some(value) = value {
            set_option(options, name, value);
        }
    }
    Ok(())
}
