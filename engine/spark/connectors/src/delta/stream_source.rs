//! A Delta table: first the files of one version, then those that each commit adds.
//!
//! It is not the source of the other formats, because its offsets are those of Delta's own connector. They
//! name the next version, which need not exist yet; the others name the last snapshot that was read.

use super::open_delta;
use crate::budget::Budget;
use crate::lake::open_by_path;
use crate::last_read::{LastRead, lost_commits};
use crate::row_level::generated::keep_high_water_marks;
use firesteel_delta::schema::DeltaSchema;
use firesteel_delta::{Action, Delta, DeltaTable, FORMAT, Metadata, replaces_table};
use firesteel_lake::{ChangeKind, FileScanTask, LakeTable};
use firesteel_spark_lakes::delta::{ChangeBatch, read_change_batch, starting_version};
use firesteel_spark_lakes::lake::OpenTable;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{Source, SourceDefinition, SourceFormat, part_of};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Options};
use firesteel_stream::Offset;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The default of `maxFilesPerTrigger`.
const FILES_MAX: u64 = 1000;
/// Files of the source's directory: where the first batch begins, and the options that have said so.
const STARTING_VERSION: &str = "startingVersion";
const STARTING_OPTIONS: &str = "starting-options";

#[derive(Clone)]
struct DeltaFormat {
    path: String,
    options: Options,
    budget: Budget,
    reads_change_feed: bool,
    /// What happens to a commit that removes rows.
    skips_changes: bool,
    ignores_changes: bool,
    ignores_deletes: bool,
}

pub fn define(
    cx: &StatementContext<'_>,
    path: String,
    mut options: StreamOptions,
) -> Result<SourceDefinition, Condition> {
    let mut budget = Budget::of(&mut options)?;
    budget.files_max = budget.files_max.or(budget.bytes_max.is_none().then_some(FILES_MAX));
    let reads_change_feed = options.flag("readChangeFeed", false)? | options.flag("readChangeData", false)?;
    let refused = [
        "versionAsOf",
        "timestampAsOf",
        "endingVersion",
        "endingTimestamp",
        "schemaTrackingLocation",
        "withEventTimeOrder",
        "excludeRegex",
    ];
    if let Some(name) = refused.into_iter().find(|name| options.text(name).is_some()) {
        return Err(
            Condition::unsupported(format!("the option {name} of a Delta stream")).instead("startingVersion")
        );
    }
    let format = DeltaFormat {
        path,
        budget,
        reads_change_feed,
        skips_changes: options.flag("skipChangeCommits", false)?,
        ignores_changes: options.flag("ignoreChanges", false)?,
        ignores_deletes: options.flag("ignoreDeletes", false)?,
        options: options.0,
    };
    cx.check_files(Direction::Read, Some(FORMAT), &format.options)?;
    if reads_change_feed {
        let table = open_delta(cx, &format.path)?;
        let scan = cx.with_files(async |files| {
            read_change_batch(&table, &files, &format.options, ChangeBatch::default()).await
        })?;
        return Ok(SourceDefinition::like_scan(scan, format));
    }

    let table = open_by_path(cx, &Delta, &format.path)?;
    Ok(SourceDefinition::like_scan(
        cx.with_files(async |files| table.read_files(&files, &format.options, &[]))?,
        format,
    ))
}

impl DeltaFormat {
    fn starts_at_latest(&self) -> bool {
        self.options.get("startingversion").is_some_and(|version| version.eq_ignore_ascii_case("latest"))
    }

    fn starting_options(&self) -> String {
        json!(["startingversion", "startingtimestamp"].map(|name| self.options.get(name))).to_string()
    }

    fn first_commit(&self, cx: &StatementContext<'_>, table: &DeltaTable) -> Result<Option<u64>, Condition> {
        cx.with_files(async |files| starting_version(table, &files, &self.options).await)
    }
}

impl SourceFormat for DeltaFormat {
    fn name(&self) -> String {
        format!("DeltaSource[{}]", self.path)
    }

