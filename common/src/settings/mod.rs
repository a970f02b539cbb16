//! Every setting of an application, once: its name, what it may be, what counts without it, what it means and who reads it. All doors
//! through which settings come check them here, and the documentation is made from here.

mod check;
mod foreign;
mod rules;
mod table;
mod values;

pub use check::{InvalidSetting, Property, check, daemon};
pub use foreign::{
    CONNECTION, DATAFUSION, STORE, datafusion_options, is_store_option, store_options, tunes_queries,
};
pub use rules::{Rule, Rules};
pub use table::*;
pub use values::{Compression, ExecutionMode, SchedulerMode};

use std::collections::BTreeMap;
use values::Type;

/// Who makes something of a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reader {
    /// Whoever takes a submission: it says what is submitted, and goes no further. It may also be spelled as in Spark.
    Submission,
    /// The driver and the executors.
    Engine,
    /// The master and the workers, of whatever the application starts.
    Cluster,
    /// The master alone, once all masters know queues.
    Scheduler,
    /// `POST /v1/submissions/create` alone, whose requests have no better place for it.
    SubmissionApi,
}

/// What there is to say about a setting.
#[derive(Debug, Clone, Copy)]
pub struct About {
    pub name: &'static str,
    pub reader: Reader,
    /// What it may be, in words: "true or false".
    pub values: &'static str,
    /// A value to copy.
    pub example: &'static str,
    /// What counts when nobody says anything: a value, or words for it.
    pub default: &'static str,
    pub meaning: &'static str,
    /// Of `submit`, where there is one; empty otherwise.
    pub flag: &'static str,
    /// The variable of the environment that `submit` looks at; empty where there is none.
    pub variable: &'static str,
}

impl About {
    /// Whether `key` is a name of it.
    pub fn is_called(&self, key: &str) -> bool {
        self.name == key
            || self.resource_in(key).is_some()
            || (key == "spark.yarn.queue" && self.name == QUEUE.about.name)
            || (self.reader == Reader::Submission && key.strip_prefix("spark.") == Some(self.short()))
    }

    /// The custom resource that `key` names, if this setting has a `NAME` in its place.
    pub fn resource_in<'a>(&self, key: &'a str) -> Option<&'a str> {
        let name = key.strip_suffix(".amount")?.strip_prefix(self.name.strip_suffix("NAME.amount")?)?;
        crate::placement::is_resource_name(name).then_some(name)
    }

    fn short(&self) -> &'static str {
        self.name.strip_prefix(PREFIX).unwrap_or(self.name)
    }

    /// Settings for tests are nobody's business.
    pub fn is_hidden(&self) -> bool {
        self.meaning.is_empty()
    }

    /// The help of its flag.
    pub fn help(&self) -> String {
        let part = |what: &str, text: &str| {
            if text.is_empty() { String::new() } else { format!(" [{what}: {text}]") }
        };
        let default = if self.default == "false" { "" } else { self.default };
        format!("{}{}{}", self.meaning, part("default", default), part("env", self.variable))
    }
}

/// All of our own begin so.
const PREFIX: &str = "firesteel.";

/// A setting with the type of its values.
#[derive(Debug)]
pub struct Setting<T: 'static> {
    pub about: About,
    read: fn(&str) -> Option<T>,
}

impl<T> Setting<T> {
    const fn new(about: About, of: Type<T>) -> Self {
        Self { about: About { values: of.words, example: of.example, ..about }, read: of.read }
    }

    /// What the property, which is this setting, stands for.
    pub fn value(&self, property: &Property) -> Result<T, InvalidSetting> {
        (self.read)(&property.value).ok_or_else(|| self.about.refuses(property))
    }

    /// What `conf` says, or the default.
    pub fn read(&self, conf: &BTreeMap<String, String>) -> Result<T, InvalidSetting> {
        let text = conf.get(self.about.name).map_or(self.about.default, String::as_str);
        self.value(&Property::of(self.about.name, text))
    }

    /// What `conf` says, if it says anything.
    pub fn given(&self, conf: &BTreeMap<String, String>) -> Result<Option<T>, InvalidSetting> {
        conf.get(self.about.name).map(|text| self.value(&Property::of(self.about.name, text))).transpose()
    }
}

/// A setting whose type does not matter.
pub trait AnySetting: Sync {
    fn about(&self) -> &About;
    fn accepts(&self, value: &str) -> bool;
}

impl<T> AnySetting for Setting<T> {
    fn about(&self) -> &About {
        &self.about
    }

    fn accepts(&self, value: &str) -> bool {
        (self.read)(value).is_some()
    }
}

/// The setting with this name, if it is one of ours.
pub fn find(key: &str) -> Option<&'static dyn AnySetting> {
    ALL.iter().copied().find(|setting| setting.about().is_called(key))
}

/// The setting of a submission that one of Spark's unknown names is a likely typo of, such as `spark.executor.memroy`.
pub fn misspelt(key: &str) -> Option<String> {
    let short = key.strip_prefix("spark.").filter(|_| find(key).is_none())?;
    let known = ALL.iter().map(|setting| setting.about()).filter(|about| about.reader == Reader::Submission);
    let near = crate::nearest(short, known.map(About::short))?;
    // Spark has many names that are three edits apart.
    (crate::edit_distance(short, near) <= 2).then(|| format!("spark.{near}"))
}

/// Our name for a setting that travels, and that Spark has, too.
pub fn from_spark(key: &str) -> Option<String> {
    let short = key.strip_prefix("spark.").filter(|short| {
        short.starts_with("dynamicAllocation.") || short.contains(".resource.") || *short == "scheduler.mode"
    })?;
    Some(format!("{PREFIX}{short}")).filter(|name| find(name).is_some())
}

/// Settings that executors start with, or that all sessions have in common.
pub fn is_of_application(key: &str) -> bool {
    const PREFIXES: [&str; 6] = [
        "firesteel.dynamicAllocation.",
        "firesteel.store.",
        "firesteel.executor.",
        "firesteel.cache.",
        "firesteel.speculation",
        "firesteel.test.",
    ];
    const KEYS: [&str; 5] = [
        "firesteel.scheduler.mode",
        "firesteel.shuffle.compression",
        "firesteel.shuffle.inlineSize",
        "firesteel.skew.minSize",
        "firesteel.task.maxFailures",
    ];
    PREFIXES.iter().any(|prefix| key.starts_with(prefix)) || KEYS.contains(&key)
}
