//! The plan that writes the new files of a transaction.

use super::LakeScanner;
use super::functions::partition_value;
use super::scan::renamed;
use super::writer::{FileEncoder, LakeWriter};
use arrow::compute::SortOptions;
use async_trait::async_trait;
use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection};
use firesteel_lake::definition::{id_of, without_positions};
use firesteel_lake::statistics::FooterIds;
use firesteel_lake::{
    DataFile, Definition, FileEncoding, FileIO, FileSpec, LakeTable, Location, Overwrite, Transaction,
    Transform,
};
use firesteel_operators::{Arrangement, Spread};
use firesteel_sources::codec::from_json;
use firesteel_sources::write::{CommitMessage, CommitProtocol, Committer, WritePlan, WriteRun};
use firesteel_spark_files::Files;
use firesteel_spark_files::options::{self, either};
use firesteel_spark_files::scan::{Kind, arrow, failed};
use firesteel_spark_files::write::parquet::Layout;
use firesteel_spark_files::write::{Codec, OldValues, with_names};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use serde::de::DeserializeOwned;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

/// The column that says what has happened to a row of a change feed.
pub const CHANGE_TYPE: &str = "_change_type";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    Data,
    /// Data whose rows have their [lineage](LakeTable::lineage_columns) behind the table's columns, if it keeps one.
    Rewritten,
    /// Of the change feed: the rows have [`CHANGE_TYPE`] behind the table's columns.
    Changes,
}

impl FileKind {
    pub fn extra_columns(self, table: &dyn LakeTable) -> Vec<Field> {
        match self {
            Self::Data => Vec::new(),
            Self::Rewritten => table.lineage_columns().map(Vec::from).unwrap_or_default(),
            Self::Changes => vec![Field::new(CHANGE_TYPE, DataType::String, true)],
        }
    }
}

/// Has the transaction replace files, whose partitions it compares as this session reads them.
pub fn set_overwrite(
    files: &Files<'_>,
    transaction: &mut Transaction,
    scope: Overwrite,
) -> Result<(), Condition> {
    let scanner = LakeScanner::new(files, transaction.base(), transaction.definition(), &Options::new())?;
    transaction.overwrite = Some(scope);
    transaction.partition_of = Arc::new(move |file| scanner.partition(file));
    Ok(())
}

/// Keeps the files of a write for its transaction.
#[derive(Debug)]
pub struct WrittenFiles<F = DataFile> {
    io: FileIO,
    directory: String,
    files: Mutex<Vec<F>>,
}

impl<F> WrittenFiles<F> {
    pub(super) fn of(transaction: &Transaction) -> Result<Self, Condition> {
        let directory = transaction.base().layout(transaction.definition())?.directory;
        Ok(Self { io: transaction.base().io().clone(), directory, files: Mutex::default() })
    }

