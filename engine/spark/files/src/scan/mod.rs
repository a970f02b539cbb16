//! From what the user says of files to a plan that reads them.

mod catalog_partitions;
mod estimates;
mod field_ids;
mod file_index;
mod keys;
mod literal;
mod nested;
mod parquet;
mod partitions;
mod schemas;
mod surveys;
mod table;
mod views;

pub use catalog_partitions::read_partitions;
pub use field_ids::{by_ids, field_id};
pub use file_index::{FILE_NUMBER, FileIndex, FileStatistics, ScanFilters};
pub use keys::KeysAsViews;
pub use nested::PruneNestedFields;
pub use parquet::ROW_METADATA;
pub use schemas::{arrow, check_names, check_types, repeated};

use crate::Files;
use crate::place::{self, Found, Listing};
use crate::records::RecordOptions;
use crate::text::{self, Format, TextReadOptions};
use crate::typed::{self, Typed};
use crate::{csv, excel, infer, instants, json, options};
use catalog_partitions::CatalogPartitions;
use datafusion::datasource::provider_as_source;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder, col};
use datafusion::object_store::ObjectMeta;
use firesteel_sources::files::listing::WarmUp;
use firesteel_spark_functions::{RecordFormat, XmlSchema};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use std::sync::Arc;
pub use table::{Content, FILE, FILE_FIELDS, FileColumns, FilesTable, file_columns, files_of, input_files};

const SCHEMAS_AT_ONCE: usize = 32;

/// Rows of files.
#[derive(Debug, Clone)]
pub struct Scan {
    /// Its fields are `schema`'s, in the same order, under the same names.
    pub plan: LogicalPlan,
    /// The same, and behind them a struct that describes the file of each row.
    pub with_files: LogicalPlan,
    pub schema: Vec<Field>,
    /// The columns that come from the names of directories.
    pub partition_by: Vec<String>,
    pub has_files: bool,
}

/// What a format's files are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Parquet,
    Csv,
    Json,
    Text,
    Typed(Typed),
    Excel,
    Records(RecordFormat),
}

impl Kind {
    pub const ALL: [Self; 11] = [
        Self::Parquet,
        Self::Typed(Typed::Orc),
        Self::Typed(Typed::Avro),
        Self::Typed(Typed::Arrow),
        Self::Csv,
        Self::Json,
        Self::Text,
        Self::Typed(Typed::BinaryFile),
        Self::Excel,
        Self::Records(RecordFormat::Xml),
        Self::Records(RecordFormat::HiveText),
    ];

    /// By Spark's name or that of a class, such as `org.apache.spark.sql.execution.datasources.orc.OrcFileFormat`.
    pub fn named(name: &str) -> Option<Self> {
        let lower = name.to_lowercase();
        let class = lower.rsplit('.').next().unwrap_or_default();
        let short = class.trim_end_matches("datasourcev2").trim_end_matches("fileformat");
        Self::ALL.into_iter().find(|kind| kind.registry_name() == short)
    }

    pub fn registry_name(self) -> &'static str {
        match self {
            Self::Parquet => "parquet",
            Self::Csv => "csv",
            Self::Json => "json",
            Self::Text => "text",
            Self::Typed(Typed::Orc) => "orc",
            Self::Typed(Typed::Avro) => "avro",
            Self::Typed(Typed::Arrow) => "arrow",
            Self::Typed(Typed::BinaryFile) => "binaryfile",
            Self::Excel => "excel",
            Self::Records(RecordFormat::Xml) => "xml",
            Self::Records(RecordFormat::HiveText) => "hivetext",
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Parquet => "Parquet",
            Self::Csv => "CSV",
            Self::Json => "JSON",
            Self::Text => "Text",
            Self::Typed(format) => format.name(),
            Self::Excel => "Excel",
            Self::Records(RecordFormat::Xml) => "XML",
            Self::Records(RecordFormat::HiveText) => "HiveText",
        }
    }
}

