//! `CREATE EXTERNAL TABLE` over files.

use crate::notices;
use crate::store::address;
use crate::tables::columns::SchemaInference;
use crate::tables::error::TableError;
use crate::tables::listing::Unsaid;
use crate::tables::members::{Member, Members, TableLocation};
use crate::tables::registered::RegisteredFormat;
use crate::tables::table::{Declared, FileTable};
use crate::tables::write::FileType;
use async_trait::async_trait;
use datafusion::arrow::datatypes::{DataType, SchemaRef};
use datafusion::catalog::{Session, TableProvider, TableProviderFactory};
use datafusion::common::{config_err, internal_datafusion_err};
use datafusion::datasource::file_format::FileFormat;
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::CreateExternalTable;
use firesteel_macros::outline_futures;
use firesteel_sources::Registry;
use object_store::ObjectMeta;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use url::Url;

const WARMED_FILES_MAX: usize = 10_000;

#[derive(Debug)]
pub(super) struct FileTables;

/// Lets `CREATE EXTERNAL TABLE` and `COPY` name every format of the session's registry. CSV, JSON, Parquet and Arrow make a [`FileTable`].
pub fn register(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    let registry = Registry::in_config(builder.config().get_or_insert_default());
    let others: Vec<&str> = registry.format_names().filter(|name| FileType::named(name).is_none()).collect();
    let factories = builder.table_factories().get_or_insert_default();
    for name in FileType::ALL.map(FileType::name).into_iter().chain(["ndjson"]) {
        factories.insert(name.to_uppercase(), Arc::new(FileTables));
    }
    factories.extend(
        others.iter().map(|name| (name.to_uppercase(), Arc::new(RegisteredFormat(name.to_string())) as _)),
    );
    let formats = builder.file_formats().get_or_insert_default();
    formats.extend(others.iter().map(|name| Arc::new(RegisteredFormat(name.to_string())) as _));
    builder
}

pub(super) fn state_of(session: &dyn Session) -> Result<&SessionState> {
    let state = session.as_any().downcast_ref::<SessionState>();
    state.ok_or_else(|| internal_datafusion_err!("this session knows no file formats"))
}

/// A statement's options as formats take them. DataFusion puts `format.` before each that has no dot.
pub(super) fn plain_options(options: &HashMap<String, String>) -> Result<BTreeMap<String, String>> {
    let plain = |(key, value): (&String, &String)| match key.split_once('.') {
        Some(("format", name)) => Ok((name.to_owned(), value.clone())),
        None | Some(("execution", _)) => Ok((key.clone(), value.clone())),
        Some((namespace, _)) => config_err!("Could not find config namespace \"{namespace}\""),
    };
    options.iter().map(plain).collect()
}

/// A location as formats take it: a local one is a path, in which `%` stands for itself.
pub(super) fn plain_path(location: &str) -> String {
    let local = location.starts_with("file://").then(|| Url::parse(location).ok()?.to_file_path().ok());
    local.flatten().map_or_else(|| location.to_owned(), |path| path.display().to_string())
}

#[async_trait]
#[outline_futures]
impl TableProviderFactory for FileTables {
    async fn create(
        &self,
        session: &dyn Session,
        statement: &CreateExternalTable,
    ) -> Result<Arc<dyn TableProvider>> {
        Ok(Arc::new(Self::open(session, statement).await?))
    }
}

impl FileTables {
    pub(super) async fn open(session: &dyn Session, statement: &CreateExternalTable) -> Result<FileTable> {
        let state = state_of(session)?;
        let format = format(state, statement)?;
        let is_declared = !statement.schema.fields().is_empty();
        let mut place = TableLocation {
            locations: locations(statement)?,
            format: statement.file_type.clone(),
            unsaid: if is_declared { Unsaid::Taken } else { Unsaid::TakenAlone },
            partition_columns: Vec::new(),
        };
        let all = place.members(session).await?;
        let may_infer =
            !is_declared && session.config_options().execution.listing_table_factory_infer_partitions;
        place.partition_columns = partition_columns(statement, &place, &all, may_infer)?;
        let members = match place.partition_columns.is_empty() {
            true => all,
            false => place.members(session).await?,
        };
        for notice in members.passed_by.notices(statement.name.table(), &statement.file_type) {
            notices::say(session, &notice);
        }
        // A directory may be waiting for its first INSERT; the name of a file is a mistake then.
        if is_declared
            && members.files.is_empty()
            && !place.locations.iter().any(ListingTableUrl::is_collection)
        {
            let (table, written) = (statement.name.table(), written(statement));
            notices::say(
                session,
                &format!("{table} has no rows: there is no file {written} where the driver runs"),
            );
        }
        let look = SchemaInference { session: state, statement, place: &place };
        let file_schema = match is_declared {
            true => declared_columns(statement)?,
            false => look.columns(&format, &members).await?,
        };
        if is_declared && statement.table_partition_cols.is_empty() {
            look.check_directories(&file_schema, &members).await?;
        }
        let declared = Declared {
            constraints: statement.constraints.clone(),
            defaults: statement.column_defaults.clone(),
            definition: statement.definition.clone(),
            options: statement.options.clone(),
        };
        let table = FileTable::new(place, format, file_schema, statement.order_exprs.clone(), declared);
        table.check_order()?;
        // What this reads of the files is remembered for the first query, unless they are too many for the caches.
        if !is_text(&table.format)
            && members.files.len() <= WARMED_FILES_MAX
            && let Err(error) = table.scan(session, None, &[], None).await
        {
            tracing::debug!("{}: {error}", statement.name);
        }
        Ok(table)
    }
}