    pub fn take(&self) -> Vec<F> {
        std::mem::take(&mut self.files.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[async_trait]
impl<F: Clone + std::fmt::Debug + DeserializeOwned + Send + 'static> Committer for WrittenFiles<F> {
    async fn begin(&self, _: &WriteRun, _: &RuntimeEnv) -> Result<()> {
        Ok(())
    }

    async fn commit(&self, _: &WriteRun, messages: &[CommitMessage], _: &RuntimeEnv) -> Result<()> {
        let files = messages
            .iter()
            .map(|message| from_json::<Vec<F>>(&message.payload))
            .collect::<Result<Vec<_>>>()?;
        *self.files.lock().unwrap_or_else(PoisonError::into_inner) = files.concat();
        Ok(())
    }

    async fn abort(&self, run: &WriteRun, _: &RuntimeEnv) {
        let (Ok(root), Ok(files)) = (Location::parse(&self.directory), self.io.list(&self.directory).await)
        else {
            return;
        };
        let own = files
            .into_iter()
            .filter(|file| file.location.filename().is_some_and(|name| name.contains(&run.id)));
        self.io
            .discard(
                own.map(|file| Location { store: root.store.clone(), path: file.location }.address())
                    .collect(),
            )
            .await;
    }

    fn shared_directory(&self) -> Option<PathBuf> {
        let location = Location::parse(&self.directory).ok().filter(Location::is_local)?;
        Some(PathBuf::from(format!("/{}", location.path)))
    }
}

fn number<T: std::str::FromStr>(name: &str, text: Option<&String>) -> Result<Option<T>, Condition> {
    text.map(|text| text.trim().parse().map_err(|_| options::invalid(format!("{name} is no number"))))
        .transpose()
}

/// Applies the options of a write to `spec`. Returns those for Parquet's writer, with the table's defaults.
fn tune(spec: &mut FileSpec, definition: &Definition, options: &Options) -> Result<Options, Condition> {
    const TARGET_BYTES: &str = "target-file-size-bytes";
    spec.target_bytes = number(TARGET_BYTES, options.get(TARGET_BYTES))?.unwrap_or(spec.target_bytes);
    spec.shuffles =
        options.get("distribution-mode").map_or(spec.shuffles, |mode| !mode.eq_ignore_ascii_case("none"));

    let mut tuning = options.clone();
    let compression = either(options, &["compression", "compression-codec"]).unwrap_or(&spec.compression);
    tuning.insert("compression".to_owned(), compression.to_owned());
    for (option, property) in [
        ("parquet.block.size", "write.parquet.row-group-size-bytes"),
        ("parquet.page.size", "write.parquet.page-size-bytes"),
    ] {
        if let Some(bytes) = definition.property(property) {
            tuning.entry(option.to_owned()).or_insert_with(|| bytes.to_owned());
        }
    }
    Ok(tuning)
}

/// A write of rows that have the table's physical columns. `partition_columns` has an index for each
/// partition field.
pub(super) fn plan(
    files: &Files<'_>,
    transaction: &Transaction,
    kind: FileKind,
    options: &Options,
    partition_columns: Vec<usize>,
    mut arrangement: Arrangement,
    committer: Arc<dyn Committer>,
) -> Result<WritePlan, Condition> {
    let table = transaction.base();
    let definition = transaction.definition();
    let layout = table.layout(definition)?;
    let physical = table.columns(definition)?.physical;

    let mut columns = without_positions(&physical);
    columns.extend(kind.extra_columns(table.as_ref()));
    let mut stored = Vec::from_iter(0..columns.len());
    let mut partitioning =
        Vec::from_iter(definition.partitioning.iter().cloned().zip(partition_columns.clone()));

    let (encoder, codec, parquet, statistics) = match layout.encoding {
        FileEncoding::Plain { statistics } => {
            const WRITES_IDS: &str = "spark.sql.parquet.fieldId.write.enabled";
            if columns.iter().any(|column| id_of(column).is_some()) && !files.flag(WRITES_IDS, true) {
                return Err(options::invalid(format!("a table with column mapping needs {WRITES_IDS}=true")));
            }
            if kind == FileKind::Data {
                arrangement.rebalance(&partition_columns);
            }
            stored.retain(|index| !partition_columns.contains(index));
            partitioning.iter_mut().for_each(|(field, index)| field.name.clone_from(&columns[*index].name));

            let statistics =
                if kind == FileKind::Changes { FooterIds::Named(Vec::new()) } else { statistics };
            let encoder = FileEncoder::Plain(OldValues::of(Kind::Parquet, files));
            let codec = Codec::of(Kind::Parquet, options, files)?;
            (encoder, codec, Layout::of(options, files)?, statistics)
        }
        FileEncoding::Specified(mut spec) => {
            let tuning = tune(&mut spec, definition, options)?;
            let is_free =
                matches!(arrangement.spread, Spread::Any | Spread::Free) && arrangement.file.is_none();
            if spec.shuffles && is_free && !partition_columns.is_empty() {
                arrangement.spread = Spread::By(partition_columns.clone());
            }

            let codec = Codec::of(Kind::Parquet, &tuning, files)?;
            let parquet = Layout::of(&tuning, files)?.with_standard_types();
            (FileEncoder::Specified(spec), codec, parquet, FooterIds::Stored)
        }
    };

    // The rows of one file follow each other, so that one is open at a time.
    let by_file = arrangement.file.iter().chain(&partition_columns).map(|at| (*at, SortOptions::default()));
    arrangement.order.splice(..0, by_file.collect::<Vec<_>>());

    let rows_max =
        options.get("maxrecordsperfile").or(files.settings.get("spark.sql.files.maxRecordsPerFile"));
    let rows_max = number::<i64>("maxRecordsPerFile", rows_max)?.filter(|rows| *rows > 0);
    let subdirectory = table.format().change_directory(definition).filter(|_| kind == FileKind::Changes);
    let writer = LakeWriter {
        format: table.format().name().to_owned(),
        directory: layout.directory,
        subdirectory: subdirectory.map(str::to_owned),
        encoder,
        codec,
        parquet,
        statistics,
        columns: DataType::Struct(stored.iter().map(|index| columns[*index].clone()).collect()).json(),
        stored,
        partitioning,
        file: arrangement.file,
        rows_max: rows_max.map_or(u64::MAX, i64::unsigned_abs),
    };
    Ok(WritePlan {
        schema: arrow(&columns),
        writer: Arc::new(writer),
        commit: CommitProtocol::Committer(committer),
        arrangement,
    })
}

/// The plan that writes files for a transaction, and where they are once it has run. `input` has the table's columns, and behind
/// them those that arrange the rows.
pub fn lake_write_plan(
    files: &Files<'_>,
    transaction: &Transaction,
    kind: FileKind,
    options: &Options,
    mut input: LogicalPlan,
    arrangement: Arrangement,
) -> Result<(LogicalPlan, Arc<WrittenFiles>), Condition> {
    let (definition, written) = (transaction.definition(), Arc::new(WrittenFiles::of(transaction)?));
    let mut columns: Vec<Expr> = input.schema().columns().into_iter().map(Expr::Column).collect();

    let has_plain_files = transaction.base().format().rules().has_plain_files;
    let own = transaction.base().columns(definition)?;
    for ((column, logical), physical) in columns.iter_mut().zip(&own.logical).zip(&own.physical) {
        if has_plain_files && is_mapped(logical, physical) {
            *column = renamed(column.clone(), logical, physical, files.session)?
                .alias(format!("physical {}", physical.name));
        }
    }

    let mut partition_columns = Vec::new();
    for (number, field) in definition.partitioning.iter().enumerate() {
        let source = definition.find(field.source_id).filter(|(_, source)| {
            has_plain_files || field.transform.result_type(&source.data_type).is_some()
        });
        let source = source.and_then(|(path, _)| {
            Some((definition.columns.iter().position(|column| column.name == path[0])?, path))
        });
        let value = match (source, &field.transform) {
            (Some((at, path)), Transform::Identity) if path.len() == 1 => {
                partition_columns.push(at);
                continue;
            }
            (_, Transform::Void) => {
                datafusion::logical_expr::lit(datafusion::common::ScalarValue::Int32(None))
            }
            (Some((at, path)), transform) => partition_value(columns[at].clone(), transform, &path[1..]),
            (None, transform) => {
                return Err(Condition::unsupported(format!(
                    "writing the partition field {}, which is a {transform},",
                    field.name
                )));
            }
        };
        partition_columns.push(columns.len());
        columns.push(value.alias(format!("partition value {number}")));
    }
    if columns.iter().any(|column| !matches!(column, Expr::Column(_))) {
        input = LogicalPlan::Projection(Projection::try_new(columns, Arc::new(input)).map_err(failed)?);
    }
    let plan =
        plan(files, transaction, kind, options, partition_columns, arrangement, Arc::clone(&written) as _)?;
    Ok((with_names(plan, input, true)?, written))
}

/// Whether files have other names for the fields inside this column.
pub(super) fn is_mapped(logical: &Field, physical: &Field) -> bool {
    arrow_type(&logical.data_type) != arrow_type(&physical.data_type)
}
