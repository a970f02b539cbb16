//! Settings as the engine understands them, parsed once into types. Names, values and defaults are those of the table that every door
//! checks them by; only what DataFusion and the object stores say of theirs is asked here.

use datafusion::config::{ConfigEntry, ConfigExtension, ConfigOptions, ExtensionOptions};
use datafusion::error::DataFusionError;
use firesteel_common::allocation::Allocation;
use firesteel_common::settings::{self as table, About, DATAFUSION, Property, STORE, SchedulerMode};
use firesteel_common::{MemorySize, redacted_value};
use firesteel_common::{hadoop, machine_identity};
use firesteel_engine_core::JobOrder;
use firesteel_sources::warehouse::WarehouseSettings;
use object_store::ClientConfigKey;
use object_store::aws::AmazonS3ConfigKey;
use object_store::azure::AzureConfigKey;
use object_store::gcp::GoogleConfigKey;
use std::any::Any;
use std::collections::BTreeMap;
use std::path::PathBuf;

pub use firesteel_common::settings::{Compression, ExecutionMode as Mode, Rule, Rules};

/// DataFusion plans wrong results for distributed execution when it plans with one partition.
pub const MIN_TARGET_PARTITIONS: usize = 2;

/// What the settings of an application mean to its driver and executors.
#[derive(Debug, Clone, PartialEq)]
pub struct Settings {
    /// Relative paths in a script are relative to this: the directory in which the user ran `submit`.
    pub working_directory: Option<PathBuf>,
    pub warehouse: WarehouseSettings,
    pub mode: Mode,
    /// `None`: the application keeps the executors that it has.
    pub allocation: Option<Allocation>,
    /// How many bytes of files a task of a staged query shall scan.
    pub task_bytes: usize,
    /// The most tasks that a stage is cut into.
    pub stage_tasks_max: usize,
    /// The most tasks of a stage that reads a shuffle: each of them reads from every task before it.
    pub shuffle_tasks_max: usize,
    /// Map outputs up to so many bytes travel in messages instead of files.
    pub inline_bytes_max: u64,
    /// How often a task may fail before its query does.
    pub task_attempts_max: u32,
    /// How many times the median a task of a staged query's join may have to read before it is shared out, 0 for never.
    pub skew_factor: f64,
    /// And how many bytes in any case.
    pub skew_bytes_min: u64,
    /// Whether slow tasks get a second copy.
    pub speculation: bool,
    /// Whether join keys filter other stages' scans.
    pub runtime_filters: bool,
    /// Rules that are off, for statements that say nothing else.
    pub excluded_rules: Rules,
    /// Result bytes held back before the first row is shown; until then a query can start again unseen.
    pub result_buffer_bytes: u64,
    /// The largest result that a program may collect; `None` for any.
    pub result_max: Option<MemorySize>,
    /// How often a query starts again after it lost an executor, or failed in a way that may pass.
    pub max_restarts: u32,
    /// Whose tasks come first when several statements run at once.
    pub scheduler_order: JobOrder,
    /// The pool of statements that name none.
    pub scheduler_pool: String,
    /// [`ALLOCATION_FILE`]
    pub allocation_file: Option<String>,
    /// How long a driver that had executors waits for new ones once all are gone, in seconds.
    pub executor_wait_secs: u64,
    pub compression: Compression,
    /// Part of the executor's memory that operators may use before they spill.
    pub memory_fraction: f64,
    /// Part of that which cached tables may fill.
    pub cache_fraction: f64,
    /// What the operators of an executor may have on disk because it does not fit into memory.
    pub spill_bytes_max: u64,
    /// How many bytes of files a partition shall scan, in any mode; `None` leaves it to the mode.
    pub scan_bytes_per_partition: Option<usize>,
    /// Whether the SQL functions for tests are there ([`crate::test_functions`]).
    pub test_functions: bool,
    /// Options for `s3://`, `gs://`, `az://`, `http(s)://` stores, by `object_store`'s names (`aws_region`, …).
    pub store_options: Vec<(String, String)>,
    /// `datafusion.*` options.
    pub datafusion: Vec<(String, String)>,
}

/// A setting that cannot be used, and what could.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSetting {
    #[error(transparent)]
    Known(#[from] table::InvalidSetting),
    #[error("unknown setting {key:?}\nhint: {hint}")]
    Unknown { key: String, hint: String },
    #[error("{key}={value:?}: {reason}")]
    DataFusion { key: String, value: String, reason: String },
    #[error("{key} cannot be SET\nhint: submit takes it: --conf {key}={value}")]
    Fixed { key: String, value: String },
}

/// Every setting that reaches the driver, and what it means.
pub fn described() -> impl Iterator<Item = (&'static str, String)> {
    let ours = table::ALL.iter().map(|setting| setting.about());
    ours.filter(|about| about.travels() && !about.is_hidden()).map(|about| {
        let About { name, values, default, meaning, .. } = about;
        let default = if default.is_empty() { "none" } else { default };
        (*name, format!("{meaning}: {values} (default {default})"))
    })
}

