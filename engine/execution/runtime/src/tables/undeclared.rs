//! A table of which only the place is known: the names of its files say their format.

use super::error::TableError;
use super::factory::FileTables;
use super::listing::{self, Unsaid};
use super::registered::RegisteredFormat;
use super::write::FileType;
use crate::store::address;
use datafusion::catalog::{TableProvider, TableProviderFactory};
use datafusion::common::{DFSchema, TableReference};
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::CreateExternalTable;
use firesteel_sources::files::lake::LakeTable;
use object_store::ObjectStore;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// A suggestion is not worth reading a directory of millions.
const ENTRIES_MAX: usize = 10_000;

pub async fn table(session: &SessionState, name: &str, location: String) -> Result<Arc<dyn TableProvider>> {
    let name = TableReference::bare(name);
    let url = ListingTableUrl::parse(&location)?.with_table_ref(name.clone());
    let store = session.runtime_env().object_store(&url)?;
    let objects = match listing::objects(session, &store, &url).await {
        // A listing refuses the directory of a lake table.
        Err(_) if let Some(table) = lake_table(store.as_ref(), &url).await => {
            let format = table.format_name();
            let statement = CreateExternalTable::builder(
                name,
                location,
                format.to_uppercase(),
                Arc::new(DFSchema::empty()),
            );
            return RegisteredFormat(format).create(session, &statement.build()).await;
        }
        objects => objects?,
    };
    let of_format = |format| listing::select(&url, &objects, format, Unsaid::TakenAlone, false).data;
    let files: Vec<_> = super::names::formats().flat_map(of_format).map(|at| &objects[at]).collect();
    let formats: BTreeSet<_> =
        files.iter().filter_map(|file| super::names::format(file.location.filename()?)).collect();
    let refuse =
        |why: String| Err(TableError::Location(format!("{} {why}", address::as_written(&location))).into());
    let format = match Vec::from_iter(formats).as_slice() {
        [format] => format,
        // The table says why there is nothing.
        [] if files.is_empty() => "csv",
        [] => return refuse("does not say its format by its name\nhint: CREATE EXTERNAL TABLE t STORED AS CSV LOCATION '…', or JSON, PARQUET, ORC, AVRO, EXCEL".to_owned()),
        several => return refuse(format!("has files of several formats: {}\nhint: choose with a pattern: '…/*.{}'", several.join(", "), several[0])),
    };
    let statement =
        CreateExternalTable::builder(name, location, format.to_uppercase(), Arc::new(DFSchema::empty()))
            .build();
    match FileType::named(format) {
        Some(_) => FileTables.create(session, &statement).await,
        None => RegisteredFormat((*format).to_owned()).create(session, &statement).await,
    }
}

pub(super) async fn lake_table(store: &dyn ObjectStore, url: &ListingTableUrl) -> Option<LakeTable> {
    LakeTable::at(store, url.prefix()).await.filter(|_| url.get_glob().is_none())
}

/// What may be a table in a local directory: directories, with a slash, and files of a known format.
pub fn candidates(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().take(ENTRIES_MAX).flatten();
    let candidate = |entry: std::fs::DirEntry| match entry.file_name().into_string().ok()? {
        name if super::names::is_hidden(&name) => None,
        name if entry.path().is_dir() => Some(name + "/"),
        name => super::names::format(&name).map(|_| name),
    };
    entries.filter_map(candidate).collect()
}

/// What is spelt nearly like the first part of a path that does not exist.
pub(super) fn beside(path: &Path) -> Option<String> {
    let missing = path.ancestors().take_while(|part| !part.exists()).last()?;
    let candidates = candidates(missing.parent()?);
    let near = firesteel_common::nearest(
        missing.file_name()?.to_str()?,
        candidates.iter().map(|name| name.trim_end_matches('/')),
    )?;
    candidates.iter().find(|name| name.trim_end_matches('/') == near).cloned()
}
