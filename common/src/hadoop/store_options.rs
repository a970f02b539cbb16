//! From Hadoop's settings to the options of one store.

use super::{STORE_OPTION, Settings, rule};
use crate::key_table::KeyClass;

type Options = Vec<(String, String)>;

const ROLE: &str = "fs.s3a.assumed.role.";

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
        let general = of_hadoop().map(|(name, value)| (name.to_owned(), value));
        let mut settings: Settings =
            general.chain(own).map(|(name, value)| (current_name(name), value.trim().to_owned())).collect();
        settings.retain(|name, value| !value.is_empty() && rule(&[self.scope], name).is_some());

        // The keys of S3 must not be sent to another company's store.
        let is_inherited =
            |name: &str| self.scope != "oss" || name.starts_with("proxy_") || name.ends_with("timeout");
        let mut options = all.to_vec();
        options.retain(|(name, _)| !name.starts_with(STORE_OPTION) && is_inherited(name));

        for (name, value) in &settings {
            let Some(rule) = rule(&[self.scope], name) else { continue };
            rule.refusal(name, value).map_or(Ok(()), Err)?;
            if rule.class == KeyClass::Followed && rule.note != "-" {
                set_option(&mut options, rule.note, value);
            }
        }

        match self.scope {
            "s3" => {
                set_s3_login(&mut options, &settings)?;
                set_s3_encryption(&mut options, &settings)?;
            }
            "azure" => set_azure_login(&mut options, &settings)?,
            "oss" => set_oss_endpoint(&mut options, &settings, self.host)?,
            "hdfs" => options = settings.into_iter().collect(),
            _ => {}
        }
        Ok(options)
    }
}

fn set_option(options: &mut Options, name: &str, value: &str) {
    let mut value = value.to_owned();
    match name {
        // A token belongs to the key that it came with.
        "aws_access_key_id" => options.retain(|(name, _)| !name.ends_with("token")),
        "google_base_url" => value.truncate(value.trim_end_matches('/').len()),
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

/// S3A has an older name for these.
fn current_name(name: String) -> String {
    name.replace("s3a.server-side-encryption-algorithm", "s3a.encryption.algorithm")
        .replace("s3a.server-side-encryption.key", "s3a.encryption.key")
}

fn required<'a>(settings: &'a Settings, name: &str) -> Result<&'a str, String> {
    settings.get(name).map(String::as_str).ok_or_else(|| format!("this store also needs spark.hadoop.{name}"))
}

/// As in Hadoop, a role counts only with its provider.
fn set_s3_login(options: &mut Options, settings: &Settings) -> Result<(), String> {
    let providers = |name: &str| settings.get(name).map_or("", String::as_str);
    let mut base = providers("fs.s3a.aws.credentials.provider");
    if base.ends_with(".AssumedRoleCredentialProvider") && !base.contains(',') {
        required(settings, &format!("{ROLE}arn"))?;
        options.extend(settings.clone().into_iter().filter(|(name, _)| name.starts_with(ROLE)));
        base = providers(&format!("{ROLE}credentials.provider"));
    }

    if is_anonymous(base)? {
        set_option(options, "aws_skip_signature", "true");
    }
    Ok(())
}

fn set_s3_encryption(options: &mut Options, settings: &Settings) -> Result<(), String> {
    const KEY: &str = "fs.s3a.encryption.key";
    let Some(algorithm) = settings.get("fs.s3a.encryption.algorithm") else { return Ok(()) };

    let (kind, key_option) = match algorithm.to_uppercase().as_str() {
        "AES256" => ("AES256", None),
        "SSE-KMS" => ("aws:kms", Some("aws_sse_kms_key_id")),
        "DSSE-KMS" => ("aws:kms:dsse", Some("aws_sse_kms_key_id")),
        "SSE-C" => required(settings, KEY).map(|_| ("sse-c", Some("aws_sse_customer_key_base64")))?,
        _ => return Err("fs.s3a.encryption.algorithm can be AES256, SSE-KMS, DSSE-KMS or SSE-C".to_owned()),
    };
    set_option(options, "aws_server_side_encryption", kind);
    if let Some((option, key)) = key_option.zip(settings.get(KEY)) {
        set_option(options, option, key);
    }
    Ok(())
}

fn set_azure_login(options: &mut Options, settings: &Settings) -> Result<(), String> {
    let setting = |name: &str| required(settings, &format!("fs.azure.account.{name}"));
    match setting("auth.type").unwrap_or("SharedKey").to_lowercase().as_str() {
        "sharedkey" | "sas" => return Ok(()),
        "oauth" if setting("oauth.provider.type")?.ends_with(".ClientCredsTokenProvider") => {}
        _ => {
            return Err(
                "fs.azure.account.auth.type can be SharedKey, SAS, or OAuth with ClientCredsTokenProvider"
                    .to_owned(),
            );
        }
    }

    let (host, tenant) = setting("oauth2.client.endpoint")?
        .split_once("/oauth2/")
        .and_then(|(start, _)| start.rsplit_once('/'))
        .ok_or("fs.azure.account.oauth2.client.endpoint has to be like https://HOST/TENANT/oauth2/token")?;

    // `object_store` would prefer these.
    options.retain(|(name, _)| !name.ends_with("_key") && !name.ends_with("token"));
    set_option(options, "azure_authority_host", host);
    set_option(options, "azure_tenant_id", tenant);
    set_option(options, "azure_client_id", setting("oauth2.client.id")?);
    set_option(options, "azure_client_secret", setting("oauth2.client.secret")?);
    Ok(())
}

/// OSS speaks S3, with the bucket in the host's name and without conditional puts.
fn set_oss_endpoint(options: &mut Options, settings: &Settings, bucket: &str) -> Result<(), String> {
    required(settings, "fs.oss.accesskeyid")?;
    let endpoint = required(settings, "fs.oss.endpoint")?.trim_end_matches('/');
    let (scheme, host) = endpoint.split_once("://").unwrap_or(("https", endpoint));

    set_option(options, "aws_endpoint", &format!("{scheme}://{bucket}.{host}"));
    set_option(options, "aws_virtual_hosted_style_request", "true");
    set_option(options, "aws_conditional_put", "disabled");
    Ok(())
}