/// Names Spark's `fairscheduler.xml`.
pub const ALLOCATION_FILE: &str = "spark.scheduler.allocation.file";

impl Default for Settings {
    fn default() -> Self {
        Self::parse(&BTreeMap::new()).expect("the defaults of the table are values")
    }
}

impl Settings {
    pub fn parse(conf: &BTreeMap<String, String>) -> Result<Self, InvalidSetting> {
        // `submit` sends it under Spark's name, which an older engine passes over.
        let user = hadoop::setting(conf, hadoop::USER)
            .map(|user| ([hadoop::STORE_OPTION, hadoop::USER].concat(), user.to_owned()));
        let mut store_options = Vec::from_iter(user);
        let mut datafusion = Vec::new();
        for (key, value) in conf {
            if let Some(option) = key.strip_prefix(STORE) {
                let option = store_option_name(option);
                if !is_store_option(&option) {
                    let hint = "options of stores are called aws_access_key_id, aws_endpoint, google_service_account, \
                                azure_storage_account_name, allow_http and so on, as in the crate object_store";
                    return Err(InvalidSetting::Unknown { key: key.clone(), hint: hint.to_owned() });
                }
                store_options.push((option, value.clone()));
            } else if key.starts_with(DATAFUSION) {
                datafusion.push((key.clone(), value.clone()));
            } else if !key.starts_with("spark.") {
                // Those of Spark that mean something were taken by whoever took the submission.
                table::check(&Property::of(key, value), false)?;
            }
        }
        check_datafusion(&datafusion)?;
        Ok(Self {
            working_directory: table::WORKING_DIRECTORY.given(conf)?.map(PathBuf::from),
            warehouse: WarehouseSettings::of(conf),
            mode: table::EXECUTION_MODE.read(conf)?,
            allocation: Allocation::of(conf)?,
            task_bytes: table::STAGED_BYTES.read(conf)?,
            stage_tasks_max: table::STAGED_TASKS.read(conf)?,
            shuffle_tasks_max: table::SHUFFLE_TASKS.read(conf)?,
            inline_bytes_max: table::SHUFFLE_INLINE.read(conf)? as u64,
            task_attempts_max: table::TASK_FAILURES.read(conf)?,
            skew_factor: table::SKEW_FACTOR.read(conf)?,
            skew_bytes_min: table::SKEW_BYTES.read(conf)? as u64,
            speculation: table::SPECULATION.read(conf)?,
            runtime_filters: table::RUNTIME_FILTERS.read(conf)?,
            excluded_rules: table::EXCLUDED_RULES.read(conf)?,
            result_buffer_bytes: table::RESULT_BUFFER.read(conf)? as u64,
            result_max: table::RESULT_MAX.read(conf)?,
            max_restarts: table::MAX_RESTARTS.read(conf)?,
            scheduler_order: match table::SCHEDULER_MODE.read(conf)? {
                SchedulerMode::Fifo => JobOrder::Fifo,
                SchedulerMode::Fair => JobOrder::Fair,
            },
            scheduler_pool: table::SCHEDULER_POOL.read(conf)?,
            allocation_file: conf.get(ALLOCATION_FILE).cloned(),
            executor_wait_secs: table::WAIT_SECONDS.read(conf)?,
            compression: table::SHUFFLE_COMPRESSION.read(conf)?,
            memory_fraction: table::MEMORY_FRACTION.read(conf)?,
            cache_fraction: table::CACHE_FRACTION.read(conf)?,
            spill_bytes_max: table::SPILL_SIZE.read(conf)?.bytes(),
            scan_bytes_per_partition: table::SCAN_BYTES.given(conf)?,
            test_functions: table::TEST_FUNCTIONS.read(conf)?,
            store_options,
            datafusion,
        })
    }

    /// With the identity that this process's variables name. Those of AWS are left to its library.
    pub fn store_options_here(&self) -> Vec<(String, String)> {
        let mut conf = BTreeMap::from_iter(
            self.store_options.iter().map(|(name, value)| (format!("{STORE}{name}"), value.clone())),
        );
        let given = conf.clone();
        let variable = |name: &str| std::env::var(name).ok().filter(|_| !name.starts_with("AWS_"));
        machine_identity::add_to_conf(variable, &mut conf);

        let added = conf.into_iter().filter(|(key, _)| !given.contains_key(key));
        added
            .map(|(key, value)| (key[STORE.len()..].to_owned(), value))
            .chain(self.store_options.clone())
            .collect()
    }
}

/// Letter case counts only in the paths of a mount table.
pub fn store_option_name(option: &str) -> String {
    let is_mount =
        option.strip_prefix(hadoop::STORE_OPTION).is_some_and(|name| name.starts_with(hadoop::MOUNT_TABLE));
    let (name, path) = option.split_at(option.find('/').filter(|_| is_mount).unwrap_or(option.len()));
    name.to_ascii_lowercase() + path
}

