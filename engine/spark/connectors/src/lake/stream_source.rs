//! An Iceberg or a Paimon table: the files that each snapshot adds. Options are those of the format's connector.

use crate::budget::Budget;
use crate::last_read::LastRead;
use firesteel_lake::definition::id_of;
use firesteel_lake::{ChangeKind, FileScanTask, LakeTable, snapshots_after};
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
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::sync::Arc;

/// The file that says where batch 0 begins.
const ORIGIN: &str = "origin";
const SKIP_DELETES: &str = "streaming-skip-delete-snapshots";
const SKIP_OVERWRITES: &str = "streaming-skip-overwrite-snapshots";
const READ_OVERWRITES: &str = "streaming-read-append-overwrite";

#[derive(Clone, Copy)]
enum Start {
    /// With all rows of this snapshot.
    Oldest,
    Newest,
    /// With what is added after the query's first start.
    Latest,
    AtMillis(i64),
    At(Position),
}

/// What becomes of a commit that removes rows.
#[derive(Clone, Copy)]
enum OnChange {
    Fail,
    Skip,
    /// The user has not asked for that, but it is what the format does.
    SkipAndTell,
    ReadAdded,
}

#[derive(Clone)]
pub struct LakeStream {
    /// As it was when the DataFrame was made. Its columns are the stream's.
    table: OpenTable,
    options: Options,
    start: Start,
    budget: Budget,
    on_delete: OnChange,
    on_overwrite: OnChange,
}

/// Takes the options of a format's own connector.
pub type StreamParser = fn(OpenTable, &mut StreamOptions) -> Result<LakeStream, Condition>;

pub fn define(
    cx: &StatementContext<'_>,
    table: OpenTable,
    mut options: StreamOptions,
    parse: StreamParser,
) -> Result<SourceDefinition, Condition> {
    let format = table.table.format().name();
    if table.format.takes_settings_as_options() {
        add_defaults(cx, &table, &mut options)?;
        check_consumer(&mut options)?;
    }
    let mut stream = parse(table, &mut options)?;
    stream.options = options.0;
    cx.check_files(Direction::Read, Some(format), &stream.options)?;
    if cx.with_files(async |files| stream.table.format.version(&files, &stream.options))?.is_some() {
        return Err(Condition::unsupported("a stream of a branch, a tag or an earlier version")
            .instead("stream-from-timestamp for Iceberg, and scan.snapshot-id for Paimon"));
    }
    let scan = cx.with_files(async |files| stream.table.read_files(&files, &stream.options, &[]))?;
    Ok(SourceDefinition::like_scan(scan, stream))
}

/// Paimon begins a stream where its consumer has stopped, and lets no later snapshot expire.
fn check_consumer(options: &mut StreamOptions) -> Result<(), Condition> {
    match options.text("consumer-id") {
        None => Ok(()),
        Some(_) => Err(Condition::unsupported("a Paimon stream with a consumer-id, which keeps snapshots")
            .instead("a long snapshot.time-retained, and scan.snapshot-id with the consumer's nextSnapshot")),
    }
}

/// Of a Paimon stream: the session's settings, and then the table's properties.
fn add_defaults(
    cx: &StatementContext<'_>,
    open: &OpenTable,
    options: &mut StreamOptions,
) -> Result<(), Condition> {
    const NAMES: [&str; 8] = [
        "scan.mode",
        "scan.snapshot-id",
        "scan.timestamp-millis",
        "log.scan",
        "log.scan.timestamp-millis",
        "stream-scan-mode",
        "consumer-id",
        READ_OVERWRITES,
    ];

    let settings = firesteel_lake::keys::settings_of(open.table.as_ref(), cx.functions.conf.all());
    let is_of_streams = |name: &str| NAMES.contains(&name) || name.starts_with("read.stream.");
    // Whether Spark applies one for some tables depends on how the table is opened.
    if let Some(scoped) = settings
        .iter()
        .find(|own| is_of_streams(own.name) && own.key.strip_prefix("spark.paimon.") != Some(own.name))
    {
        return Err(Condition::unsupported(format!("the setting {} for a stream", scoped.key))
            .instead("an option of readStream"));
    }

    let settings = settings.iter().map(|setting| (setting.name, setting.value));
    let properties =
        open.table.definition().properties.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    for (name, value) in settings.chain(properties) {
        if is_of_streams(name) {
            options.0.entry(name.to_lowercase()).or_insert_with(|| value.to_owned());
        }
    }
    Ok(())
}

fn limit(options: &mut StreamOptions, name: &str) -> Result<Option<u64>, Condition> {
    Ok(options.number(name, 1)?.map(i64::unsigned_abs))
}