pub async fn read(
    files: &Files<'_>,
    format: Option<&str>,
    schema: Option<&DataType>,
    options: &Options,
    paths: &[String],
) -> Result<Scan, Condition> {
    let schema = match schema {
        Some(DataType::Struct(fields)) => Some(fields.as_slice()),
        Some(other) => return Err(options::invalid(format!("a schema is a struct, not {}", other.sql()))),
        None => None,
    };
    if let Some(schema) = schema {
        schemas::check_names(schema, files.session.case_sensitive)?;
    }
    let one = options.get("path").cloned();
    let paths = if paths.is_empty() { one.as_slice() } else { paths };
    let format = files.format_or_default(format);

    let Some(kind) = Kind::named(format) else {
        return crate::registered::read(files, format, schema, options, paths).await;
    };
    if let Some(schema) = schema {
        schemas::check_types(schema, kind, false)?;
    }
    let found = match (paths, schema) {
        ([], None) => return Err(cannot_infer(kind)),
        ([], Some(_)) => Found {
            store: ObjectStoreUrl::local_filesystem(),
            files: Vec::new(),
            partition_columns: Vec::new(),
        },
        _ if kind == Kind::Parquet => {
            let reading = typed::Options::of(kind, files, options)?;
            let warm_up: &WarmUp<'_> = &|store, listed| parquet::warm_up(files, &reading, store, listed);
            find_with_warm_up(files, schema, options, paths, Some(warm_up)).await?
        }
        _ => find(files, schema, options, paths).await?,
    };

    // Options travel to executors, and this one can be long.
    let options = options.iter().filter(|(name, _)| *name != ONLY_PARTITIONS);
    let options = options.map(|(name, value)| (name.clone(), value.clone())).collect();
    read_found(files, kind, schema, &options, found).await
}

/// An option with the only directories below a table's that are read, one a line.
pub const ONLY_PARTITIONS: &str = "only partitions";

/// An option that says that directories inside those partitions are read, too.
pub const WITH_SUBDIRECTORIES: &str = "with subdirectories";

/// An option with a JSON object. Its members stand in for those that a record of another program lacks.
pub const JSON_DEFAULTS: &str = "json defaults";

/// An option that says that the path is the directory of a table in a catalog. No user's option has a blank.
pub const OF_A_TABLE: &str = "of a table";

fn cannot_infer(kind: Kind) -> Condition {
    let method = if kind == Kind::Excel { "load".to_owned() } else { kind.name().to_lowercase() };
    let message =
        format!("no file says which columns there are; name them: spark.read.schema(…).{method}(…)");
    Condition::new("UNABLE_TO_INFER_SCHEMA", "42KD9", message).with("format", kind.name())
}

pub async fn find(
    files: &Files<'_>,
    schema: Option<&[Field]>,
    options: &Options,
    paths: &[String],
) -> Result<Found, Condition> {
    find_with_warm_up(files, schema, options, paths, None).await
}

async fn find_with_warm_up(
    files: &Files<'_>,
    schema: Option<&[Field]>,
    options: &Options,
    paths: &[String],
    warm_up: Option<&WarmUp<'_>>,
) -> Result<Found, Condition> {
    let zone = options::time_zone(options, files.session);
    let zone = instants::zone(&zone).ok_or_else(|| options::invalid(format!("{zone} is no time zone")))?;
    let by_default = files.flag("spark.sql.files.ignoreInvalidPartitionPaths", false);
    let strays = match options::flag(options, "ignoreinvalidpartitionpaths", by_default)? {
        _ if options.contains_key(OF_A_TABLE) => place::StrayDirectories::LeftOut,
        true => place::StrayDirectories::Tolerated,
        false => place::StrayDirectories::Refused,
    };
    let listing = Listing {
        strays,
        only_partitions: options.get(ONLY_PARTITIONS).map(|list| list.lines().collect()),
        paths,
        options,
        schema,
        zone: &zone,
        case_sensitive: files.session.case_sensitive,
        infers_types: files.flag("spark.sql.sources.partitionColumnTypeInference.enabled", true),
        infers_ntz: files.infers_ntz(),
    };
    place::find(files.state, &listing, warm_up).await
}

pub async fn read_found(
    files: &Files<'_>,
    kind: Kind,
    schema: Option<&[Field]>,
    options: &Options,
    found: Found,
) -> Result<Scan, Condition> {
    let has_no_columns = match kind {
        Kind::Text => false,
        Kind::Records(RecordFormat::HiveText) => true,
        Kind::Parquet | Kind::Typed(Typed::Orc | Typed::Avro | Typed::Arrow) => {
            found.files.iter().all(|(file, _)| file.size == 0)
        }
        _ => found.files.is_empty(),
    };
    if has_no_columns && schema.is_none() {
        return Err(cannot_infer(kind));
    }
    let found = Arc::new(found);
    let reader = Reader { files, options, found: &found };
    if options.contains_key(crate::literal::IS_LITERAL) && !has_no_columns {
        let (content, columns) = reader.literal(kind).await?;
        return reader.scan(content, columns, false, None);
    }
    let (content, columns) = reader.content(kind, schema).await?;
    reader.scan(content, columns, schema.is_some(), None)
}

