//! The options of a read or a write through a driver. As in Spark, what is not Spark's goes to the driver.

use super::vendors::Vendor;
use crate::ADDRESS;
use crate::error::{Result, invalid, unsupported};
use crate::options::{Properties, without_password};
use crate::read::ReadOptions;
use crate::write::{OnConflict, WriteOptions};
use firesteel_common::java_options::Jvm;
use firesteel_common::settings::{JAVA_HOME, WORKING_DIRECTORY};
use firesteel_common::{Secret, hex};
use firesteel_types::options::{SPELLINGS, USE_DRIVER};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::path::PathBuf;

type Settings = BTreeMap<String, String>;

/// Spark's default lets some drivers hold a whole result.
const FETCH_ROWS_DEFAULT: u64 = 2_000;
const BATCH_ROWS_DEFAULT: u64 = 1_000;
/// Spark's options that change no row here.
const WITHOUT_EFFECT: [&str; 7] = [
    USE_DRIVER,
    "pushDownOffset",
    "pushDownTableSample",
    "pushDownJoin",
    "refreshKrb5Config",
    "connectionProvider",
    "hint",
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Jar {
    /// Its name in an executor's [`JarDirectory`].
    pub parcel: String,
    /// Where the application's driver has it.
    pub path: PathBuf,
}

/// An extension of an executor's sessions.
#[derive(Debug)]
pub struct JarDirectory(pub PathBuf);

/// What tells one JVM from another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JvmOptions {
    pub jars: Vec<Jar>,
    pub java_home: Option<PathBuf>,
    /// Drivers mean times without a zone in the JVM's.
    pub time_zone: String,
    /// The user's `-D` options, such as a trust store and its password.
    pub properties: Vec<Secret>,
    /// For the files of embedded databases.
    pub directory: Option<PathBuf>,
}

/// It travels to executors inside operators. Nothing prints its secrets.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Database {
    pub jvm: JvmOptions,
    /// Such as `jdbc:oracle`, for people.
    pub scheme: String,
    pub url: Secret,
    pub driver_class: String,
    pub properties: BTreeMap<String, Secret>,
    pub query_seconds: u64,
    pub session_init: Option<String>,
}

#[derive(Debug, Clone)]
pub struct DriverOptions {
    pub(super) database: Database,
    pub(super) vendor: Vendor,
    /// What follows `FROM`, in the database's SQL.
    pub(super) from: String,
    pub(super) num_partitions: Option<u64>,
    pub(super) fetch_rows: u64,
    pub(super) batch_rows: u64,
    pub(super) read: ReadOptions,
    pub(super) write: WriteOptions,
}

