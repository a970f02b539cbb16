//! Which columns a table's files have, where a statement does not say it.

use crate::tables::error::{TableError, WhyNothing};
use crate::tables::factory::{self, format, is_text};
use crate::tables::members::{Member, Members, TableLocation};
use crate::tables::schema;
use datafusion::arrow::datatypes::{Schema, SchemaRef};
use datafusion::datasource::file_format::FileFormat;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SessionState;
use datafusion::logical_expr::CreateExternalTable;
use firesteel_sources::files::error::{address, in_file};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use object_store::ObjectMeta;
use std::path::Path;
use std::slice::from_ref;
use std::sync::Arc;

/// The schemas of so many files are read before they are merged.
const SCHEMAS_HELD_MAX: usize = 1024;

pub struct SchemaInference<'a> {
    pub session: &'a SessionState,
    pub statement: &'a CreateExternalTable,
    pub place: &'a TableLocation,
}

impl SchemaInference<'_> {
    /// Of all files, by their names.
    pub async fn columns(&self, format: &Arc<dyn FileFormat>, members: &Members) -> Result<SchemaRef> {
        if members.files.is_empty() {
            return Err(self.nothing(members).into());
        }
        let files: Vec<&ObjectMeta> = members.files.iter().map(Member::file).collect();
        let mut columns = self.of_all(format, &files).await?;
        if is_text(format) {
            columns = schema::without_unknown(&columns);
        }
        // Some writers leave them in the files, too. The directory counts, as in Spark.
        let is_in_files =
            |name: &String| !self.place.partition_columns.iter().any(|(column, _)| column == name);
        let in_files = (0..columns.fields().len()).filter(|at| is_in_files(columns.field(*at).name()));
        Ok(Arc::new(columns.project(&in_files.collect::<Vec<_>>())?))
    }

    /// Why there is no file to look at.
    fn nothing(&self, members: &Members) -> TableError {
        let (written, empty) = (&self.statement.locations, &members.passed_by.empty);
        let why = match empty.count {
            0 if written.iter().all(|path| !path.contains("://") && !Path::new(path).exists()) => written
                .iter()
                .find_map(|path| super::undeclared::beside(Path::new(path)))
                .map_or(WhyNothing::Missing, WhyNothing::Misspelt),
            0 => WhyNothing::Others { format: self.statement.file_type.to_uppercase() },
            _ => WhyNothing::Empty { file: empty.first.clone() },
        };
        TableError::Nothing { location: factory::written(self.statement), why }
    }

    async fn of_all(&self, format: &Arc<dyn FileFormat>, files: &[&ObjectMeta]) -> Result<Schema> {
        if is_text(format) {
            let store = self.session.runtime_env().object_store(&self.place.locations[0])?;
            let metas: Vec<ObjectMeta> = files.iter().copied().cloned().collect();
            return Ok(format.infer_schema(self.session, &store, &metas).await?.as_ref().clone());
        }
        // Other formats refuse columns whose types differ, even if one has a place for the other, and leave a column NOT NULL that some
        // files lack.
        let mut columns: Option<Schema> = None;
        for files in files.chunks(SCHEMAS_HELD_MAX) {
            for (file, more) in self.of_each(files).await? {
                columns = Some(match columns {
                    Some(columns) if columns.fields == more.fields => columns,
                    Some(columns) => schema::add(columns, &more, false, file.location.as_ref())?,
                    None => more.as_ref().clone(),
                });
            }
        }
        Ok(columns.unwrap_or_else(Schema::empty))
    }

    /// The columns of each file by itself.
    async fn of_each(&self, files: &[&ObjectMeta]) -> Result<Vec<(ObjectMeta, SchemaRef)>> {
        // Formats remember what they have found in a table's files, and this is not about all of them.
        let format = format(self.session, self.statement)?;
        let store = self.session.runtime_env().object_store(&self.place.locations[0])?;
        let at_once = self.session.config_options().execution.meta_fetch_concurrency.get();
        let looks = files.iter().map(|file| {
            let (meta, store) = ((*file).clone(), Arc::clone(&store));
            let (format, session) = (Arc::clone(&format), self.session);
            let address = address(&self.place.locations[0].object_store(), &meta.location);
            async move {
                let columns = format.infer_schema(session, &store, from_ref(&meta)).await;
                let columns = columns.map_err(|error| in_file(address, error))?;
                Ok::<_, DataFusionError>((meta, columns))
            }
            .boxed()
        });
        stream::iter(looks.collect::<Vec<_>>()).buffered(at_once).try_collect().await
    }

    /// Declared columns that only directories have would be NULL in every row.
    pub async fn check_directories(&self, declared: &Schema, members: &Members) -> Result<()> {
        let Some(file) = members.files.first().map(Member::file) else { return Ok(()) };
        let of_directories = self.place.columns_of(file);
        let mut meant = of_directories.into_iter().filter(|name| declared.index_of(name).is_ok()).peekable();
        if meant.peek().is_none() {
            return Ok(());
        }
        // What cannot be read is said when it is.
        let Ok(found) = self.of_each(&[file]).await else { return Ok(()) };
        let Some((_, found)) = found.into_iter().next() else { return Ok(()) };
        let has = |name: &str| found.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
        // Without a header, columns have their names from the statement alone.
        let is_named = declared.fields().iter().any(|field| has(field.name()));
        match meant.find(|name| is_named && !has(name)) {
            Some(column) => Err(TableError::Undivided { column }.into()),
            None => Ok(()),
        }
    }
}
