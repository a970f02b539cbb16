//! From Hadoop's settings to the options of one store.

use super::{STORE_OPTION, Settings, azure, google, rule, s3};
use crate::aws;
use crate::key_table::KeyClass;
use std::fmt::Write;

pub(super) type Options = Vec<(String, String)>;

/// Where a store is: `user` is Azure's container.
#[derive(Debug, Clone, Copy)]
pub struct StoreAddress<'a> {
    pub scope: &'a str,
    pub user: &'a str,
    pub host: &'a str,
}

/// What an application says of one store.
#[derive(Clone)]
pub struct StoreSettings {
    /// By the names of `object_store`, with Hadoop's settings translated. Later ones count.
    pub options: Vec<(String, String)>,
    /// Hadoop's settings that count for this store, by their general names in lower case.
    pub(crate) of_hadoop: Settings,
    /// The options as they were given.
    pub(crate) given: Vec<(String, String)>,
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

    /// Whether both reach the same server, however they spell it.
    pub fn is_same_server(&self, one: &StoreSettings, other: &StoreSettings) -> bool {
        let server = |settings: &StoreSettings| -> Vec<String> {
            let parts = match self.scope {
                // AWS sends a request on to its bucket's region.
                "s3" | "oss" => vec![settings.s3_endpoint().filter(|endpoint| !aws::is_amazons(endpoint))],
                "azure" => {
                    let account = settings.option(&["azure_storage_account_name", "account_name"]);
                    vec![settings.azure_endpoint(), account.filter(|_| self.user.is_empty())]
                }
                "gcs" => {
                    let named = settings.option(&["google_base_url", "base_url"]);
                    vec![named.filter(|url| !url.ends_with("//storage.googleapis.com"))]
                }
                _ => Vec::new(),
            };
            parts.iter().map(|part| part.unwrap_or_default().trim_end_matches('/').to_lowercase()).collect()
        };
        // Of HDFS. A NameNode or a mount point may be added.
        let mut addresses = one.options.iter().filter(|(name, _)| {
            let parts =
                ["rpc-address", "mounttable"].map(|part| format!("{part}.{}.", self.host.to_lowercase()));
            self.scope == "hdfs" && parts.iter().any(|part| name.to_lowercase().contains(part))
        });
        server(one) == server(other) && addresses.all(|address| other.options.contains(address))
    }

    /// `all` are the application's options of stores.
    pub fn settings(&self, all: &[(String, String)]) -> Result<StoreSettings, String> {
        let of_hadoop =
            || all.iter().filter_map(|(name, value)| Some((name.strip_prefix(STORE_OPTION)?, value)));
        let own = of_hadoop().filter_map(|(name, value)| Some((self.general_name(name)?, value)));
        let general = of_hadoop().map(|(name, value)| (name.to_owned(), value));

        let mut settings = Settings::new();
        for layer in [Vec::from_iter(general), Vec::from_iter(own)] {
            // A token belongs to the key that it came with.
            if layer.iter().any(|(name, _)| name == "fs.s3a.access.key") {
                settings.remove("fs.s3a.session.token");
            }
            let trimmed =
                |(name, value): (String, &String)| (s3::current_name(&name), value.trim().to_owned());
            settings.extend(layer.into_iter().map(trimmed));
        }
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
            "s3" => s3::translate(&mut options, &settings, self.host)?,
            "oss" => s3::translate_oss(&mut options, &settings, self.host)?,
            "azure" => azure::translate(&mut options, &settings)?,
            "gcs" => google::translate(&mut options, &settings),
            "hdfs" => options = settings.clone().into_iter().collect(),
            _ => {}
        }
        Ok(StoreSettings { options, of_hadoop: settings, given: all.to_vec() })
    }
}

impl StoreSettings {
    /// Under any of its names.
    pub fn option(&self, names: &[&str]) -> Option<&str> {
        last_of(&self.options, names)
    }

    /// As [`Self::option`], whatever Hadoop's settings say.
    pub fn given_option(&self, names: &[&str]) -> Option<&str> {
        last_of(&self.given, names)
    }

    pub fn is_on(&self, names: &[&str]) -> bool {
        self.option(names)
            .is_some_and(|value| ["1", "true", "on", "yes", "y"].contains(&&*value.to_lowercase()))
    }

    pub(crate) fn hadoop(&self, name: &str) -> Option<&str> {
        self.of_hadoop.get(name).map(String::as_str)
    }
}

fn last_of<'a>(options: &'a [(String, String)], names: &[&str]) -> Option<&'a str> {
    let (_, value) = options.iter().rfind(|(name, _)| names.contains(&name.as_str()))?;
    Some(value.as_str()).filter(|value| !value.is_empty())
}

pub(super) fn set_option(options: &mut Options, name: &str, value: &str) {
    let mut value = value.to_owned();
    match name {
        // A token belongs to the key that it came with.
        "aws_access_key_id" => options.retain(|(name, _)| !name.ends_with("token")),
        "google_base_url" => value.truncate(value.trim_end_matches('/').len()),
        "aws_endpoint" => {
            options.retain(|(name, _)| !s3::ENDPOINT.contains(&name.as_str()) && name != s3::S3_ENDPOINT);
            if !value.contains("://") {
                value.insert_str(0, "https://");
            }
        }
        _ => {}
    }
    if value.starts_with("http://") && ["aws_endpoint", "google_base_url"].contains(&name) {
        options.push(("allow_http".to_owned(), "true".to_owned()));
    }
    options.push((name.to_owned(), value));
}

pub(super) fn required<'a>(settings: &'a Settings, name: &str) -> Result<&'a str, String> {
    settings.get(name).map(String::as_str).ok_or_else(|| format!("this store also needs spark.hadoop.{name}"))
}

/// `None` if it is not set.
pub(super) fn flag(settings: &Settings, name: &str) -> Option<bool> {
    settings.get(name).map(|value| value.eq_ignore_ascii_case("true"))
}

/// Of the settings `host` or `address`, `port`, `username`, `password` and `ssl.enabled` behind this prefix.
pub(super) fn set_proxy(options: &mut Options, settings: &Settings, prefix: &str) {
    let setting = |name: &str| settings.get(&format!("{prefix}{name}"));
    let Some(address) = setting("host").or(setting("address")) else { return };
    let is_encrypted = flag(settings, &format!("{prefix}ssl.enabled")) == Some(true);
    let (scheme, host) =
        address.split_once("://").unwrap_or((if is_encrypted { "https" } else { "http" }, address));

    let password = setting("password").map_or("", String::as_str);
    let login = setting("username").map(|user| format!("{}:{}@", encoded(user), encoded(password)));
    let port = setting("port").filter(|port| port.parse::<u16>().is_ok()).map(|port| format!(":{port}"));
    let url = format!("{scheme}://{}{host}{}", login.unwrap_or_default(), port.unwrap_or_default());
    set_option(options, "proxy_url", &url);
}

fn encoded(text: &str) -> String {
    let mut encoded = String::new();
    for byte in text.bytes() {
        match byte.is_ascii_alphanumeric() {
            true => encoded.push(char::from(byte)),
            false => _ = write!(encoded, "%{byte:02X}"),
        }
    }
    encoded
}