    fn open(&self, cx: &StatementContext<'_>, directory: Directory) -> Result<Box<dyn Source>, Condition> {
        let table = open_delta(cx, &self.path)?;
        // `latest` means another version at each start.
        let first =
            directory.pinned(STARTING_VERSION, || Ok(json!(self.first_commit(cx, &table)?).to_string()))?;
        let options = directory.pinned(STARTING_OPTIONS, || Ok(self.starting_options()))?;
        // Release 0.3 has not recorded its options, and only `latest` changes its meaning.
        let has_new_start = options != self.starting_options() || !self.starts_at_latest();

        let mut source = DeltaSource {
            format: self.clone(),
            table,
            first_commit: serde_json::from_str(&first).map_err(|error| directory.unusable(error))?,
            has_new_start,
            pinned: None,
            checked_version: None,
            files: BTreeMap::new(),
            last_read: LastRead::load(&directory, &self.path)?,
            directory,
        };
        source.note_latest(cx)?;
        Ok(Box::new(source))
    }
}

/// So many files of a version have been read.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Position {
    version: u64,
    files: usize,
    /// Of all files that the version has, not of those that its commit adds.
    is_snapshot: bool,
}

impl Position {
    fn commit(version: u64) -> Self {
        Self { version, files: 0, is_snapshot: false }
    }

    fn last_version_read(self) -> u64 {
        self.version.saturating_sub(u64::from(self == Self::commit(self.version)))
    }
}

struct DeltaSource {
    format: DeltaFormat,
    /// As it was when the query started. Its columns are the stream's.
    table: Arc<DeltaTable>,
    directory: Directory,
    first_commit: Option<u64>,
    /// `first_commit` may be of other options. The present ones count unless a batch has been logged.
    has_new_start: bool,
    pinned: Option<u64>,
    /// The last one whose columns are known to be readable.
    checked_version: Option<u64>,
    files: BTreeMap<u64, Arc<[FileScanTask]>>,
    last_read: LastRead,
}

impl DeltaSource {
    fn note_latest(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let Some(first) = self.first_commit.filter(|_| self.format.starts_at_latest()) else { return Ok(()) };
        let before = first.saturating_sub(1).cast_signed();
        self.last_read.begin_after(cx, self.table.as_ref(), before)
    }

    fn follow_new_start(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        self.first_commit = self.format.first_commit(cx, &self.table)?;
        self.directory.overwrite(STARTING_VERSION, json!(self.first_commit).to_string().into_bytes())?;
        self.directory.overwrite(STARTING_OPTIONS, self.format.starting_options().into_bytes())?;
        self.has_new_start = false;

        let latest = self.latest(cx)?;
        if let Some(first) = self.first_commit.filter(|first| *first > latest + 1) {
            cx.record_event(format!(
                "startingVersion is {first}, but {} is at version {latest}: the query skips all commits before {first}",
                self.format.path
            ));
        }

        self.last_read.forget();
        self.note_latest(cx)
    }

    fn replaced(&self) -> Condition {
        let message = format!(
            "{} is another table than the query has read so far; start anew with another checkpointLocation",
            self.format.path
        );
        invalid_stream("DIFFERENT_DELTA_TABLE_READ_BY_STREAMING_SOURCE", message)
    }

    fn latest(&self, cx: &StatementContext<'_>) -> Result<u64, Condition> {
        let now = &open_delta(cx, &self.format.path)?.snapshot;
        if now.metadata.id == self.table.snapshot.metadata.id {
            Ok(now.version)
        } else {
            Err(self.replaced())
        }
    }

    fn position(&self, offset: &Offset) -> Result<Option<Position>, Condition> {
        let position = part_of(offset, |offset| {
            let files = offset["index"].as_i64()?.saturating_add(1).try_into().unwrap_or(0);
            Some(Position {
                version: offset["reservoirVersion"].as_u64()?,
                files,
                is_snapshot: offset["isStartingVersion"].as_bool()?,
            })
        })?;
        let is_other = offset
            .as_ref()
            .is_some_and(|offset| offset["reservoirId"] != self.table.snapshot.metadata.id.as_str());
        if is_other { Err(self.replaced()) } else { Ok(position) }
    }

