//! Files that appear in a directory. An offset is an entry of the source's log, which lists the files of one batch.

use super::clean_source::SourceCleaner;
use super::file_log::{FileLog, path_of, uri};
use crate::budget::Budget;
use datafusion::object_store::ObjectMeta;
use firesteel_sources::authorization::Privilege;
use firesteel_spark_files::{FileListing, Scan};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{Source, SourceDefinition, SourceFormat, part_of};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use firesteel_stream::Offset;
use serde_json::json;
use std::collections::{BTreeMap, HashMap, HashSet};

const WEEK_MS: i64 = 7 * 86_400_000;

#[derive(Clone)]
struct FileFormat {
    format: String,
    path: String,
    schema: Vec<Field>,
    /// Those of the format's reader.
    options: Options,
    budget: Budget,
    latest_first: bool,
    by_name_only: bool,
    /// A file that is so much older than the newest is forgotten, and ignored.
    age_max_ms: i64,
    cleaner: Option<SourceCleaner>,
}

/// The directory of a table (`is_table`) is not there before its first rows.
pub fn define(
    cx: &StatementContext<'_>,
    format: String,
    path: String,
    (schema, is_table): (Option<DataType>, bool),
    mut options: StreamOptions,
) -> Result<SourceDefinition, Condition> {
    let (budget, latest_first) = (Budget::of(&mut options)?, options.flag("latestFirst", false)?);
    let (by_name_only, age_max_ms) =
        (options.flag("fileNameOnly", false)?, options.milliseconds("maxFileAge")?);
    let cleaner = SourceCleaner::of(cx, &path, &mut options)?;
    if schema.is_none()
        && format != "text"
        && !cx.functions.conf.flag("spark.sql.streaming.schemaInference", false)
    {
        let message = "Schema must be specified when creating a streaming source DataFrame: call .schema(…), or set spark.sql.streaming.schemaInference";
        return Err(invalid_stream("STREAMING_SCHEMA_NOT_SPECIFIED", message)
            .raised_as("java.lang.IllegalArgumentException"));
    }
    let mut options = options.0;
    if let Some(base) = options.get_mut("basepath") {
        *base = cx.data_path(base)?;
    }
    cx.check_files(Direction::Read, Some(&format), &options)?;
    let may_be_missing = is_table || path.contains(['*', '?', '[', '{']);
    let schema =
        match (cx.read(Some(&format), schema.as_ref(), &options, std::slice::from_ref(&path)), schema) {
            (Err(error), Some(DataType::Struct(fields)))
                if error.name == "PATH_NOT_FOUND" && may_be_missing =>
            {
                fields
            }
            (scan, _) => scan?.schema,
        };
    // The newest files come first, and the others would all be too old by then.
    let is_backwards = latest_first && (budget.files_max.is_some() || budget.bytes_max.is_some());
    let age_max_ms = if is_backwards { i64::MAX } else { age_max_ms.unwrap_or(WEEK_MS) };
    let format =
        FileFormat { format, path, schema, options, budget, latest_first, by_name_only, age_max_ms, cleaner };
    Ok(SourceDefinition::like_scan(format.scan(cx, format.list(cx)?.only(|_| false))?, format))
}

impl FileFormat {
    fn list(&self, cx: &StatementContext<'_>) -> Result<FileListing, Condition> {
        cx.authorize_path(&self.path, Privilege::Select)?;
        cx.with_files(async |files| files.list(&self.schema, &self.options, &self.path).await)
    }

    fn scan(&self, cx: &StatementContext<'_>, listing: FileListing) -> Result<Scan, Condition> {
        let scan = cx.with_files(async |files| {
            files.read_listed(&self.format, &self.schema, &self.options, listing).await
        })?;
        cx.authorize_scan(&scan.plan).map(|()| scan)
    }

    /// What tells that a file has been seen.
    fn identity<'p>(&self, path: &'p str) -> &'p str {
        if self.by_name_only { path.rsplit('/').next().unwrap_or(path) } else { path }
    }
}

impl SourceFormat for FileFormat {
    fn name(&self) -> String {
        format!("FileStreamSource[{}]", self.path)
    }

    fn open(&self, _: &StatementContext<'_>, directory: Directory) -> Result<Box<dyn Source>, Condition> {
        let log = FileLog::open(directory.clone())?;
        let files = log.files()?;
        let (seen, unread) = Default::default();
        let mut source = FileSource {
            format: self.clone(),
            log,
            seen,
            newest_ms: 0,
            unread,
            listing: None,
            is_pinned: false,
        };
        for file in files {
            let entry = file["path"].as_str().zip(file["timestamp"].as_i64()).zip(file["batchId"].as_u64());
            let ((uri, modified_ms), number) =
                entry.ok_or_else(|| directory.unusable(format!("{file} is no file of a source")))?;
            source.note(number, path_of(uri), modified_ms);
        }
        source.forget_old();
        Ok(Box::new(source))
    }
}

struct FileSource {
    format: FileFormat,
    log: FileLog,
    /// With the times of their last change.
    seen: HashMap<String, i64>,
    newest_ms: i64,
    /// The paths in the log's entries that may still be read, with their times.
    unread: BTreeMap<u64, HashMap<String, i64>>,
    /// The last one.
    listing: Option<FileListing>,
    is_pinned: bool,
}

fn modified_ms(file: &ObjectMeta) -> i64 {
    file.last_modified.timestamp_millis()
}

fn number_of(offset: &Offset) -> Result<Option<u64>, Condition> {
    part_of(offset, |offset| offset["logOffset"].as_u64().or(offset.as_u64()))
}

