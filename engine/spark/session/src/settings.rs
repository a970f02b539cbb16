//! A session's settings: what clients ask for, set and read.

use crate::extensions::Extensions;
use datafusion::config::ConfigOptions;
use firesteel_common::hadoop;
use firesteel_common::settings::{
    CONNECTION, DATAFUSION, EXCLUDED_RULES, Property, SCHEDULER_POOL, STORE, WRITE_ID,
};
use firesteel_sources::warehouse::{WAREHOUSE_DIR, WarehouseSettings};
use firesteel_spark_settings::{Setting, release_defaults, warning};
use firesteel_spark_tree::{Condition, SPARK_VERSION};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub const WORKING_DIRECTORY: &str = "firesteel.submit.workingDirectory";

/// They describe what the application runs on, and are fixed once it does.
const OF_APPLICATION: [&str; 7] = [
    "firesteel.",
    "spark.executor.",
    "spark.driver.",
    "spark.cores.",
    "spark.task.",
    "spark.memory.",
    "spark.dynamicAllocation.",
];

#[derive(Debug, Clone, Default)]
pub struct Settings {
    initial: BTreeMap<String, String>,
    set: BTreeMap<String, String>,
    /// Executors have been asked for.
    begun: bool,
    /// The cluster's warehouse, where that is the one which a session gets without naming any.
    warehouse: Option<String>,
    /// Keys whose values have not been looked at for warnings yet.
    unchecked: BTreeSet<String>,
    warned: BTreeSet<String>,
    /// Keys that were set or unset.
    changed: BTreeSet<String>,
    /// Counts the writes since `firesteel.write.id` was set. A streaming query counts on with its script.
    pub write_ids: Arc<Extensions>,
}

impl Settings {
    /// `initial`: what the application was submitted with.
    pub fn new(initial: &BTreeMap<String, String>) -> Self {
        let choice = WarehouseSettings { explicit: None, ..WarehouseSettings::of(initial) };
        let warehouse = choice.cluster.clone().filter(|_| choice.roots().len() == 1);
        let unchecked = initial.keys().cloned().collect();
        let mut settings =
            Self { initial: initial.clone(), set: initial.clone(), warehouse, unchecked, ..Self::default() };
        settings.add_release_defaults();
        settings
    }

    /// Whoever reads a setting names the newest release's default, so those of an older one count as set.
    fn add_release_defaults(&mut self) {
        let defaults = self.set.get(SPARK_VERSION).and_then(|version| release_defaults(version));
        for (key, value) in defaults.unwrap_or_default() {
            self.set.entry(key.to_owned()).or_insert_with(|| value.to_owned());
        }
    }

    /// About unknown keys and unsupported values, each once.
    pub fn take_warnings(&mut self) -> Vec<String> {
        let keys = std::mem::take(&mut self.unchecked);
        let warnings = keys.iter().filter_map(|key| warning(key, self.set.get(key)?));
        warnings.filter(|warning| self.warned.insert(warning.clone())).collect()
    }

    pub fn begin(&mut self) -> &BTreeMap<String, String> {
        self.begun = true;
        &self.set
    }

    pub fn all(&self) -> &BTreeMap<String, String> {
        &self.set
    }

    pub fn find(&self, key: &str) -> Option<&str> {
        let warehouse = self.warehouse.as_ref().filter(|_| key == WAREHOUSE_DIR);
        self.set.get(key).or(warehouse).map(String::as_str).or_else(|| Setting::find(key)?.default(&self.set))
    }

    /// `None` for a setting of Spark's that has no default.
    pub fn get(&self, key: &str) -> Result<Option<&str>, Condition> {
        let value = self.find(key);
        if value.is_none() && Setting::find(key).is_none() {
            let message = format!("the setting \"{key}\" has no value");
            return Err(
                Condition::new("SQL_CONF_NOT_FOUND", "42K0I", message).with("sqlConf", format!("\"{key}\""))
            );
        }
        Ok(value)
    }

    pub fn set(&mut self, key: &str, value: &str) -> Result<(), Condition> {
        if self.find(key) != Some(value) {
            self.check_modifiable(key)?;
        }
        check(key, value)?;
        if key == WRITE_ID.about.name {
            self.write_ids = Arc::default();
        }
        self.set.insert(key.to_owned(), value.to_owned());
        if key == SPARK_VERSION {
            self.initial.insert(key.to_owned(), value.to_owned());
            self.add_release_defaults();
        }
        self.unchecked.insert(key.to_owned());
        self.changed.insert(key.to_owned());
        Ok(())
    }

    pub fn unset(&mut self, key: &str) -> Result<(), Condition> {
        self.check_modifiable(key)?;
        self.set.remove(key);
        self.add_release_defaults();
        self.changed.insert(key.to_owned());
        Ok(())
    }

    pub(crate) fn for_query(&self) -> Self {
        Self { changed: BTreeSet::new(), ..self.clone() }
    }