    /// Where the first batch begins, if the table is at this version then.
    fn origin(&self, version: u64) -> Position {
        self.first_commit.map_or(Position { version, files: 0, is_snapshot: true }, Position::commit)
    }

    fn files_at(
        &mut self,
        cx: &StatementContext<'_>,
        at: Position,
    ) -> Result<Arc<[FileScanTask]>, Condition> {
        if let Some(known) = self.files.get(&at.version) {
            return Ok(Arc::clone(known));
        }
        let files = if at.is_snapshot {
            self.check_older_columns(cx, at.version)?;
            cx.wait(self.table.files_at(at.version.cast_signed()))??
        } else {
            let actions = cx.wait(self.table.log.commit(at.version))??;
            let added = self.added(cx, at.version, &actions)?;

            let reads_removed =
                self.format.reads_change_feed && actions.iter().any(|action| action.remove.is_some());
            let has_metadata = actions.iter().any(|action| action.meta_data.is_some());
            if reads_removed && has_metadata {
                self.check_older_columns(cx, at.version.saturating_sub(1))?;
            }
            if !has_metadata {
                self.checked_version =
                    self.checked_version.map(|last| last + 1).filter(|next| *next == at.version);
            }
            if reads_removed || !added.is_empty() {
                self.check_older_columns(cx, at.version)?;
            }
            added.into()
        };
        Ok(Arc::clone(self.files.entry(at.version).or_insert(files)))
    }

    fn check_older_columns(&mut self, cx: &StatementContext<'_>, version: u64) -> Result<(), Condition> {
        let known = &self.table.snapshot;
        if version >= known.version || self.checked_version == Some(version) {
            return Ok(());
        }

        let older = cx.wait(self.table.log.at_version(version))??;
        if !DeltaSchema::of(&known.metadata)?.reads_files_of(&DeltaSchema::of(&older.metadata)?) {
            let message = format!(
                "version {version} of {} has other columns or partitions than the table has now; \
                 start anew with another checkpointLocation, and a later startingVersion or none",
                self.format.path
            );
            return Err(invalid_stream("DELTA_SCHEMA_CHANGED_WITH_STARTING_OPTIONS", message));
        }
        self.checked_version = Some(version);
        Ok(())
    }

    /// The files with a commit's new rows.
    fn added(
        &self,
        cx: &StatementContext<'_>,
        version: u64,
        actions: &[Action],
    ) -> Result<Vec<FileScanTask>, Condition> {
        let (format, known) = (&self.format, &self.table.snapshot);
        let changes_columns = actions.iter().filter_map(|action| action.meta_data.as_ref()).any(|new| {
            !has_same_columns(new, &known.metadata)
                || new.partition_columns != known.metadata.partition_columns
        });
        if changes_columns && version > known.version {
            let message = format!(
                "version {version} of {} has other columns; make the DataFrame anew, and start the query again",
                format.path
            );
            return Err(invalid_stream("DELTA_SCHEMA_CHANGED_WITH_VERSION", message));
        }

        let (kind, added) = self.table.change_in(actions)?;
        let (name, verb, option) = match kind {
            ChangeKind::Append | ChangeKind::Compaction => return Ok(added),
            _ if format.reads_change_feed => return Ok(added),
            _ if format.skips_changes => {
                if replaces_table(actions) {
                    cx.record_event(format!(
                        "version {version} of {} has replaced the table, and skipChangeCommits skips its rows; \
                         a query with a new checkpointLocation reads them",
                        format.path
                    ));
                }
                return Ok(Vec::new());
            }
            _ if format.ignores_changes => return Ok(added),
            ChangeKind::Delete if format.ignores_deletes => return Ok(added),
            ChangeKind::Delete => ("DELTA_SOURCE_IGNORE_DELETE", "deleted", "ignoreDeletes"),
            ChangeKind::Overwrite => ("DELTA_SOURCE_TABLE_IGNORE_CHANGES", "changed", "skipChangeCommits"),
        };
        Err(invalid_stream(
            name,
            format!(
                "version {version} of {} has {verb} rows, and a stream only adds; the option {option} skips such commits",
                format.path
            ),
        ))
    }
}

