//! Files as Spark reads and writes them.
//!
//! Everything here looks at files before it makes a plan, so it is async and belongs before the resolver, or on a thread that may block.

mod avro;
mod codec;
mod csv;
mod excel;
pub mod file_names;
mod format;
mod infer;
pub mod instants;
mod ipc;
mod json;
pub mod literal;
pub mod options;
mod orc;
mod patterns;
pub mod place;
mod records;
mod registered;
mod rows;
pub mod scan;
mod stream;
mod text;
pub mod typed;
pub mod write;

pub use avro::{columns_of as avro_columns, decode_records as decode_avro_records};
pub use codec::{FILES_CODEC, ReaderCodec};
pub use format::FileFormat;
pub use place::directory;
pub use registered::file_type;
pub use scan::{FILE_NUMBER, KeysAsViews, PruneNestedFields, Scan, check_names, files_of};
pub use stream::{FileListing, Location};
pub use write::{FileWrite, check_partition_collation, discarded};

use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use firesteel_sources::format::Run;
use firesteel_spark_functions::Session;
use firesteel_spark_tree::{Condition, DataType, Options};
use std::collections::BTreeMap;

/// A path as [`files_of`] spells it.
pub fn address_of(path: &str) -> Result<String, Condition> {
    let address = place::Address::parse(path)?;
    Ok(format!("{}{}", address.store.as_str(), address.path()?))
}

/// `parquet` for `Parquet` and for the name of its class. A format that is not Spark's own keeps its name.
pub fn format_name(format: &str) -> String {
    scan::Kind::named(format).map_or_else(|| format.to_lowercase(), |kind| kind.registry_name().to_owned())
}

/// A session's way to files.
#[derive(Clone, Copy)]
pub struct Files<'a> {
    pub session: &'a Session,
    /// Its runtime has the object stores.
    pub state: &'a SessionState,
    /// `spark.sql.…`, as far as they were set.
    pub settings: &'a BTreeMap<String, String>,
    pub run: &'a Run<'a>,
    /// Tells the user something that is no error.
    pub notify: &'a (dyn Fn(String) + Send + Sync),
}

impl<'a> Files<'a> {
    /// Fails unless the session's registry has the format.
    pub fn check_format(&self, name: &str) -> Result<(), Condition> {
        match scan::Kind::named(name) {
            Some(_) => Ok(()),
            None => registered::format(self, name).map(drop),
        }
    }

    fn format_or_default(&self, format: Option<&'a str>) -> &'a str {
        format.or(self.settings.get("spark.sql.sources.default").map(String::as_str)).unwrap_or("parquet")
    }

    /// Whether a setting has been set to this value.
    fn is(&self, key: &str, value: &str) -> bool {
        self.settings.get(key).is_some_and(|set| set.trim().eq_ignore_ascii_case(value))
    }

    pub fn flag(&self, key: &str, default: bool) -> bool {
        if default { !self.is(key, "false") } else { self.is(key, "true") }
    }

    fn infers_ntz(&self) -> bool {
        self.is("spark.sql.timestampType", "TIMESTAMP_NTZ")
    }

    /// `spark.read`: finds the files and what columns they have. Fails where Spark would before any row is read.
    pub async fn read(
        &self,
        format: Option<&str>,
        schema: Option<&DataType>,
        options: &Options,
        paths: &[String],
    ) -> Result<Scan, Condition> {
        scan::read(self, format, schema, options, paths).await
    }

    /// `df.write`: `input` has the columns of `write`, in their order. The plan that comes back writes and
    /// commits the rows; there is none where the mode says to leave the target alone.
    pub async fn write(
        &self,
        format: &str,
        input: LogicalPlan,
        write: FileWrite<'_>,
    ) -> Result<Option<LogicalPlan>, Condition> {
        write::write(self, format, input, write).await
    }
}

/// Whether this crate reads and writes the format itself, and not a registered one.
pub fn is_built_in(format: &str) -> bool {
    scan::Kind::named(format).is_some()
}
