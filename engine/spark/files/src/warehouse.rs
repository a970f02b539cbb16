//! Tables under `spark.sql.warehouse.dir`, described beside their files, so that the next application finds them.

use crate::Files;
use crate::place::{self, Address};
use crate::scan::failed;
use datafusion::object_store::path::Path;
use datafusion::object_store::{ObjectStore, ObjectStoreExt, PutPayload};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use futures::{StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const DEFAULT_DIRECTORY: &str = "spark-warehouse";
/// Beside the directories of tables; names that begin so are nobody's data.
const DESCRIPTIONS: &str = "_tables";
/// Of the format of descriptions.
const VERSION: u32 = 1;
/// Of databases other than the default one.
const DATABASE_END: &str = ".db";

/// What a table is, apart from its rows.
#[derive(Debug, Clone, PartialEq)]
pub struct TableDescription {
    pub database: String,
    pub name: String,
    pub columns: Vec<Field>,
    pub format: String,
    pub options: Options,
    pub path: String,
    pub partition_by: Vec<String>,
    /// Whether its files go with it.
    pub is_managed: bool,
    pub comment: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    version: u32,
    name: String,
    schema: String,
    format: String,
    options: Options,
    path: String,
    partition_by: Vec<String>,
    is_managed: bool,
    comment: Option<String>,
}

impl Files<'_> {
    /// All tables that are described, with their databases.
    pub async fn tables(&self) -> Result<Vec<TableDescription>, Condition> {
        let (store, warehouse) = self.warehouse()?;
        let mut found = Vec::new();
        let listed =
            store.list_with_delimiter(Some(&warehouse)).await.map_err(|error| failed(error.into()))?;
        let databases = listed
            .common_prefixes
            .iter()
            .filter_map(|path| Some((path.filename()?.strip_suffix(DATABASE_END)?.to_owned(), path.clone())));
        for (database, directory) in databases.chain([("default".to_owned(), warehouse.clone())]) {
            let descriptions = directory.join(DESCRIPTIONS);
            let files: Vec<_> =
                store.list(Some(&descriptions)).try_collect().await.map_err(|error| failed(error.into()))?;
            for file in files {
                let text = store.get(&file.location).await.map_err(|error| failed(error.into()))?;
                let text = text.bytes().await.map_err(|error| failed(error.into()))?;
                found.push(read(&database, &text).map_err(|why| {
                    let message = format!("/{} describes no table: {why}", file.location);
                    Condition::new("FAILED_READ_FILE.NO_HINT", "KD001", message)
                })?);
            }
        }
        Ok(found)
    }

    /// Keeps a new table, or what has changed of one.
    pub async fn describe(&self, table: &TableDescription) -> Result<(), Condition> {
        let (store, file) = self.description(&table.database, &table.name)?;
        let table = table.clone();
        let stored = Stored {
            version: VERSION,
            name: table.name,
            schema: DataType::Struct(table.columns).json(),
            format: table.format,
            options: table.options,
            path: table.path,
            partition_by: table.partition_by,
            is_managed: table.is_managed,
            comment: table.comment,
        };
        let text = serde_json::to_vec_pretty(&stored)
            .map_err(|error| failed(datafusion::error::DataFusionError::External(Box::new(error))))?;
        store.put(&file, PutPayload::from(text)).await.map(drop).map_err(|error| failed(error.into()))
    }

    /// The table has gone; its files are [another matter](Self::remove).
    pub async fn forget(&self, database: &str, name: &str) -> Result<(), Condition> {
        let (store, file) = self.description(database, name)?;
        match store.delete(&file).await {
            Ok(()) | Err(datafusion::object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(failed(error.into())),
        }
    }

    /// Removes a directory with all that is in it.
    pub async fn remove(&self, path: &str) -> Result<(), Condition> {
        let address = Address::parse(path)?;
        if let Some(directory) = address.local() {
            return match std::fs::remove_dir_all(&directory) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    Err(failed(datafusion::error::DataFusionError::from(error)))
                }
                _ => Ok(()),
            };
        }
        let store = place::store(self.state, &address.store)?;
        let files = store.list(Some(&address.path()?)).map_ok(|file| file.location).boxed();
        store
            .delete_stream(files)
            .try_collect::<Vec<Path>>()
            .await
            .map(drop)
            .map_err(|error| failed(error.into()))
    }

    fn warehouse(&self) -> Result<(Arc<dyn ObjectStore>, Path), Condition> {
        let directory =
            self.settings.get("spark.sql.warehouse.dir").map_or(DEFAULT_DIRECTORY, String::as_str);
        let address = Address::parse(directory)?;
        Ok((place::store(self.state, &address.store)?, address.path()?))
    }

    fn description(&self, database: &str, name: &str) -> Result<(Arc<dyn ObjectStore>, Path), Condition> {
        let (store, warehouse) = self.warehouse()?;
        let directory = match database {
            "default" => warehouse,
            database => warehouse.join(format!("{}{DATABASE_END}", database.to_lowercase())),
        };
        Ok((store, directory.join(DESCRIPTIONS).join(format!("{}.json", name.to_lowercase()))))
    }
}

fn read(database: &str, text: &[u8]) -> Result<TableDescription, String> {
    let stored: Stored = serde_json::from_slice(text).map_err(|error| error.to_string())?;
    if stored.version > VERSION {
        return Err(format!("a later release has written it, in format {}", stored.version));
    }
    let DataType::Struct(columns) = DataType::from_json(&stored.schema).map_err(|error| error.message)?
    else {
        return Err("its schema is no struct".to_owned());
    };
    Ok(TableDescription {
        database: database.to_owned(),
        name: stored.name,
        columns,
        format: stored.format,
        options: stored.options,
        path: stored.path,
        partition_by: stored.partition_by,
        is_managed: stored.is_managed,
        comment: stored.comment,
    })
}