impl LakeStream {
    pub fn of_iceberg(table: OpenTable, options: &mut StreamOptions) -> Result<Self, Condition> {
        let budget = Budget {
            files_max: limit(options, "streaming-max-files-per-micro-batch")?,
            rows_max: limit(options, "streaming-max-rows-per-micro-batch")?,
            ..Budget::default()
        };
        let mut on =
            |name| options.flag(name, false).map(|skips| if skips { OnChange::Skip } else { OnChange::Fail });
        let (on_delete, on_overwrite) = (on(SKIP_DELETES)?, on(SKIP_OVERWRITES)?);
        let start = options.number("stream-from-timestamp", 0)?.map_or(Start::Oldest, Start::AtMillis);
        Ok(Self { table, options: Options::new(), start, budget, on_delete, on_overwrite })
    }

    pub fn of_paimon(table: OpenTable, options: &mut StreamOptions) -> Result<Self, Condition> {
        if options.text("stream-scan-mode").is_some_and(|mode| !mode.trim().eq_ignore_ascii_case("none")) {
            return Err(Condition::unsupported("the option stream-scan-mode of a Paimon stream"));
        }

        let old_mode = options.text("log.scan");
        let old_time = options.number("log.scan.timestamp-millis", 0)?;
        let missing = ["read.stream.minRowsPerTrigger", "read.stream.maxTriggerDelayMs"];
        let missing = missing.into_iter().find(|name| options.text(name).is_some());
        if let Some(name) = missing.or(options.flag("read.changelog", false)?.then_some("read.changelog")) {
            return Err(Condition::unsupported(format!("the option {name} of a Paimon stream")));
        }
        let budget = Budget {
            files_max: limit(options, "read.stream.maxFilesPerTrigger")?,
            rows_max: limit(options, "read.stream.maxRowsPerTrigger")?,
            bytes_max: options.bytes("read.stream.maxBytesPerTrigger")?,
            ..Budget::default()
        };
        let (id, ms) = (
            options.number("scan.snapshot-id", 1)?,
            options.number("scan.timestamp-millis", 0)?.or(old_time),
        );
        let mode =
            options.text("scan.mode").or(old_mode).map_or("default".to_owned(), |mode| mode.to_lowercase());
        let start = match (mode.as_str(), id, ms) {
            ("default" | "latest-full" | "full", None, None) => Start::Newest,
            ("latest", None, None) => Start::Latest,
            ("default" | "from-snapshot", Some(id), None) => Start::At(Position::before(id, false)),
            ("from-snapshot-full", Some(id), None) => Start::At(Position::before(id, true)),
            ("default" | "from-timestamp", None, Some(ms)) => Start::AtMillis(ms),
            _ => {
                let modes = "latest-full or latest alone, from-snapshot or from-snapshot-full with scan.snapshot-id, or \
                             from-timestamp with scan.timestamp-millis";
                return Err(
                    Condition::unsupported(format!("scan.mode {mode} with these options")).instead(modes)
                );
            }
        };
        let on =
            if options.flag(READ_OVERWRITES, false)? { OnChange::ReadAdded } else { OnChange::SkipAndTell };
        Ok(Self { table, options: Options::new(), start, budget, on_delete: on, on_overwrite: on })
    }
}

impl SourceFormat for LakeStream {
    fn name(&self) -> String {
        format!("{}[{}]", self.table.table.format().name(), self.table.table.name())
    }

