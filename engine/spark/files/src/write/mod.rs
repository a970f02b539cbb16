//! From rows and what the user says of a target to a plan that writes.

mod calendar;
mod csv;
mod file;
mod json;
mod packing;
pub mod parquet;
mod values;
mod writer;

pub use calendar::OldValues;
pub use file::Codec;
pub use values::text as partition_text;
pub(crate) use writer::FileWriter;

use crate::place::{self, Address};
use crate::scan::{Kind, arrow, check_names, check_types, failed};
use crate::{Files, registered};
use ::arrow::compute::SortOptions;
use datafusion::common::{Column, DFSchema};
use datafusion::logical_expr::{Expr, LogicalPlan, Projection};
use firesteel_operators::Arrangement;
use firesteel_sources::SaveMode;
use firesteel_sources::directory::{DirectoryTarget, DirectoryWrite};
use firesteel_sources::files::lake::LakeTable;
use firesteel_sources::write::{CatalogChange, CommitProtocol, WritePlan, directory_write};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use std::sync::Arc;

pub async fn write(
    files: &Files<'_>,
    format: &str,
    input: LogicalPlan,
    output: FileWrite<'_>,
) -> Result<Option<LogicalPlan>, Condition> {
    let plan = match Kind::named(format) {
        Some(kind) => output.plan(files, kind).await?,
        None => registered::write(files, format, output).await?,
    };
    plan.map(|plan| with_names(plan, input, Kind::named(format).is_some())).transpose()
}

/// For the format `noop`: all columns are computed, and only a bit for each row goes to the driver.
pub fn discarded(input: LogicalPlan) -> datafusion::error::Result<LogicalPlan> {
    let columns = input.schema().columns().into_iter().map(Expr::Column);
    let bit =
        firesteel_spark_functions::own_call("discard", &::arrow::datatypes::DataType::Boolean, columns)?;
    Projection::try_new(vec![bit.alias("discarded")], Arc::new(input)).map(LogicalPlan::Projection)
}

/// The statement that writes `input`. A [`FileWriter`] also reads the column that numbers a row's file.
pub fn with_names(
    mut plan: WritePlan,
    input: LogicalPlan,
    has_file_writer: bool,
) -> Result<LogicalPlan, Condition> {
    // Columns get the names that readers shall see. Those behind them arrange the rows.
    let named = |(at, column): (usize, Column)| match plan.schema.fields().get(at) {
        Some(field) => Expr::Column(column).alias(field.name()),
        None => Expr::Column(column),
    };
    let named: Vec<Expr> = input.schema().columns().into_iter().enumerate().map(named).collect();
    // DataFusion would look each column up among all others for the schema.
    let fields =
        input.schema().iter().enumerate().map(|(at, (table, field))| match plan.schema.fields().get(at) {
            Some(named) => (None, Arc::new(field.as_ref().clone().with_name(named.name()))),
            None => (table.cloned(), Arc::clone(field)),
        });
    let schema =
        DFSchema::new_with_metadata(fields.collect(), input.schema().metadata().clone()).map_err(failed)?;
    let input = Projection::try_new_with_schema(named, Arc::new(input), Arc::new(schema)).map_err(failed)?;
    let input = LogicalPlan::Projection(input);
    if has_file_writer {
        let fields = input.schema().fields().iter().map(|field| field.as_ref().clone().with_nullable(true));
        plan.schema = Arc::new(::arrow::datatypes::Schema::new(fields.collect::<Vec<_>>()));
    }
    Ok(plan.logical(input))
}

/// What is said of a write.
pub struct FileWrite<'a> {
    pub path: &'a str,
    pub mode: &'a SaveMode,
    pub partition_by: &'a [String],
    pub options: &'a Options,
    pub columns: &'a [Field],
    pub arrangement: Arrangement,
    /// The payload of each message names the partitions of a task's files, one a line.
    pub change: Option<Arc<dyn CatalogChange>>,
    /// `path` is the directory of the partition that all rows are in.
    pub is_one_partition: bool,
    /// Whether the warehouse keeps a copy of what is there, so that even a lake table may be overwritten.
    pub is_undoable: bool,
}