/// Every `datafusion.*` option must exist and take its value, and none may break distributed planning.
fn check_datafusion(settings: &[(String, String)]) -> Result<(), InvalidSetting> {
    let mut options = ConfigOptions::new();
    // Its default is the number of this machine's processors, which may be one.
    options.execution.target_partitions = MIN_TARGET_PARTITIONS;
    for (key, value) in settings {
        let reject =
            |reason: String| InvalidSetting::DataFusion { key: key.clone(), value: value.clone(), reason };
        if let Err(error) = options.set(key, value) {
            // The table knows names that are spelled nearly so.
            table::check(&Property::of(key, value), true)?;
            return Err(reject(error.strip_backtrace()));
        }
        if options.execution.target_partitions < MIN_TARGET_PARTITIONS {
            return Err(reject(TOO_FEW_PARTITIONS.to_owned()));
        }
    }
    Ok(())
}

/// Whether a statement may `SET` this; otherwise why not. `key` is in lower case, as names in SQL are.
pub fn check_set(key: &str, value: &str) -> Result<(), InvalidSetting> {
    let names = table::ALL.iter().map(|setting| setting.about().name);
    let fixed = |key: &str| {
        let value = redacted_value(key, value).into_owned();
        Err(InvalidSetting::Fixed { key: key.to_owned(), value })
    };
    match names.into_iter().find(|name| name.eq_ignore_ascii_case(key)) {
        Some(SCHEDULER_POOL) => Ok(()),
        Some(EXCLUDED_RULES) => Ok(table::check(&Property::of(EXCLUDED_RULES, value), false)?),
        Some(name) => fixed(name),
        None if key.starts_with(STORE) || key.starts_with(table::CONNECTION) => fixed(key),
        None if key.starts_with("firesteel.") => Ok(table::check(&Property::of(key, value), false)?),
        // Those of the runtime are no options of a session.
        None if key.starts_with(DATAFUSION) && !key.starts_with("datafusion.runtime.") => {
            check_datafusion(&[(key.to_owned(), value.to_owned())])
        }
        None => Ok(()),
    }
}

/// What `SET` can change besides DataFusion's options: it holds for the statements that follow.
#[derive(Debug, Clone, Default)]
pub struct StatementSettings {
    pub scheduler_pool: String,
    pub excluded_rules: Rules,
}

/// Whether statements that are planned with these options get the rule.
pub fn is_on(rule: Rule, options: &ConfigOptions) -> bool {
    !options
        .extensions
        .get::<StatementSettings>()
        .is_some_and(|settings| settings.excluded_rules.contains(rule))
}

impl ConfigExtension for StatementSettings {
    const PREFIX: &'static str = "firesteel";
}

impl ExtensionOptions for StatementSettings {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn as_any_mut(&mut self) -> &mut dyn Any {
        self
    }

    fn cloned(&self) -> Box<dyn ExtensionOptions> {
        Box::new(self.clone())
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), DataFusionError> {
        // The prefix has been taken off.
        let key = format!("firesteel.{key}");
        let refused = |error: InvalidSetting| DataFusionError::Configuration(error.to_string());
        check_set(&key, value).map_err(refused)?;
        if key.eq_ignore_ascii_case(EXCLUDED_RULES) {
            let rules = table::EXCLUDED_RULES.value(&Property::of(EXCLUDED_RULES, value));
            self.excluded_rules = rules.map_err(|error| refused(error.into()))?;
        } else {
            value.clone_into(&mut self.scheduler_pool);
        }
        Ok(())
    }

    fn entries(&self) -> Vec<ConfigEntry> {
        vec![
            ConfigEntry {
                key: SCHEDULER_POOL.to_owned(),
                value: Some(self.scheduler_pool.clone()),
                description: "the pool of the statements that follow",
            },
            ConfigEntry {
                key: EXCLUDED_RULES.to_ascii_lowercase(),
                value: Some(self.excluded_rules.to_string()),
                description: "the rules that are off for the statements that follow",
            },
        ]
    }
}

/// Whether any kind of store knows the option: one application may use several.
fn is_store_option(name: &str) -> bool {
    name.parse::<AmazonS3ConfigKey>().is_ok()
        || name.parse::<GoogleConfigKey>().is_ok()
        || name.parse::<AzureConfigKey>().is_ok()
        || name.parse::<ClientConfigKey>().is_ok()
        || crate::store::options::is_own(name)
        || name.starts_with(hadoop::STORE_OPTION)
}

pub const EXCLUDED_RULES: &str = table::EXCLUDED_RULES.about.name;
pub const SCHEDULER_POOL: &str = table::SCHEDULER_POOL.about.name;

/// Said wherever somebody asks for fewer than [`MIN_TARGET_PARTITIONS`].
pub const TOO_FEW_PARTITIONS: &str =
    "a distributed plan needs at least 2 partitions: with one it would return wrong rows";
