//! The variables by which a cloud tells a pod or a container who it is.

use crate::settings::STORE;
use std::collections::BTreeMap;

/// What EKS, ECS and AKS set, and Google's libraries read. In lower case they are options of object stores.
pub const VARIABLES: [&str; 10] = [
    "AWS_ROLE_ARN",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AZURE_CLIENT_ID",
    "AZURE_TENANT_ID",
    "AZURE_AUTHORITY_HOST",
    "AZURE_FEDERATED_TOKEN_FILE",
    "GOOGLE_APPLICATION_CREDENTIALS",
];

/// The option of stores with the content of the file that the submitter's `GOOGLE_APPLICATION_CREDENTIALS` names.
/// Older releases pass over options that begin so.
pub const GOOGLE_CREDENTIALS: &str = "hadoop.google.credentials";
/// The same of `gcloud`'s own file, for workers that have no login.
pub const LENT_GOOGLE_CREDENTIALS: &str = "hadoop.google.lent.credentials";

/// Adds the variables as settings. An application with a login of its own for a cloud keeps that.
pub fn add_to_conf(look_up: impl Fn(&str) -> Option<String>, conf: &mut BTreeMap<String, String>) {
    // A login for one account takes the place of these variables when that account is opened.
    let is_general = |key: &&String| !key.contains(".core.") && !key.contains(".fabric.");
    let names_azures =
        |part: &str| conf.keys().filter(is_general).any(|key| key.contains("azure") && key.contains(part));
    let has_azure_secret = names_azures("client") && names_azures("secret");
    let has_azure_client = names_azures("client");
    // Such an id is a service principal's, for other tools. No managed identity has it.
    let is_of_other_tools =
        look_up("AZURE_CLIENT_SECRET").is_some() && look_up("AZURE_FEDERATED_TOKEN_FILE").is_none();
    for name in VARIABLES {
        let is_overruled = match name {
            "AZURE_CLIENT_ID" => has_azure_client || is_of_other_tools,
            _ => name.starts_with("AZURE") && has_azure_secret,
        };
        if let Some(value) = look_up(name).filter(|value| !value.is_empty() && !is_overruled) {
            conf.entry(format!("{STORE}{}", name.to_lowercase())).or_insert(value);
        }
    }
}