impl FileWrite<'_> {
    /// For files in a directory.
    pub async fn plan(self, files: &Files<'_>, kind: Kind) -> Result<Option<WritePlan>, Condition> {
        if kind == Kind::Excel {
            return Err(crate::excel::no_writing());
        }
        let address = Address::parse(self.path)?;
        let store = place::store(files.state, &address.store)?;
        let needs_new = matches!(self.mode, SaveMode::ErrorIfExists | SaveMode::Ignore);
        if needs_new && place::exists(files.state, &address).await? {
            if *self.mode == SaveMode::Ignore {
                return Ok(None);
            }
            let path = address.shown();
            let message = format!(
                "{path} already exists; mode(\"overwrite\") replaces it, mode(\"append\") adds to it"
            );
            return Err(Condition::new("PATH_ALREADY_EXISTS", "42K04", message).with("outputPath", path));
        }
        if !needs_new
            && !self.is_undoable
            && let Some(table) = LakeTable::around(store.as_ref(), &address.path()?).await
        {
            let (path, format, name) = (address.shown(), table.format, table.format_name());
            let relation = if table.directory == address.path()? { "is" } else { "lies in" };
            let harm = match self.mode {
                SaveMode::Overwrite => "which plain files would destroy",
                _ => "which would never show these rows",
            };
            let message = format!(
                "{path} {relation} a table of {format}, {harm}; write with format(\"{name}\"), or elsewhere"
            );
            return Err(Condition::new(
                if name == "delta" { "DELTA_INVALID_FORMAT" } else { "LAKE_INVALID_FORMAT" },
                "42000",
                message,
            ));
        }
        let mut columns = self.columns.to_vec();
        let partition_by = partition_indexes(self.partition_by, &columns, files.session.case_sensitive)?;
        let is_data = |at: &usize| !partition_by.contains(at);
        let data: Vec<Field> = (0..columns.len()).filter(is_data).map(|at| columns[at].clone()).collect();
        check_names(&columns, files.session.case_sensitive)?;
        check_types(&data, kind, true)?;
        if kind == Kind::Text && data.len() != 1 {
            let message = format!("text files have one column, and there are {}", data.len());
            return Err(Condition::new("UNSUPPORTED_FEATURE.TEXT_WITH_SEVERAL_COLUMNS", "0A000", message)
                .raised_as("org.apache.spark.sql.AnalysisException"));
        }
        // Directories are named as partitionBy spells them.
        for (at, name) in partition_by.iter().zip(self.partition_by) {
            columns[*at].name.clone_from(name);
        }
        let mut arrangement = self.arrangement;
        arrangement.rebalance(&partition_by);
        // The rows of one file follow each other, so that one is open at a time.
        let by_file = arrangement.file.iter().chain(&partition_by).map(|at| (*at, SortOptions::default()));
        arrangement.order.splice(..0, by_file.collect::<Vec<_>>());
        let mut writer = FileWriter::new(kind, self.options, files, data, partition_by, arrangement.file)?;
        writer.is_one_partition = self.is_one_partition;
        writer.names_partitions = self.change.is_some();

        let path = address.path()?;
        let names_outermost = matches!(self.mode, SaveMode::OverwriteWhere(values)
            if values.len() <= self.partition_by.len() && values.iter().zip(self.partition_by).all(|((named, _), column)| named == column));
        let write = DirectoryWrite {
            has_exact_names: self.change.is_some(),
            names_outermost,
            ..directory_write(self.mode, true)
        };
        let target = DirectoryTarget { store: address.store, path, write };
        let commit = match self.change {
            Some(change) => CommitProtocol::CatalogedDirectory(target, change),
            None => CommitProtocol::Directory(target),
        };
        Ok(Some(WritePlan { schema: arrow(&columns), writer: Arc::new(writer), commit, arrangement }))
    }
}

/// Which columns become directories.
pub fn partition_indexes(
    names: &[String],
    columns: &[Field],
    case_sensitive: bool,
) -> Result<Vec<usize>, Condition> {
    let place = |name: &String| {
        let same = |field: &Field| match case_sensitive {
            true => field.name == *name,
            false => field.name.to_lowercase() == name.to_lowercase(),
        };
        columns.iter().position(same).ok_or_else(|| {
            let names: Vec<&str> = columns.iter().map(|field| field.name.as_str()).collect();
            let message =
                format!("there is no column {name} for partitionBy; there are {}", names.join(", "));
            Condition::new("_LEGACY_ERROR_TEMP_1155", "42000", message).with("col", name.as_str())
        })
    };
    let places = names.iter().map(place).collect::<Result<Vec<_>, _>>()?;
    if !places.is_empty() && places.len() == columns.len() {
        let message = "all columns are in partitionBy, and files need one";
        return Err(Condition::new("ALL_PARTITION_COLUMNS_NOT_ALLOWED", "KD005", message));
    }
    places.iter().try_for_each(|at| check_partition_collation(&columns[*at]))?;
    let is_simple = |at: &&usize| {
        !matches!(
            columns[**at].data_type,
            DataType::Array { .. }
                | DataType::Map { .. }
                | DataType::Struct(_)
                | DataType::Binary
                | DataType::UserDefined(_)
        )
    };
    match places.iter().find(|at| !is_simple(at)) {
        Some(at) => {
            let message = format!("the column {} has no text for the name of a directory", columns[*at].name);
            Err(Condition::new("INVALID_PARTITION_COLUMN_DATA_TYPE", "0A000", message))
        }
        None => Ok(places),
    }
}

/// Equal values would lie in several directories.
pub fn check_partition_collation(column: &Field) -> Result<(), Condition> {
    if !column.has_collation() {
        return Ok(());
    }
    let message = format!(
        "the partition column {} has a collation; partition by lower() of it, with COLLATE UTF8_BINARY",
        column.name
    );
    Err(Condition::new("INVALID_PARTITION_COLUMN_DATA_TYPE", "0A000", message))
}

/// Whether the format writes a file for each partition of a DataFrame, with its number in the name.
pub fn numbers_files(format: &str) -> bool {
    Kind::named(format).is_some_and(|kind| kind != Kind::Excel)
}