impl DriverOptions {
    /// `None` for a database whose protocol we speak. Reaches no database, and starts no JVM.
    pub fn parse(options: &Settings, settings: &Settings) -> Result<Option<Self>> {
        let mut properties = Properties::of(options, settings)?;
        if !firesteel_types::options::needs_jdbc_driver(properties.unread_values()) {
            return Ok(None);
        }
        let url = properties.take("url").unwrap_or_default().trim().to_owned();
        let scheme = Vec::from_iter(url.split(':').take(2)).join(":").to_lowercase();

        let from = match (properties.take("dbtable"), properties.take("query")) {
            (Some(table), None) if !table.trim().is_empty() => table.trim().to_owned(),
            (None, Some(query)) => format!("({}\n) firesteel_query", query.trim().trim_end_matches(';')),
            (Some(_), Some(_)) => return Err(invalid("give either dbtable or query, not both")),
            _ => return Err(invalid("jdbc needs the option dbtable, or query")),
        };
        if ["keytab", "principal"].map(|name| properties.take(name)).iter().any(Option::is_some) {
            return Err(unsupported("Kerberos", "log in with a password, or by the driver's own properties"));
        }
        let mut count = |name: &str| {
            Ok::<_, firesteel_sources::SourceError>(properties.number(name)?.filter(|count| *count > 0))
        };
        let num_partitions = count("numPartitions")?;
        let fetch_rows = count("fetchsize")?.unwrap_or(FETCH_ROWS_DEFAULT);
        let batch_rows = count("batchsize")?.unwrap_or(BATCH_ROWS_DEFAULT);
        let query_seconds = count("queryTimeout")?.unwrap_or(0);

        let read = ReadOptions::parse(&mut properties, num_partitions, settings)?;
        let mut write = WriteOptions::parse(&mut properties)?;
        write.is_atomic &=
            !properties.take("isolationLevel").is_some_and(|level| level.eq_ignore_ascii_case("none"));
        check_plain(&write, &scheme)?;
        for name in WITHOUT_EFFECT {
            properties.take(name);
        }

        // The driver and the executors open the same connections, so each gets the properties of both.
        let jvm_properties =
            [Jvm::Driver, Jvm::of_tasks(settings)].map(|jvm| jvm.properties(settings)).concat();
        let jvm = JvmOptions {
            jars: Vec::new(),
            java_home: settings.get(JAVA_HOME.about.name).map(PathBuf::from),
            time_zone: crate::time::zone_of_drivers(settings).unwrap_or_else(|| "UTC".to_owned()),
            properties: jvm_properties.into_iter().map(Secret::new).collect(),
            directory: settings.get(WORKING_DIRECTORY.about.name).map(PathBuf::from),
        };
        let vendor = Vendor::of(&scheme);
        let database = Database {
            jvm,
            scheme,
            url: Secret::new(url),
            driver_class: properties.take("driver").unwrap_or_default(),
            properties: as_spelled(properties, options.get("connection").map(|_| settings)),
            query_seconds,
            session_init: read.session_init.clone(),
        };
        Ok(Some(Self { database, vendor, from, num_partitions, fetch_rows, batch_rows, read, write }))
    }

    pub fn scheme(&self) -> &str {
        &self.database.scheme
    }

    /// `jars` have the driver. `java_home` counts unless the settings name one.
    #[must_use]
    pub fn with_jvm(mut self, jars: Vec<Jar>, java_home: Option<&str>) -> Self {
        let jvm = &mut self.database.jvm;
        jvm.jars = jars;
        jvm.java_home = jvm.java_home.take().or(java_home.map(PathBuf::from));
        self
    }

    /// For people.
    pub(super) fn name(&self) -> &str {
        if self.from.contains('(') { "(query)" } else { &self.from }
    }

    /// The same for all reads and writes of one table. Drivers have their own syntax for logins, so it does not show the URL.
    pub fn address(&self) -> String {
        let url = without_password(&[("url".to_owned(), self.database.url.expose().to_owned())].into());
        let database = hex(&Sha256::digest(url.get("url").map_or("", String::as_str))[..4]);
        format!("{ADDRESS}{}-{database}/{}", self.scheme().trim_start_matches("jdbc:"), self.name())
    }
}

fn check_plain(write: &WriteOptions, scheme: &str) -> Result<()> {
    let ours = [
        ("keys or onConflict", !write.keys.is_empty() || write.on_conflict != OnConflict::Fail),
        ("sequenceBy", !write.sequence_by.is_empty()),
        ("writeId or resume", write.write_id.is_some() || write.resume),
        ("cascadeTruncate", write.cascade_truncate),
    ];
    ours.into_iter().find(|(_, is_set)| *is_set).map_or(Ok(()), |(option, _)| {
        Err(unsupported(format!("{option} for {scheme}"), "it needs PostgreSQL, MySQL or SQLite"))
    })
}

/// Drivers tell `timezoneAsRegion` from `timezoneasregion`. `settings` have the spellings of a named connection.
fn as_spelled(mut properties: Properties, settings: Option<&Settings>) -> BTreeMap<String, Secret> {
    let listed = properties.take(SPELLINGS).unwrap_or_default();
    let spelled = |name: &str| {
        let of_connection = settings
            .into_iter()
            .flat_map(Settings::keys)
            .filter_map(|key| key.get(key.len().checked_sub(name.len())?..));
        let found = listed.lines().chain(of_connection).find(|spelled| spelled.eq_ignore_ascii_case(name));
        // Spark passes these two in lower case.
        found.filter(|_| !["user", "password"].contains(&name)).unwrap_or(name).to_owned()
    };
    properties.unread_values().iter().map(|(name, value)| (spelled(name), Secret::new(value))).collect()
}