impl Source for DeltaSource {
    fn pin(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        self.pinned = Some(self.latest(cx)?);
        Ok(())
    }

    fn next_offset(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        is_capped: bool,
    ) -> Result<Offset, Condition> {
        if start.is_none() && self.has_new_start {
            self.follow_new_start(cx)?;
        }

        let latest = self.pinned.map_or_else(|| self.latest(cx), Ok)?;
        self.last_read.check_once(cx, self.table.as_ref())?;
        let start = self.position(start)?;
        let is_known = start.is_some() || self.format.starts_at_latest();
        let start = start.unwrap_or(self.origin(latest));
        if is_known && start.last_version_read() > latest {
            return Err(lost_commits(&self.format.path));
        }

        let (mut end, mut budget) = (start, if is_capped { self.format.budget } else { Budget::default() });
        while end.version <= latest && budget.has_room(0) {
            let files = self.files_at(cx, end)?;
            end.files += files.iter().skip(end.files).take_while(|task| budget.take(task.file.size)).count();
            // The changes of a commit stay together.
            if end.files < files.len() && (end.is_snapshot || !self.format.reads_change_feed) {
                break;
            }
            end = Position::commit(end.version + 1);
        }
        Ok((end != start).then(|| {
            json!({
                "sourceVersion": 1,
                "reservoirId": self.table.snapshot.metadata.id,
                "reservoirVersion": end.version,
                "index": end.files as i64 - 1,
                "isStartingVersion": end.is_snapshot,
            })
        }))
    }

    fn read(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        end: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition> {
        let mut added = Vec::new();
        let mut changes = ChangeBatch::default();
        if let Some(end) = self.position(end)? {
            let last_version = end.last_version_read().cast_signed();
            self.last_read.advance(cx, self.table.as_ref(), last_version)?;

            let first = if end.is_snapshot { end.version } else { end.version.saturating_sub(1) };
            let mut at = self.position(start)?.unwrap_or(self.origin(first));
            while (at.version, at.files) < (end.version, end.files) {
                let until = if at.version == end.version { end.files } else { usize::MAX };
                added.extend(self.files_at(cx, at)?.iter().take(until).skip(at.files).cloned());
                changes.versions =
                    Some(changes.versions.map_or(at.version, |earlier| *earlier.start())..=at.version);
                if self.format.reads_change_feed && at.is_snapshot {
                    changes.initial = Some(std::mem::take(&mut added));
                } else if self.format.reads_change_feed && (at.files > 0 || at.version == end.version) {
                    return Err(Condition::unsupported(
                        "a change feed's checkpoint that stands inside a commit",
                    )
                    .instead("a new one, with startingVersion"));
                }
                at = Position::commit(at.version + 1);
            }
            // What was only looked at is not covered by `last_read`.
            self.files.retain(|version, _| *version == end.version && *version == end.last_version_read());
        }
        if self.format.reads_change_feed {
            let scan = cx.with_files(async |files| {
                read_change_batch(&self.table, &files, &self.format.options, changes).await
            })?;
            return Ok((Rows::of(scan.with_files, &scan.schema)?, None));
        }

        let mut paths = std::collections::HashSet::new();
        if !added.iter().all(|task| paths.insert(&task.file.path)) {
            let what = "a batch with two versions of one file, as ignoreChanges gives with deletion vectors,";
            return Err(Condition::unsupported(what).instead("skipChangeCommits"));
        }
        let open = OpenTable::new(&Delta, Arc::clone(&self.table) as _);
        let scan = cx.with_files(async |files| open.read_files(&files, &self.format.options, &added))?;
        Ok((Rows::of(scan.with_files, &scan.schema)?, added.is_empty().then_some(0)))
    }
}

/// Each insert into an identity column changes its high water mark, and nothing that a reader sees.
fn has_same_columns(one: &Metadata, other: &Metadata) -> bool {
    let (Ok(mut one), Ok(mut other)) = (DeltaSchema::of(one), DeltaSchema::of(other)) else { return false };
    keep_high_water_marks(&mut one.stored, &other.stored);
    keep_high_water_marks(&mut other.stored, &one.stored);
    one.stored == other.stored
}
