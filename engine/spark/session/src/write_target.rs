//! A write into an existing table may repeat its format, location, partitions and buckets, and change none.

use crate::StatementContext;
use crate::catalog::Table;
use crate::connector::SparkTable;
use firesteel_sources::warehouse::normalized;
use firesteel_spark_files::address_of;
use firesteel_spark_tree::{Buckets, Condition};

pub const LOCATION_MISMATCH: &str = "INVALID_LOCATION";
pub const PARTITIONING_MISMATCH: &str = "TABLE_PARTITIONING_MISMATCH";

const MISMATCH_SQLSTATE: &str = "42KD7";

/// What a write says of its table. What it leaves out is not checked.
#[derive(Default)]
pub struct ClaimedLayout<'a> {
    pub format: Option<&'a str>,
    pub path: Option<&'a str>,
    pub partition_by: &'a [String],
    pub buckets: Option<&'a Buckets>,
}

impl ClaimedLayout<'_> {
    pub fn check(&self, cx: &StatementContext<'_>, table: &dyn SparkTable) -> Result<(), Condition> {
        self.check_format(cx, table.entry())
            .and_then(|()| self.check_path(cx, table.entry()))
            .and_then(|()| self.check_partitioning(cx, table))
            .map_err(|error| table.own_condition(error))
    }

    fn check_format(&self, cx: &StatementContext<'_>, table: &Table) -> Result<(), Condition> {
        let Some((given, files)) = self.format.zip(table.files()) else { return Ok(()) };
        // `hive` stands for whatever the table is stored as.
        if given.eq_ignore_ascii_case("hive") || cx.connectors().is_same_format(&files.format, given) {
            return Ok(());
        }

        cx.check_format(given)?;
        // As in Spark, a catalog with one format takes the name of any format that exists.
        if table.catalog_name().is_some_and(|catalog| cx.connector_of_catalog(catalog).is_some()) {
            return Ok(());
        }

        let message =
            format!("`{}` is a table of {}, not of {given}; leave the format out", table.name, files.format);
        Err(Condition::new("TABLE_FORMAT_MISMATCH", MISMATCH_SQLSTATE, message))
    }

    fn check_path(&self, cx: &StatementContext<'_>, table: &Table) -> Result<(), Condition> {
        let Some(path) = self.path else { return Ok(()) };
        let given = cx.location(path)?;
        let own = table.location();
        if normalized(&given) == normalized(own) || address_of(own).ok() == Some(address_of(&given)?) {
            return Ok(());
        }

        let message =
            format!("`{}` lies in another location than the option `path` says; leave that out", table.name);
        Err(Condition::new(LOCATION_MISMATCH, "42K05", message))
    }

    fn check_partitioning(&self, cx: &StatementContext<'_>, table: &dyn SparkTable) -> Result<(), Condition> {
        let name = &table.entry().name;
        let mut own = table.entry().partition_by();

        if let Some(given) = self.buckets {
            // A lake table has its buckets as the last partition field.
            let as_field = format!("bucket({}, {})", given.count, given.columns.join(", "));
            match (table.entry().buckets(), own) {
                (Some(buckets), _) if are_same_buckets(&buckets, given) => {}
                (None, [rest @ .., last])
                    if given.sorted_by.is_empty() && last.eq_ignore_ascii_case(&as_field) =>
                {
                    own = rest
                }
                _ => {
                    let message = format!("`{name}` does not have these buckets; leave bucketBy out");
                    return Err(Condition::new("TABLE_BUCKETING_MISMATCH", MISMATCH_SQLSTATE, message));
                }
            }
        }

        if self.partition_by.is_empty()
            || are_same_names(self.partition_by, own)
            || table.is_partitioned_by(cx, self.partition_by)?
        {
            return Ok(());
        }
        let message = match own {
            [] => format!("`{name}` is not partitioned by these columns; leave partitionBy out"),
            _ => format!("`{name}` is partitioned by ({}); leave partitionBy out", own.join(", ")),
        };
        Err(Condition::new(PARTITIONING_MISMATCH, MISMATCH_SQLSTATE, message))
    }
}

pub(crate) fn are_same_names(one: &[String], other: &[String]) -> bool {
    one.iter().map(|name| name.to_lowercase()).eq(other.iter().map(|name| name.to_lowercase()))
}

fn are_same_buckets(one: &Buckets, other: &Buckets) -> bool {
    one.count == other.count
        && are_same_names(&one.columns, &other.columns)
        && are_same_names(&one.sorted_by, &other.sorted_by)
}
