//! Settings that were not given by flags of their own.

use super::Property;
use crate::exit::Failure;
use firesteel_common::properties;
use firesteel_common::settings::{self, Setting};

/// By where they come from.
#[derive(Debug, Clone, Default)]
pub struct Sources {
    /// Of a script's `conf` lines.
    pub script: Vec<Property>,
    /// Of `--properties-file`.
    pub file: Vec<Property>,
    /// See [`environment`].
    pub environment: Vec<Property>,
    /// Of `~/.firesteel/defaults.conf`.
    pub defaults: Vec<Property>,
    /// See [`super::aws_environment`].
    pub aws: Vec<Property>,
}

impl Sources {
    /// What they say about one setting.
    pub fn find<T>(&self, setting: &Setting<T>) -> Option<&str> {
        self.find_property(setting).map(|property| property.value.as_str())
    }

    pub fn find_property<T>(&self, setting: &Setting<T>) -> Option<&Property> {
        let is_it = |property: &&Property| setting.about.is_called(&property.key);
        let layers = [&self.file, &self.environment, &self.defaults];
        layers.iter().find_map(|layer| layer.iter().rfind(is_it))
    }
}

/// The settings in the environment; `look_up` finds a variable. An empty one counts as unset.
pub fn environment(look_up: impl Fn(&str) -> Option<String>) -> Vec<Property> {
    let set = |about: &settings::About| {
        let value = look_up(about.variable).filter(|value| !value.is_empty())?;
        Some(Property { key: about.name.to_owned(), value, origin: about.variable.to_owned() })
    };
    let all = settings::ALL.iter().map(|setting| setting.about());
    all.filter(|about| !about.variable.is_empty()).filter_map(set).collect()
}

/// One `--conf` argument.
pub fn parse_conf(argument: &str) -> Result<Property, Failure> {
    let (key, value) = match argument.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => (key.trim(), value.trim()),
        _ => return Err(Failure::usage(format!("--conf {argument:?} is not KEY=VALUE"))),
    };
    let origin = format!("--conf {key}");
    // Such lines of a shared file are passed over, but here somebody expects it to do something.
    if let Some(daemon) = settings::daemon(key) {
        return Err(Failure::usage(format!("{origin} is a setting of {daemon}, not of an application"))
            .hint(format!("{daemon} --help shows its flags; its --properties-file takes the setting")));
    }
    Ok(Property { key: key.to_owned(), value: value.to_owned(), origin })
}

/// The settings in a properties file; `file` names it in messages.
pub fn parse_properties(file: &str, text: &str) -> Result<Vec<Property>, Failure> {
    let read = properties(text).map(|property| match property {
        Ok((line, key, value)) => Ok(Property { key, value, origin: format!("{file}:{line}") }),
        Err(error) => Err(Failure::usage(format!("{file}:{}: {error}", error.line))),
    });
    read.collect()
}