    /// The script's settings inside a query's `foreachBatch`. What `with` sets or unsets changes in both.
    /// The query's own write id and dynamic overwrite mode count, whatever another query has set meanwhile.
    pub(crate) fn inside<T>(&mut self, query: &mut Self, with: impl FnOnce(&mut Self) -> T) -> T {
        let mut seen = self.for_query();
        let mode = "spark.sql.sources.partitionOverwriteMode";
        let is_dynamic = query.find(mode).is_some_and(|value| value.eq_ignore_ascii_case("dynamic"));
        for key in [WRITE_ID.about.name].into_iter().chain(is_dynamic.then_some(mode)) {
            if query.changed.contains(key) {
                seen.copy_from(query, key);
            }
        }

        let result = with(&mut seen);
        for key in seen.changed.clone() {
            // Under this query's id, the writes of a later one would be skipped.
            if key != WRITE_ID.about.name {
                self.copy_from(&seen, &key);
            }
            query.copy_from(&seen, &key);
            query.changed.insert(key);
        }
        self.unchecked = seen.unchecked;
        self.warned = seen.warned;
        result
    }

    fn copy_from(&mut self, other: &Self, key: &str) {
        self.set.remove(key);
        self.set.extend(other.set.get(key).map(|value| (key.to_owned(), value.clone())));
        if key == WRITE_ID.about.name {
            self.write_ids = Arc::clone(&other.write_ids);
        }
    }

    /// Back to what the application was submitted with.
    pub fn reset(&mut self) {
        self.changed.extend(self.set.keys().chain(self.initial.keys()).cloned());
        self.set.clone_from(&self.initial);
        self.add_release_defaults();
    }

    pub fn is_modifiable(&self, key: &str) -> bool {
        Setting::find(key).is_some_and(|setting| !setting.is_static)
    }

    fn check_modifiable(&self, key: &str) -> Result<(), Condition> {
        if self.begun && Setting::find(key).is_some_and(|setting| setting.is_static) {
            let message = format!("{key} is fixed once a session has begun: set it in the builder");
            return Err(Condition::new("CANNOT_MODIFY_STATIC_CONFIG", "46110", message)
                .with("key", format!("\"{key}\"")));
        }
        let name = hadoop::bare_name(key);
        let is_of_session = [WRITE_ID.about.name, EXCLUDED_RULES.about.name, SCHEDULER_POOL.about.name]
            .contains(&key)
            || [CONNECTION, STORE].iter().any(|prefix| key.starts_with(prefix))
            || hadoop::is_for_stores(name);
        let is_of_application = OF_APPLICATION.iter().any(|prefix| key.starts_with(prefix))
            || key.starts_with("spark.hadoop.fs.") && (hadoop::has_effect(name) || hadoop::is_for_hdfs(name));
        let is_fixed = self.begun || key == SPARK_VERSION && self.set.contains_key(key);
        if is_fixed && !is_of_session && is_of_application {
            let message = format!(
                "{key} belongs to the application, which runs already: set it in the builder, or when submitting"
            );
            return Err(Condition::new("CANNOT_MODIFY_CONFIG", "46110", message)
                .with("key", format!("\"{key}\""))
                .with("docroot", "https://spark.apache.org/docs/latest"));
        }
        Ok(())
    }
}

fn check(key: &str, value: &str) -> Result<(), Condition> {
    if key == SPARK_VERSION && release_defaults(value).is_none() {
        let message = format!("{key} is a version of Spark from 3.5 on, not {value}");
        return Err(Condition::new("INVALID_CONF_VALUE.REQUIREMENT", "22022", message));
    }
    if key == EXCLUDED_RULES.about.name
        && let Err(refusal) = EXCLUDED_RULES.value(&Property::of(key, value))
    {
        return Err(Condition::new("INVALID_CONF_VALUE.REQUIREMENT", "22022", refusal.to_string()));
    }
    if key.starts_with(DATAFUSION)
        && let Err(refusal) = firesteel_common::settings::check(&Property::of(key, value), false)
    {
        return Err(Condition::new("INVALID_CONF_VALUE.REQUIREMENT", "22022", refusal.to_string()));
    }
    if key.starts_with(DATAFUSION)
        && let Err(refusal) = ConfigOptions::new().set(key, value)
    {
        let message = format!("{key}={value}: {}", refusal.message());
        return Err(Condition::new("INVALID_CONF_VALUE.REQUIREMENT", "22022", message));
    }
    if key.starts_with(STORE)
        && let Err(refusal) = firesteel_common::settings::check(&Property::of(key, value), false)
    {
        return Err(Condition::new("INVALID_CONF_VALUE.REQUIREMENT", "22022", refusal.to_string()));
    }
    if key == "spark.sql.session.timeZone" && !firesteel_spark_functions::is_time_zone(value) {
        let message = format!("{key}: there is no time zone {value}");
        return Err(Condition::new("INVALID_CONF_VALUE.TIME_ZONE", "22022", message)
            .with("confValue", value)
            .with("confName", key));
    }
    Setting::find(key).map_or(Ok(()), |setting| setting.validate(value))
}
