//! Whether a setting can be used at all, and what was meant if not.

use super::foreign::counterpart;
use super::{
    ALL, About, CONNECTION, DATAFUSION, PREFIX, Reader, STORE, datafusion_options, find, is_store_option,
    store_options, tunes_queries,
};
use crate::{nearest, redacted_value};

/// A setting and where it was written, in words for an error message ("spark.conf:3").
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Property {
    pub key: String,
    pub value: String,
    pub origin: String,
}

impl Property {
    /// One that nobody knows more of than its name.
    pub fn of(key: &str, value: &str) -> Self {
        Self { key: key.to_owned(), value: value.to_owned(), origin: key.to_owned() }
    }
}

/// A setting that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSetting {
    #[error("{}{key:?} is not a setting\nhint: {hint}", place(origin, key))]
    Unknown { origin: String, key: String, hint: String },
    #[error("{origin}: {value:?}: expected {values}, as in {name}={example}")]
    Value { origin: String, name: String, value: String, values: String, example: String },
    #[error("{}{key} has no effect on SQL and DataFrames\nhint: use {instead} instead", place(origin, key))]
    WithoutEffect { origin: String, key: String, instead: &'static str },
    #[error("{name} is {max}, and other settings ask for {least} executors at least")]
    Range { name: &'static str, max: u32, least: u32 },
}

/// Where the origin is the name itself, it need not be said twice.
fn place(origin: &str, key: &str) -> String {
    if origin == key { String::new() } else { format!("{origin}: ") }
}

impl About {
    pub(super) fn refuses(&self, property: &Property) -> InvalidSetting {
        refused(property, self.name, self.values, self.example)
    }
}

fn refused(property: &Property, name: &str, values: &str, example: &str) -> InvalidSetting {
    InvalidSetting::Value {
        origin: property.origin.clone(),
        name: name.to_owned(),
        // What somebody pasted by mistake may be long.
        value: redacted_value(name, &property.value).chars().take(200).collect(),
        values: values.to_owned(),
        example: example.to_owned(),
    }
}

/// Checks a setting that travels with an application. `has_own`: the application is a program, which may read settings that nobody
/// else knows; only what is probably a misspelling of another one is refused then.
pub fn check(property: &Property, has_own: bool) -> Result<(), InvalidSetting> {
    let key = property.key.as_str();
    if let Some(option) = key.strip_prefix(STORE) {
        if is_store_option(option) {
            return Ok(());
        }
    } else if key.strip_prefix(CONNECTION).is_some_and(|rest| rest.contains('.')) {
        // Its options are checked where it is used.
        return Ok(());
    } else if key.starts_with(DATAFUSION) {
        if let Some((name, values)) = datafusion_options().find(|(name, _)| *name == key) {
            if !has_own && !tunes_queries(key) {
                let origin = property.origin.clone();
                return Err(InvalidSetting::WithoutEffect {
                    origin,
                    key: key.to_owned(),
                    instead: counterpart(key),
                });
            }
            return match values.accepts(&property.value) {
                true => Ok(()),
                false => Err(refused(property, name, &values.to_string(), values.example())),
            };
        }
    } else if let Some(setting) = find(key).filter(|setting| setting.about().travels()) {
        return match setting.accepts(&property.value) {
            true => Ok(()),
            false => Err(setting.about().refuses(property)),
        };
    }
    match misspelt(key).filter(|near| near != key) {
        None if has_own && key.starts_with(PREFIX) => Ok(()),
        near => Err(unknown(property, near.or_else(|| misplaced(key)))),
    }
}

impl About {
    /// Whether it goes along with an application.
    pub fn travels(&self) -> bool {
        matches!(self.reader, Reader::Engine | Reader::Cluster | Reader::Scheduler)
    }
}

fn unknown(property: &Property, near: Option<String>) -> InvalidSetting {
    let hint = match near {
        Some(name) => {
            let meaning = find(&name).map_or("", |setting| setting.about().meaning);
            let meaning = if meaning.is_empty() { String::new() } else { format!(" ({meaning})") };
            format!("did you mean {name}?{meaning}")
        }
        None => "`submit config list` shows all settings; they begin with firesteel. or datafusion., and some with spark.".to_owned(),
    };
    InvalidSetting::Unknown { origin: property.origin.clone(), key: property.key.clone(), hint }
}

/// Those that people may be told of.
fn ours() -> impl Iterator<Item = &'static About> {
    let is_public = |about: &&About| !about.is_hidden() && about.reader != Reader::SubmissionApi;
    ALL.iter().map(|setting| setting.about()).filter(is_public)
}

/// The setting that is spelled nearly so.
fn misspelt(key: &str) -> Option<String> {
    if let Some(option) = key.strip_prefix(STORE) {
        return nearest(option, store_options()).map(|option| format!("{STORE}{option}"));
    }
    if key.starts_with(DATAFUSION) {
        return nearest(key, datafusion_options().map(|(name, _)| name)).map(str::to_owned);
    }
    let short = || ours().map(About::short);
    if let Some(name) = key.strip_prefix(PREFIX) {
        return nearest(name, short()).map(|name| format!("{PREFIX}{name}"));
    }
    // Without what all begin with, or with that misspelt, too.
    let whole = ours().map(|about| about.name).chain(datafusion_options().map(|(name, _)| name));
    let near = nearest(key, short().chain(whole))?;
    Some(find(&format!("{PREFIX}{near}")).map_or(near, |setting| setting.about().name).to_owned())
}

/// The setting that is called so in another group, if there is only one.
fn misplaced(key: &str) -> Option<String> {
    let last = |name: &str| name.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    let mut same = ours().filter(|about| key.starts_with(PREFIX) && last(about.name) == last(key));
    let first = same.next()?;
    same.next().is_none().then(|| first.name.to_owned())
}

/// The program that reads this from a properties file which it shares with submissions.
pub fn daemon(key: &str) -> Option<&'static str> {
    let (daemon, _) = key.strip_prefix(PREFIX)?.split_once('.')?;
    match daemon {
        "master" => Some("firesteel-master"),
        "worker" => Some("firesteel-worker"),
        _ => None,
    }
}
