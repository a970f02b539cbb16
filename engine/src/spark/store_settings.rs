//! What the sessions of a script set of stores. As Hadoop's configuration in Spark, it counts for the whole application.

use firesteel_common::settings::STORE;
use firesteel_common::{hadoop, pyspark, store_sources};
use firesteel_runtime::panics::lock;
use firesteel_runtime::settings::store_option_name;
use firesteel_runtime::store::changes;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

type Settings = BTreeMap<String, String>;

/// What the application was submitted with.
pub struct Submitted {
    /// As its first session began with it.
    pub initial: Settings,
    pub conf: Settings,
}

impl Submitted {
    /// What the script has set itself, under our names, too.
    pub fn said(&self, settings: &Settings) -> Settings {
        let mut own =
            Vec::from_iter(settings.iter().filter(|(key, value)| self.initial.get(*key) != Some(value)));
        // Later ones count. As in Spark, a session's `fs.…` overrules Hadoop's configuration.
        own.sort_by_key(|(key, _)| (key.starts_with("fs."), hadoop::current_name(key) == **key));

        let mut said: Settings = own
            .into_iter()
            .flat_map(|(key, value)| {
                pyspark::translated(key, value).into_iter().chain([(key.clone(), value.clone())])
            })
            .collect();

        let overruled = said.keys().filter_map(|key| store_sources::overruled_by(key));
        for key in Vec::from_iter(overruled.filter(|key| self.conf.contains_key(key))) {
            said.entry(key).or_default();
        }
        said
    }
}

/// Those of one session.
pub struct StoreSettings {
    submitted: Arc<Submitted>,
    /// What the application has last heard of this session.
    told: Mutex<Settings>,
}

impl StoreSettings {
    /// `first` is what the script had said when its executors were started.
    pub fn new(submitted: Arc<Submitted>, first: &Settings) -> Self {
        Self { submitted, told: Mutex::new(of_stores(first.clone())) }
    }

    /// Only what has changed is told, so that a session does not take back what another has set since.
    pub fn follow(&self, settings: &Settings) {
        let now = of_stores(self.submitted.said(settings));
        let mut told = lock(&self.told);
        if now == *told {
            return;
        }

        let changed = now.keys().chain(told.keys()).filter(|key| now.get(*key) != told.get(*key));
        let option = |key: &String| {
            let value = now.get(key).or(self.submitted.conf.get(key)).cloned().unwrap_or_default();
            (store_option_name(&key[STORE.len()..]), value)
        };
        changes::set(changed.map(option));
        *told = now;
    }
}

fn of_stores(mut settings: Settings) -> Settings {
    settings.retain(|key, _| key.starts_with(STORE));
    settings
}