/// The columns that the directories of the table's first file name.
pub(super) async fn directory_columns(
    session: &dyn Session,
    statement: &CreateExternalTable,
) -> Result<Vec<String>> {
    let (locations, format) = (locations(statement)?, statement.file_type.clone());
    let place = TableLocation { locations, format, unsaid: Unsaid::Taken, partition_columns: Vec::new() };
    Ok(place
        .members(session)
        .await?
        .files
        .first()
        .map(|member| place.columns_of(member.file()))
        .unwrap_or_default())
}

/// What reads and writes the files. Formats of text remember what they have found in those of one table.
pub(super) fn format(session: &SessionState, statement: &CreateExternalTable) -> Result<Arc<dyn FileFormat>> {
    let factory = session.get_file_format_factory(&statement.file_type);
    let unknown =
        || DataFusionError::Configuration(format!("there is no file format {}", statement.file_type));
    factory.ok_or_else(unknown)?.create(session, &statement.options)
}

/// Whether rows are text, which says little about itself. Only such files are compressed as a whole.
pub(super) fn is_text(format: &Arc<dyn FileFormat>) -> bool {
    format.compression_type().is_some()
}

/// Where the table is, for people.
pub(super) fn written(statement: &CreateExternalTable) -> String {
    let locations = statement.locations.iter().map(|location| address::as_written(location));
    locations.collect::<Vec<_>>().join(", ")
}

fn locations(statement: &CreateExternalTable) -> Result<Vec<ListingTableUrl>> {
    let parse =
        |location: &String| Ok(ListingTableUrl::parse(location)?.with_table_ref(statement.name.clone()));
    let locations = statement.locations.iter().map(parse).collect::<Result<Vec<_>>>()?;
    let refuse = |why: String| Err(TableError::Location(why).into());
    let Some(first) = locations.first() else { return refuse("a table needs a LOCATION".to_owned()) };
    let shown = |location: &ListingTableUrl| address::as_written(location.as_str());
    for (at, location) in locations.iter().enumerate() {
        let url = location.as_str().parse::<Url>();
        if location.is_collection() && url.is_ok_and(|url| address::login(&url).query.is_some()) {
            return refuse(format!(
                "{} is a directory, and an address with a ? can only mean a file",
                shown(location)
            ));
        }
        if locations[..at].contains(location) {
            return refuse(format!("the location {} is given twice", shown(location)));
        }
        if location.object_store() != first.object_store() {
            return refuse(format!(
                "the locations of a table have to be in one store: {} and {} are not\nhint: a table each, and a view with UNION ALL",
                shown(first),
                shown(location)
            ));
        }
    }
    Ok(locations)
}

/// Those of the statement, or of the directories' names. `all` are the files without regard to partitions.
fn partition_columns(
    statement: &CreateExternalTable,
    place: &TableLocation,
    all: &Members,
    may_infer: bool,
) -> Result<Vec<(String, DataType)>> {
    let declared = &statement.table_partition_cols;
    let text = || DataType::Dictionary(Box::new(DataType::UInt16), Box::new(DataType::Utf8));
    if declared.is_empty() && !may_infer {
        return Ok(Vec::new());
    }
    let location = place.locations.first().map(|url| address::as_written(url.as_str())).unwrap_or_default();
    // The columns that directories name, each set with a file that is in them.
    let mut found: BTreeMap<Vec<String>, &ObjectMeta> = BTreeMap::new();
    for file in all.files.iter().map(Member::file) {
        found.entry(place.columns_of(file)).or_insert(file);
    }
    if declared.is_empty() {
        let Some((columns, _)) = found.pop_last() else { return Ok(Vec::new()) };
        if let Some((_, file)) = found.first_key_value() {
            let example = file.location.to_string();
            return Err(TableError::MixedPartitions { location, columns, example }.into());
        }
        return Ok(columns.into_iter().map(|column| (column, text())).collect());
    }
    // Directories without any are passed by, with a notice.
    let has =
        |columns: &Vec<String>| declared.iter().all(|d| columns.iter().any(|c| c.eq_ignore_ascii_case(d)));
    if let Some((other, _)) = found.last_key_value()
        && !found.keys().any(has)
    {
        let (found, declared) = (other.clone(), declared.clone());
        return Err(TableError::OtherPartitions { location, found, declared }.into());
    }
    let type_of = |column: &String| match statement.schema.fields().is_empty() {
        true => Ok((column.clone(), text())),
        false => Ok((column.clone(), statement.schema.inner().field_with_name(column)?.data_type().clone())),
    };
    declared.iter().map(type_of).collect()
}

/// The columns that are in the files.
fn declared_columns(statement: &CreateExternalTable) -> Result<SchemaRef> {
    let columns = statement.schema.inner();
    let in_files = |at: &usize| !statement.table_partition_cols.contains(columns.field(*at).name());
    let in_files: Vec<usize> = (0..columns.fields().len()).filter(in_files).collect();
    Ok(Arc::new(columns.project(&in_files)?))
}