struct Reader<'a> {
    files: &'a Files<'a>,
    options: &'a Options,
    found: &'a Arc<Found>,
}

impl Reader<'_> {
    /// How the files are read, and their columns.
    async fn content(
        &self,
        kind: Kind,
        schema: Option<&[Field]>,
    ) -> Result<(Content, Vec<Field>), Condition> {
        let Self { files, options, .. } = *self;
        let cannot_infer = || cannot_infer(kind);
        Ok(match kind {
            Kind::Parquet => self.parquet(schema).await?.ok_or_else(cannot_infer)?,
            Kind::Typed(format) => {
                let options = typed::Options::of(kind, files, options)?;
                let columns = self.typed(format, schema, &options).await?.ok_or_else(cannot_infer)?;
                (Content::Text(Format::Typed(format, options)), columns)
            }
            Kind::Csv => self.csv(schema).await?,
            Kind::Json => self.json(schema).await?,
            Kind::Excel => self.excel(schema).await?,
            Kind::Records(format) => self.records(format, schema).await?,
            Kind::Text => {
                let value = Field {
                    name: "value".to_owned(),
                    data_type: DataType::String,
                    nullable: true,
                    metadata: None,
                };
                let columns = schema.map_or_else(|| vec![value], <[Field]>::to_vec);
                (Content::Text(Format::Text(TextReadOptions::of(options, files)?)), columns)
            }
        })
    }

    /// `None` if all files are ignored.
    async fn parquet(&self, schema: Option<&[Field]>) -> Result<Option<(Content, Vec<Field>)>, Condition> {
        let (files, mut options) = (self.files, typed::Options::of(Kind::Parquet, self.files, self.options)?);
        let columns = match schema {
            Some(schema) => Some(schema.to_vec()),
            None => {
                let merges = files.flag("spark.sql.parquet.mergeSchema", false);
                self.stored_columns(merges, |file| {
                    parquet::columns(files, self.found, file, &options).boxed()
                })
                .await?
            }
        };
        options.field_ids = columns.as_ref().and_then(|columns| field_ids::for_reading(files, columns));
        Ok(columns.map(|columns| (Content::Parquet(options), columns)))
    }

    async fn typed(
        &self,
        format: Typed,
        schema: Option<&[Field]>,
        options: &typed::Options,
    ) -> Result<Option<Vec<Field>>, Condition> {
        if let Some(schema) = schema {
            return Ok(Some(schema.to_vec()));
        }
        let store = place::store(self.files.state, &self.found.store)?;
        if let (Typed::BinaryFile, Some((file, _))) = (format, self.found.files.first()) {
            return format.columns(store, file, options).await;
        }
        let merges = format == Typed::Arrow
            || format == Typed::Orc && self.files.flag("spark.sql.orc.mergeSchema", false);
        self.stored_columns(merges, |file| format.columns(Arc::clone(&store), file, options).boxed()).await
    }

    /// The columns of the first file that is neither empty nor ignored, or with `mergeSchema` of all.
    async fn stored_columns<'s>(
        &'s self,
        merges_by_default: bool,
        columns: impl Fn(&'s ObjectMeta) -> BoxFuture<'s, Result<Option<Vec<Field>>, Condition>>,
    ) -> Result<Option<Vec<Field>>, Condition> {
        let (merges, mut all) = (options::flag(self.options, "mergeschema", merges_by_default)?, None);
        let stored = self.found.files.iter().filter(|(file, _)| file.size > 0).map(|(file, _)| file);
        let stored: Vec<&ObjectMeta> = stored.collect();
        for files in stored.chunks(if merges { SCHEMAS_AT_ONCE } else { 1 }) {
            for found in join_all(files.iter().copied().map(&columns)).await {
                match (found?, &mut all) {
                    (None, _) => {}
                    (Some(columns), None) if !merges => return Ok(Some(columns)),
                    (Some(columns), all) => parquet::merge(self.files, all.get_or_insert_default(), columns)?,
                }
            }
        }
        Ok(all)
    }

    async fn csv(&self, schema: Option<&[Field]>) -> Result<(Content, Vec<Field>), Condition> {
        let reading = Arc::new(csv::CsvReadOptions::of(self.options, self.files, schema)?);
        let content = Content::Text(Format::Csv(Arc::clone(&reading)));
        if let Some(schema) = schema {
            return Ok((content, schema.to_vec()));
        }
        // As Spark, which begins with the largest.
        let mut largest: Vec<_> = self.found.files.iter().map(|(file, _)| file).collect();
        largest.sort_by_key(|file| std::cmp::Reverse(file.size));
        let store = place::store(self.files.state, &self.found.store)?;
        let mut first = None;
        for file in largest {
            let record = csv::first_record(&store, file, &reading).await;
            first = record
                .or_else(|error| text::skipped(reading.ignored, error).map(|()| None))
                .map_err(failed)?;
            if let Some(first) = &first {
                if let Some(notice) = &first.notice {
                    (self.files.notify)(format!("{} {notice}", file.location.filename().unwrap_or_default()));
                }
                break;
            }
        }
        let Some(csv::FirstRecord { text: record, names, .. }) = first else {
            return Ok((content, Vec::new()));
        };
        reading.patterns.clock().check_timestamp_patterns()?;
        let types = match options::flag(self.options, "inferschema", false)? {
            true => {
                let first = reading.header.then_some(record);
                let look = Format::CsvTypes { reading: Arc::clone(&reading), first, width: names.len() };
                let mut columns = csv::Columns::default();
                self.look::<csv::Columns>(look).await?.iter().for_each(|seen| columns.merge(seen, &reading));
                columns.types()
            }
            false => vec![DataType::String; names.len()],
        };
        let types = types.into_iter().chain(std::iter::repeat(DataType::String));
        let field = |(name, data_type)| Field { name, data_type, nullable: true, metadata: None };
        Ok((content, names.into_iter().zip(types).map(field).collect()))
    }

    async fn json(&self, schema: Option<&[Field]>) -> Result<(Content, Vec<Field>), Condition> {
        let reading = Arc::new(json::JsonReadOptions::of(self.options, self.files, schema)?);
        if let Some(name) = &reading.single_variant {
            let is_whole = |field: &Field| field.name == *name && field.data_type == DataType::Variant;
            let own = || schema.into_iter().flatten().filter(|field| field.name != reading.corrupt);
            if schema.is_some() && !(own().count() == 1 && own().all(is_whole)) {
                let message = format!(
                    "with singleVariantColumn, a schema has only the variant {name} and the column for malformed records"
                );
                return Err(Condition::new("INVALID_SINGLE_VARIANT_COLUMN", "42613", message));
            }
        }
        let columns = match schema {
            Some(schema) => schema.to_vec(),
            None if let Some(name) = &reading.single_variant => {
                vec![Field::new(name, DataType::Variant, true)]
            }
            None => {
                reading.rules.patterns.clock().check_timestamp_patterns()?;
                let mut all = json::InferredSchema::default();
                let look = Format::JsonTypes(Arc::clone(&reading));
                self.look::<json::InferredSchema>(look).await?.into_iter().for_each(|seen| all.merge(seen));
                all.schema(&reading, self.files.session.case_sensitive)?
            }
        };
        Ok((Content::Text(Format::Json(reading)), columns))
    }

    async fn excel(&self, schema: Option<&[Field]>) -> Result<(Content, Vec<Field>), Condition> {
        let reading = Arc::new(excel::ExcelReadOptions::of(self.options, self.files)?);
        self.found.files.iter().try_for_each(|(file, _)| excel::check_size(&self.found.store, file))?;
        let columns = match schema {
            Some(schema) => schema.to_vec(),
            None => {
                let seen = self.look(Format::ExcelColumns(Arc::clone(&reading))).await;
                let seen: Vec<excel::SeenColumns> = seen.map_err(excel::without_wrappers)?;
                let notices = seen.iter().flat_map(|file| &file.notices);
                notices.take(excel::NOTICES_MAX).cloned().for_each(self.files.notify);
                excel::columns(seen, &reading)?
            }
        };
        Ok((Content::Text(Format::Excel(reading)), columns))
    }

    async fn records(
        &self,
        format: RecordFormat,
        schema: Option<&[Field]>,
    ) -> Result<(Content, Vec<Field>), Condition> {
        let options = Arc::new(RecordOptions::of(format, self.options, self.files)?);
        let content = Content::Text(Format::Records(Arc::clone(&options)));
        if let Some(schema) = schema {
            return Ok((content, schema.to_vec()));
        }

        let mut inferred = XmlSchema(DataType::Null);
        for seen in self.look::<String>(Format::XmlTypes(Arc::clone(&options))).await? {
            inferred.merge(DataType::from_json(&seen)?, &options.codec).map_err(failed)?;
        }
        let columns = inferred.columns();
        check_names(&columns, self.files.session.case_sensitive)?;
        Ok((content, columns))
    }

    /// Has executors read all files and say what they have seen.
    async fn look<T: serde::de::DeserializeOwned>(&self, format: Format) -> Result<Vec<T>, Condition> {
        let is_literal = self.options.contains_key(crate::literal::IS_LITERAL);
        let key = is_literal.then(|| surveys::SurveyKey::of(self.found, &format)).flatten();
        if let Some(seen) = key.and_then(surveys::SurveyKey::cached) {
            return infer::all(&seen).map_err(failed);
        }

        let table = FilesTable::new(
            Arc::clone(self.found),
            Content::Text(format),
            infer::schema(),
            Vec::new(),
            &self.files.session.conf,
        );
        let plan = LogicalPlanBuilder::scan("files", provider_as_source(Arc::new(table)), Some(vec![0]));
        let plan = plan.and_then(LogicalPlanBuilder::build).map_err(failed)?;
        let seen = (self.files.run)(plan).await.map_err(failed)?;
        if let Some(key) = key {
            key.cache(&seen);
        }
        infer::all(&seen).map_err(failed)
    }

    /// Columns of files come first, then those of directories, unless a file has one of the same name.
    fn scan(
        &self,
        content: Content,
        columns: Vec<Field>,
        is_declared: bool,
        unlisted: Option<CatalogPartitions>,
    ) -> Result<Scan, Condition> {
        columns.iter().try_for_each(Field::check_collations)?;

        let partitions = &self.found.partition_columns;
        let same = |one: &Field, other: &Field| match self.files.session.case_sensitive {
            true => one.name == other.name,
            false => one.name.to_lowercase() == other.name.to_lowercase(),
        };
        let partition = |column: &Field| partitions.iter().find(|partition| same(partition, column));
        let is_in_files = |column: &&Field| partition(column).is_none();
        let mut schema: Vec<Field> = match is_declared {
            true => columns.iter().filter(is_in_files).cloned().collect(),
            false => columns.iter().map(|column| partition(column).unwrap_or(column).clone()).collect(),
        };
        let missing: Vec<Field> = partitions
            .iter()
            .filter(|partition| !schema.iter().any(|column| same(column, partition)))
            .cloned()
            .collect();
        schema.extend(missing);
        schema.iter_mut().for_each(|column| column.nullable = true);
        // Values of CSV go by their places, so that such a column stays where it is, under a name that nobody has.
        let file_columns: Vec<Field> = match (&content, is_declared) {
            (Content::Text(Format::Csv(_) | Format::Excel(_)), false) => {
                let named = |column: &Field| match partition(column) {
                    Some(_) => Field { name: format!("{}\u{0}", column.name), ..column.clone() },
                    None => column.clone(),
                };
                columns.iter().map(named).collect()
            }
            _ => columns.iter().filter(is_in_files).cloned().collect(),
        };
        let mut table = FilesTable::new(
            Arc::clone(self.found),
            content,
            schemas::arrow(&file_columns),
            partitions.clone(),
            &self.files.session.conf,
        );
        let has_files = unlisted.is_some() || !self.found.files.is_empty();
        table.unlisted = unlisted.map(Arc::new);

        let plan =
            LogicalPlanBuilder::scan("files", provider_as_source(Arc::new(table)), None).map_err(failed)?;
        let column = |name: &str| col(datafusion::common::Column::new(Some("files"), name));
        let with = |last: Option<&str>| {
            let columns = schema.iter().map(|field| field.name.as_str()).chain(last).map(column);
            plan.clone().project(columns).and_then(LogicalPlanBuilder::build).map_err(failed)
        };
        Ok(Scan {
            plan: with(None)?,
            with_files: with(Some(table::FILE))?,
            schema,
            partition_by: partitions.iter().map(|column| column.name.clone()).collect(),
            has_files,
        })
    }
}

/// What went wrong with a file, in the words of whoever has read it.
pub fn failed(error: datafusion::error::DataFusionError) -> Condition {
    let text = error.strip_backtrace();
    Condition::found_in(&text).unwrap_or_else(|| Condition::new("FAILED_READ_FILE.NO_HINT", "KD001", text))
}
