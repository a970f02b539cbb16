//! From rows and what the user says of a target to a plan that writes.

mod csv;
mod file;
mod json;
mod target;
mod values;
mod writer;

pub use writer::FileWriter;

use crate::place::{self, Address};
use crate::scan::{Kind, check_names, check_types, failed};
use crate::{Files, options};
use arrow::compute::SortOptions;
use datafusion::common::{Column, TableReference};
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::dml::InsertOp;
use datafusion::logical_expr::{DmlStatement, Expr, LogicalPlan, LogicalPlanBuilder, WriteOp};
use datafusion::object_store::path::Path;
use datafusion::object_store::{self, ObjectStore, ObjectStoreExt};
use firesteel_operators::{Arrangement, PUBLICATION, Place, Publication, Replaced};
use firesteel_spark_tree::{Condition, DataType, Field, InsertTarget, Options, SaveMode, Write, WriteTarget};
use std::sync::Arc;
use target::TargetTable;

/// Before a column's name in lower case, an option with its value: `INSERT OVERWRITE … PARTITION (a = 1)` replaces only these directories.
pub const STATIC_PARTITION: &str = "static partition ";

/// A write that is ready to run.
#[derive(Debug)]
pub struct Writing {
    /// Writes when it runs, and gives the number of rows. All of it appears at its end, or nothing does. `None`: there is nothing to do,
    /// because the target exists and is to be left alone.
    pub plan: Option<LogicalPlan>,
    target: Option<(Arc<dyn ObjectStore>, Path)>,
}

impl Writing {
    /// When the plan has run well. Executors write beside the target and publish the files themselves; a process that has run the plan alone
    /// leaves that to this.
    pub async fn finish(self) -> Result<(), Condition> {
        let (Some((store, target)), Some(_)) = (self.target, self.plan) else { return Ok(()) };
        let file = target.clone().join(PUBLICATION);
        let text = match store.get(&file).await {
            Ok(found) => found.bytes().await.map_err(|error| failed(error.into()))?,
            Err(object_store::Error::NotFound { .. }) => return Ok(()),
            Err(error) => return Err(failed(error.into())),
        };
        let publication = Publication::from_json(&text)
            .ok_or_else(|| options::invalid(format!("/{file} does not say what is to be done there")))?;
        publication.publish(store.as_ref(), &target).await.map(drop).map_err(|error| failed(error.into()))
    }
}

pub async fn write(
    files: &Files<'_>,
    input: LogicalPlan,
    columns: &[Field],
    arrangement: Arrangement,
    write: &Write,
) -> Result<Writing, Condition> {
    match &write.target {
        WriteTarget::Path(path) => {
            let output = Output {
                format: write.format.as_deref(),
                mode: write.mode,
                partition_by: &write.partition_by,
                options: &write.options,
                arrangement,
            };
            if !write.sort_by.is_empty() {
                return Err(Condition::unsupported("sortBy without a table (sortWithinPartitions is)"));
            }
            let address = Address::parse(path)?;
            let target = (place::store(files.state, &address.store)?, address.path()?);
            Ok(Writing { plan: output.plan(files, input, columns, &address).await?, target: Some(target) })
        }
        WriteTarget::None => Ok(Writing { plan: Some(input), target: None }),
        WriteTarget::Table(name) | WriteTarget::Insert(InsertTarget { table: name, .. }) => {
            Err(options::invalid(format!("{} is a table, whose path is to be written", name.join("."))))
        }
    }
}

/// Files in a directory.
struct Output<'a> {
    format: Option<&'a str>,
    mode: SaveMode,
    partition_by: &'a [String],
    options: &'a Options,
    arrangement: Arrangement,
}