    fn open(&self, cx: &StatementContext<'_>, directory: Directory) -> Result<Box<dyn Source>, Condition> {
        let (stream, newest) = (self.clone(), Arc::clone(&self.table.table));
        let last_read = LastRead::load(&directory, newest.name())?;
        let mut source =
            LakeSource { stream, last_read, directory, newest, is_pinned: false, steps: VecDeque::new() };
        source.refresh(cx)?;
        if let Start::Latest = self.start {
            let now = || Ok(json!(source.newest.snapshot_id()).to_string());
            let id: Option<i64> = serde_json::from_str(&source.directory.pinned("latest", now)?)
                .map_err(|error| source.directory.unusable(error))?;
            source.stream.start = id.map_or(Start::Oldest, |id| Start::At(Position::after(id)));
            if let Some(id) = id {
                source.last_read.begin_after(cx, source.newest.as_ref(), id)?;
            }
        }
        Ok(Box::new(source))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Position {
    snapshot: i64,
    /// So many of its files have been read; `None` for all.
    files: Option<usize>,
    /// Of all files that the snapshot has, not of those that it adds.
    is_whole: bool,
}

impl Position {
    fn before(snapshot: i64, is_whole: bool) -> Self {
        Self { snapshot, files: Some(0), is_whole }
    }

    fn after(snapshot: i64) -> Self {
        Self { snapshot, files: None, is_whole: false }
    }
}

/// A snapshot that has not been read to its end, or is the last that has.
struct Step {
    snapshot: i64,
    files: Option<Arc<[FileScanTask]>>,
}

struct LakeSource {
    stream: LakeStream,
    directory: Directory,
    newest: Arc<dyn LakeTable>,
    is_pinned: bool,
    /// From the batch's start to the newest snapshot. A backlog's history is read once, not for each batch.
    steps: VecDeque<Step>,
    last_read: LastRead,
}

impl LakeSource {
    fn unreadable(&self, name: &str, why: &str) -> Condition {
        invalid_stream(
            name,
            format!("{} {why}; start anew with another checkpointLocation", self.newest.name()),
        )
    }

    fn replaced(&self) -> Condition {
        self.unreadable(
            "STREAMING_SOURCE_TABLE_REPLACED",
            "is gone, or another table than the query has read so far",
        )
    }

    fn refresh(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let known = &self.stream.table.table;
        let now = cx.wait(known.refresh())??.filter(|now| now.id() == known.id());
        self.newest = now.ok_or_else(|| self.replaced())?;
        let changed = known.definition().columns.iter().find(|column| {
            let now = id_of(column).and_then(|id| self.newest.definition().find(id));
            now.is_some_and(|(_, now)| now.data_type != column.data_type)
        });
        changed.map_or(Ok(()), |column| {
            let message = format!(
                "the column `{}` of {} has got another type; make the DataFrame anew, and start the query again",
                column.name,
                known.name()
            );
            Err(invalid_stream("STREAMING_SOURCE_SCHEMA_CHANGED", message))
        })
    }

    fn offset(&self, at: Position) -> Value {
        json!({"table": self.newest.id(), "snapshot": at.snapshot, "files": at.files, "isWhole": at.is_whole})
    }

    fn position(&self, offset: &Offset) -> Result<Option<Position>, Condition> {
        let position = part_of(offset, |offset| {
            Some(Position {
                snapshot: offset["snapshot"].as_i64()?,
                files: serde_json::from_value(offset["files"].clone()).ok()?,
                is_whole: offset["isWhole"].as_bool()?,
            })
        })?;
        let is_other = offset.as_ref().is_some_and(|offset| offset["table"] != self.newest.id());
        if is_other { Err(self.replaced()) } else { Ok(position) }
    }

    /// Where the batch after `offset` begins; `None` while the table has no snapshot to begin with.
    fn start(&self, cx: &StatementContext<'_>, offset: &Offset) -> Result<Option<Position>, Condition> {
        if offset.is_some() {
            return self.position(offset);
        }
        if let Some(text) = self.directory.text(ORIGIN)? {
            return self
                .position(&serde_json::from_str(&text).map_err(|error| self.directory.unusable(error))?);
        }
        let Some(newest) = cx.wait(self.newest.history(1))??.pop() else { return Ok(None) };
        let history = || cx.wait(self.newest.history(usize::MAX))?;
        let origin = match self.stream.start {
            Start::Oldest | Start::Latest => history()?.pop().map(|first| Position::before(first.id, true)),
            Start::Newest => Some(Position::before(newest.id, true)),
            Start::AtMillis(ms) if newest.timestamp_ms < ms => None,
            Start::AtMillis(ms) => {
                let first = history()?.into_iter().rfind(|snapshot| snapshot.timestamp_ms >= ms);
                first.map(|first| Position::before(first.id, false))
            }
            // Only Paimon's streams begin so, and its ids count up.
            Start::At(position) => (position.snapshot <= newest.id).then_some(position),
        };
        if let Some(origin) = origin {
            self.directory.create(ORIGIN, self.offset(origin).to_string())?;
        }
        Ok(origin)
    }

    /// Has `steps` lead from `start` to the newest snapshot.
    fn follow(&mut self, cx: &StatementContext<'_>, start: Position) -> Result<(), Condition> {
        self.last_read.check_once(cx, self.newest.as_ref())?;

        let passed = self.steps.iter().take_while(|step| step.snapshot != start.snapshot).count();
        self.steps.drain(..passed);
        let last = self.steps.back().map_or(start.snapshot, |step| step.snapshot);
        let later = cx.wait(snapshots_after(self.newest.as_ref(), last))??.ok_or_else(|| {
            let why = format!(
                "has no history from the snapshot {last} on: it has expired, or the table was rolled back or replaced"
            );
            self.unreadable("STREAMING_SOURCE_SNAPSHOT_LOST", &why)
        })?;
        let first = self.steps.is_empty().then_some(last);
        let ids = first.into_iter().chain(later.iter().rev().map(|snapshot| snapshot.id));
        self.steps.extend(ids.map(|snapshot| Step { snapshot, files: None }));
        Ok(())
    }

    /// Where the step of this number begins for a batch from `start`, and its files.
    fn step(
        &mut self,
        cx: &StatementContext<'_>,
        start: Position,
        number: usize,
    ) -> Result<(Position, Arc<[FileScanTask]>), Condition> {
        let at = if number == 0 { start } else { Position::before(self.steps[number].snapshot, false) };
        let files = match &self.steps[number].files {
            _ if at.files.is_none() => Arc::default(),
            Some(known) => Arc::clone(known),
            None if at.is_whole => cx.wait(self.newest.files_at(at.snapshot))??,
            None => self.added(cx, at.snapshot)?,
        };
        self.steps[number].files = Some(Arc::clone(&files));
        Ok((at, files))
    }

    fn added(&self, cx: &StatementContext<'_>, snapshot: i64) -> Result<Arc<[FileScanTask]>, Condition> {
        let (kind, added) = cx.wait(self.newest.change_of(snapshot))??;
        let (on_change, verb, option) = match kind {
            ChangeKind::Append => return Ok(added),
            ChangeKind::Compaction => return Ok(Arc::default()),
            ChangeKind::Delete => (self.stream.on_delete, "deleted", SKIP_DELETES),
            ChangeKind::Overwrite => (self.stream.on_overwrite, "overwritten", SKIP_OVERWRITES),
        };
        let what = format!("the snapshot {snapshot} of {} has {verb} rows", self.newest.name());
        match on_change {
            OnChange::ReadAdded => return Ok(added),
            OnChange::Skip => {}
            OnChange::SkipAndTell => cx.engine.notify(format!(
                "{what}, so the stream skips it; the option {READ_OVERWRITES} reads its new files"
            )),
            OnChange::Fail => {
                let message =
                    format!("{what}, and a stream only adds; the option {option} skips such commits");
                return Err(invalid_stream("STREAMING_SOURCE_ROWS_CHANGED", message));
            }
        }
        Ok(Arc::default())
    }
}

impl Source for LakeSource {
    fn pin(&mut self, _: &StatementContext<'_>) -> Result<(), Condition> {
        // It was looked at when the query started.
        self.is_pinned = true;
        Ok(())
    }

    fn next_offset(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        is_capped: bool,
    ) -> Result<Offset, Condition> {
        if !self.is_pinned {
            self.refresh(cx)?;
        }
        let Some(start) = self.start(cx, start)? else { return Ok(None) };
        self.follow(cx, start)?;
        let (mut end, mut budget) = (start, if is_capped { self.stream.budget } else { Budget::default() });
        for number in 0..self.steps.len() {
            let (at, files) = self.step(cx, start, number)?;
            let skipped = at.files.unwrap_or(0);
            let fits = |task: &&FileScanTask| budget.take_rows(task.file.size, task.file.rows);
            let read = skipped + files.iter().skip(skipped).take_while(fits).count();
            end = if read < files.len() {
                Position { files: Some(read), ..at }
            } else {
                Position::after(at.snapshot)
            };
            if end.files.is_some() || !budget.has_room(0) {
                break;
            }
        }
        Ok((end != start).then(|| self.offset(end)))
    }

    fn read(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        end: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition> {
        let mut tasks = Vec::new();
        if let Some(end) = self.position(end)? {
            let lost = |source: &Self| {
                let why = format!("has lost the snapshot {}, up to which a batch was begun", end.snapshot);
                source.unreadable("STREAMING_SOURCE_SNAPSHOT_LOST", &why)
            };
            let start = self.start(cx, start)?.ok_or_else(|| lost(self))?;
            self.follow(cx, start)?;
            let last = self.steps.iter().position(|step| step.snapshot == end.snapshot);
            let last = last.ok_or_else(|| lost(self))?;
            self.last_read.advance(cx, self.newest.as_ref(), end.snapshot)?;

            for number in 0..=last {
                let (at, files) = self.step(cx, start, number)?;
                let until = end.files.filter(|_| number == last).unwrap_or(usize::MAX);
                tasks.extend(files.iter().take(until).skip(at.files.unwrap_or(0)).cloned());
            }
        }
        let LakeStream { table, options, .. } = &self.stream;
        let scan = cx.with_files(async |files| table.read_files(&files, options, &tasks))?;
        Ok((Rows::of(scan.with_files, &scan.schema)?, tasks.iter().map(FileScanTask::rows).sum()))
    }
}