impl FileSource {
    fn note(&mut self, number: u64, path: String, modified_ms: i64) {
        self.seen.insert(self.format.identity(&path).to_owned(), modified_ms);
        self.newest_ms = self.newest_ms.max(modified_ms);
        self.unread.entry(number).or_default().insert(path, modified_ms);
    }

    /// As in Spark, the files of a batch go when the next one begins. One that has changed since was not read.
    fn clean(&self, cx: &StatementContext<'_>, committed: Option<u64>) -> Result<(), Condition> {
        let Some((cleaner, read)) =
            self.format.cleaner.as_ref().zip(committed.and_then(|number| self.unread.get(&number)))
        else {
            return Ok(());
        };

        let is_read = |file: &&ObjectMeta| read.get(file.location.as_ref()) == Some(&modified_ms(file));
        cleaner.clean(self.format.list(cx)?.files().filter(is_read).cloned().collect())
    }

    fn oldest_ms(&self) -> i64 {
        self.newest_ms.saturating_sub(self.format.age_max_ms)
    }

    fn forget_old(&mut self) {
        let oldest_ms = self.oldest_ms();
        self.seen.retain(|_, modified_ms| *modified_ms >= oldest_ms);
    }
}

impl Source for FileSource {
    fn has_parse_mode(&self) -> bool {
        ["csv", "json", "xml"].contains(&self.format.format.as_str())
    }

    fn is_counted_while_read(&self) -> bool {
        let is_partitioned =
            self.unread.values().flat_map(|paths| paths.keys()).any(|path| path.contains('='));
        !is_partitioned && !["parquet", "orc"].contains(&self.format.format.as_str())
    }

    fn pin(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        (self.listing, self.is_pinned) = (Some(self.format.list(cx)?), true);
        Ok(())
    }

    fn next_offset(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        is_capped: bool,
    ) -> Result<Offset, Condition> {
        let start = number_of(start)?;
        if start > self.log.last {
            let message = "the checkpoint's `sources` lacks files that its offsets name; restore it, or start anew with another checkpointLocation";
            return Err(invalid_stream("INVALID_STREAMING_CHECKPOINT", message));
        }
        // A run may have ended between this log's entry and that of the offsets.
        if start == self.log.last || !is_capped {
            let listing = match self.listing.take() {
                Some(listing) if self.is_pinned => listing,
                _ => self.format.list(cx)?,
            };
            let is_new = |file: &&ObjectMeta| {
                modified_ms(file) >= self.oldest_ms()
                    && !self.seen.contains_key(self.format.identity(file.location.as_ref()))
            };
            let mut new: Vec<&ObjectMeta> = listing.files().filter(is_new).collect();
            new.sort_by_key(|file| (file.last_modified, &file.location));
            if self.format.latest_first {
                new.reverse();
            }
            let mut budget = if is_capped { self.format.budget } else { Budget::default() };
            new.truncate(new.iter().take_while(|file| budget.take(file.size)).count());
            if !new.is_empty() {
                let number = self.log.next();
                let entry = |file: &&ObjectMeta| json!({"path": uri(listing.url().as_str(), &file.location), "timestamp": modified_ms(file), "batchId": number});
                self.log.append(new.iter().map(entry).collect())?;
                new.iter().for_each(|file| self.note(number, file.location.to_string(), modified_ms(file)));
                self.forget_old();
            }
            self.listing = Some(listing);
        }
        Ok(self.log.last.filter(|last| Some(*last) != start).map(|last| json!({"logOffset": last})))
    }

    fn read(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        end: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition> {
        let (start, end) = (number_of(start)?, number_of(end)?);
        if let Err(error) = self.clean(cx, start) {
            cx.record_event(format!("cleanSource has left files: {}", error.message));
        }
        self.unread.retain(|number, _| Some(*number) > start);
        let entries = self.unread.iter().filter(|(number, _)| Some(**number) <= end);
        let wanted: HashSet<&str> = entries.flat_map(|(_, paths)| paths.keys()).map(String::as_str).collect();
        if wanted.is_empty() && start != end {
            return Err(invalid_stream(
                "INVALID_STREAMING_CHECKPOINT",
                "the checkpoint's `sources` lacks the files of a batch; restore it",
            ));
        }
        let is_wanted = |file: &ObjectMeta| wanted.contains(file.location.as_ref());
        let listing = match self.listing.as_ref().map(|listing| listing.only(is_wanted)) {
            Some(listing) if listing.files().count() == wanted.len() => listing,
            _ => self.format.list(cx)?.only(is_wanted),
        };
        let found: HashSet<&str> = listing.files().map(|file| file.location.as_ref()).collect();
        let option = self
            .format
            .options
            .get("ignoremissingfiles")
            .map(|flag| flag.trim().eq_ignore_ascii_case("true"));
        let ignores_missing =
            option.unwrap_or(cx.functions.conf.flag("spark.sql.files.ignoreMissingFiles", false));
        if let Some(missing) = wanted.difference(&found).next().filter(|_| !ignores_missing) {
            let message = format!(
                "/{missing} belongs to this batch, and is gone; restore it, or set the option ignoreMissingFiles"
            );
            return Err(Condition::new("FAILED_READ_FILE.FILE_NOT_EXIST", "KD001", message));
        }
        let scan = self.format.scan(cx, listing)?;
        Ok((Rows::of(scan.with_files, &scan.schema)?, (!scan.has_files).then_some(0)))
    }
}