impl Output<'_> {
    async fn plan(
        &self,
        files: &Files<'_>,
        input: LogicalPlan,
        columns: &[Field],
        address: &Address,
    ) -> Result<Option<LogicalPlan>, Condition> {
        let default = files.settings.get("spark.sql.sources.default").map(String::as_str);
        let kind = Kind::of(self.format.or(default).unwrap_or("parquet"))?;
        let target = Place { store: address.store.clone(), directory: address.path()? };
        if matches!(self.mode, SaveMode::ErrorIfExists | SaveMode::Ignore)
            && place::exists(files.state, address).await?
        {
            if self.mode == SaveMode::Ignore {
                return Ok(None);
            }
            let path = address.shown();
            let message =
                format!("{path} exists; mode(\"overwrite\") replaces it, mode(\"append\") adds to it");
            return Err(Condition::new("PATH_ALREADY_EXISTS", "42K04", message).with("outputPath", path));
        }
        let partition_by = self.partitions(columns, files.session.case_sensitive)?;
        let is_data = |at: &usize| !partition_by.contains(at);
        let data: Vec<Field> = (0..columns.len()).filter(is_data).map(|at| columns[at].clone()).collect();
        check_names(columns, files.session.case_sensitive)?;
        check_types(&data, kind)?;
        if kind == Kind::Text && data.len() != 1 {
            let message = format!("text files have one column, and there are {}", data.len());
            return Err(Condition::new("UNSUPPORTED_FEATURE.TEXT_WITH_SEVERAL_COLUMNS", "0A000", message)
                .raised_as("org.apache.spark.sql.AnalysisException"));
        }
        let publication = Publication {
            id: uuid::Uuid::new_v4().to_string(),
            replaced: self.replaced(files, &partition_by),
        };
        // Columns get the names that readers shall see: directories those of partitionBy.
        let name = |at: usize| {
            let directory = partition_by.iter().position(|place| *place == at);
            directory.map_or(&columns[at].name, |place| &self.partition_by[place])
        };
        let named = |(at, column): (usize, Column)| match at < columns.len() {
            true => Expr::Column(column).alias(name(at)),
            false => Expr::Column(column),
        };
        let named: Vec<Expr> = input.schema().columns().into_iter().enumerate().map(named).collect();
        let input = LogicalPlanBuilder::from(input)
            .project(named)
            .and_then(LogicalPlanBuilder::build)
            .map_err(failed)?;
        // The rows of one file follow each other, so that one is open at a time.
        let mut arrangement = self.arrangement.clone();
        let by_file = arrangement.file.iter().chain(&partition_by).map(|at| (*at, SortOptions::default()));
        arrangement.order.splice(..0, by_file.collect::<Vec<_>>());
        let writer =
            FileWriter::new(kind, self.options, files, data, partition_by, arrangement.file, publication)?;
        let table = TargetTable::new(Arc::clone(input.schema().inner()), target, writer, arrangement);
        Ok(Some(LogicalPlan::Dml(DmlStatement::new(
            TableReference::bare("files"),
            provider_as_source(Arc::new(table)),
            WriteOp::Insert(InsertOp::Append),
            Arc::new(input),
        ))))
    }

    /// Which columns become directories.
    fn partitions(&self, columns: &[Field], case_sensitive: bool) -> Result<Vec<usize>, Condition> {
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
        let places = self.partition_by.iter().map(place).collect::<Result<Vec<_>, _>>()?;
        if !places.is_empty() && places.len() == columns.len() {
            let message = "all columns are in partitionBy, and files need one";
            return Err(Condition::new("ALL_PARTITION_COLUMNS_NOT_ALLOWED", "KD005", message));
        }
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
                let message =
                    format!("the column {} has no text for the name of a directory", columns[*at].name);
                Err(Condition::new("INVALID_PARTITION_COLUMN_DATA_TYPE", "0A000", message))
            }
            None => Ok(places),
        }
    }

    fn replaced(&self, files: &Files<'_>, partition_by: &[usize]) -> Replaced {
        let mode = self.options.get("partitionoverwritemode");
        let mode = mode.or_else(|| files.settings.get("spark.sql.sources.partitionOverwriteMode"));
        let is_dynamic = mode.is_some_and(|mode| mode.eq_ignore_ascii_case("dynamic"));
        let fixed = |name: &String| {
            let value = self.options.get(&format!("{STATIC_PARTITION}{}", name.to_lowercase()))?;
            Some(place::directory(name, Some(value)))
        };
        let fixed: Vec<String> = self.partition_by.iter().filter_map(fixed).collect();
        match self.mode {
            SaveMode::Overwrite if is_dynamic && fixed.len() < partition_by.len() => Replaced::Partitions,
            SaveMode::Overwrite => Replaced::Within(fixed),
            _ => Replaced::Nothing,
        }
    }
}
