//! Delta, Iceberg and Paimon tables. The query's id and the batch are the id of the write, so a table takes each batch once.

use super::{find_by_path, lake_table};
use firesteel_lake::LakeTable;
use firesteel_sources::authorization::Privilege;
use firesteel_spark_lakes::lake::{OpenTable, SparkFormat};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::Locals;
use firesteel_spark_session::connector::ColumnMatch;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{
    Connector, Sink, SinkRequest, SinkSupport, WriteMode, WriteRequest, as_relation,
};
use firesteel_spark_session::errors::{invalid_stream, sink_is_gone};
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Options};
use firesteel_state::OutputMode;
use firesteel_stream::Timeline;
use std::sync::Arc;

pub enum SinkTarget {
    /// The first batch creates the table, if there is none.
    Directory {
        connector: &'static dyn Connector,
        format: &'static dyn SparkFormat,
        path: String,
        description: String,
    },
    Table(Vec<String>),
}

impl SinkTarget {
    fn find(&self, cx: &StatementContext<'_>) -> Result<Option<OpenTable>, Condition> {
        match self {
            Self::Directory { format, path, .. } => find_by_path(cx, *format, path),
            Self::Table(name) => {
                let Some(table) = cx.find(name)? else { return Ok(None) };
                match table.files().filter(|files| files.format == firesteel_delta::FORMAT) {
                    Some(files) => find_by_path(cx, &firesteel_delta::Delta, &files.location),
                    None => lake_table(cx, &table),
                }
            }
        }
    }
}

#[derive(Clone, Copy)]
struct RecordedBatch {
    id: i64,
    /// Its commit came after this snapshot.
    after_snapshot: Option<i64>,
    /// Spark's record in Iceberg is in a snapshot, which expires. Ours is a property, too.
    is_sparks: bool,
}

impl RecordedBatch {
    /// Paimon has the record in the commit's snapshot, which another engine may expire. Its ids count up.
    fn may_have_expired(
        self,
        cx: &StatementContext<'_>,
        open: &OpenTable,
        found: Option<i64>,
    ) -> Result<bool, Condition> {
        if self.is_sparks {
            return Ok(true);
        }
        if open.table.format().name() != firesteel_paimon::FORMAT {
            let properties = &open.table.definition().properties;
            return Ok(found.is_none() && properties.contains_key("delta.setTransactionRetentionDuration"));
        }

        let oldest = cx.wait(open.table.history(usize::MAX))??.pop();
        Ok(oldest.is_some_and(|oldest| oldest.id > self.after_snapshot.unwrap_or(0).saturating_add(1)))
    }
}

/// How far this run has looked for a `RESTORE` or a `REPLACE`.
#[derive(Clone, Copy)]
struct CheckedVersion {
    snapshot: i64,
    /// The query's last one in that snapshot.
    batch: i64,
}

pub struct LakeSink {
    target: SinkTarget,
    /// That of the table which this run has found or created.
    table_id: Option<String>,
    /// No catalog has an entry for it, so a batch may create it anew.
    is_only_a_path: bool,
    has_written: bool,
    /// The last batch that this run has seen in the table.
    recorded: Option<RecordedBatch>,
    checked: Option<CheckedVersion>,
    last_snapshot: Option<i64>,
    last_sequence_number: i64,
    mode: WriteMode,
    partition_by: Vec<String>,
    options: Options,
}

impl LakeSink {
    pub const SUPPORT: SinkSupport =
        SinkSupport { output_modes: &[OutputMode::Append, OutputMode::Complete], writes_files: true };

    /// For a sync, which appends to a lake table that exists.
    pub fn of_table(name: &[String], query_id: &str) -> Self {
        Self {
            target: SinkTarget::Table(name.to_vec()),
            table_id: None,
            is_only_a_path: false,
            has_written: false,
            recorded: None,
            checked: None,
            last_snapshot: None,
            last_sequence_number: 0,
            mode: WriteMode::Append,
            partition_by: Vec::new(),
            options: Options::from([("txnappid".to_owned(), query_id.to_owned())]),
        }
    }

    /// The `txnAppId` of its writes.
    pub fn app_id(&self) -> &str {
        &self.options["txnappid"]
    }

    pub fn table(
        cx: &StatementContext<'_>,
        name: &[String],
    ) -> Result<Option<Arc<dyn LakeTable>>, Condition> {
        Ok(SinkTarget::Table(name.to_vec()).find(cx)?.map(|open| open.table))
    }

    /// `target` is called once the options are checked, and may create the table.
    pub(crate) fn open(
        cx: &StatementContext<'_>,
        request: SinkRequest,
        query_id: &str,
        timeline: &Timeline,
        target: impl FnOnce(&SinkRequest) -> Result<SinkTarget, Condition>,
    ) -> Result<Box<dyn Sink>, Condition> {
        let own = ["txnAppId", "txnVersion", "replaceWhere", "partitionOverwriteMode"];
        if let Some(name) = own.iter().find(|name| request.options.0.contains_key(&name.to_lowercase())) {
            return Err(invalid_stream(
                "INVALID_OPTIONS",
                format!("a streaming sink takes no option {name}; df.write in foreachBatch does"),
            ));
        }
        cx.check_files(Direction::Write, Some(&request.format), &request.options.0)?;

        let target = target(&request)?;
        let is_only_a_path = request.table.is_none() && matches!(target, SinkTarget::Directory { .. });

        let SinkRequest { partition_by, options: StreamOptions(mut options), mode, .. } = request;
        options.insert("txnappid".to_owned(), query_id.to_owned());

        let mode = if mode == OutputMode::Complete { WriteMode::Overwrite } else { WriteMode::Append };
        let mut sink = Self {
            target,
            table_id: None,
            is_only_a_path,
            has_written: false,
            recorded: None,
            checked: None,
            last_snapshot: None,
            last_sequence_number: 0,
            mode,
            partition_by,
            options,
        };

        let cx = cx.renewed(Locals::default());
        sink.check_same_table(&cx)?;
        sink.check_not_ahead(&cx, timeline)?;
        Ok(Box::new(sink))
    }

    /// How many batches of this query the table has a record of.
    fn written_batches(&self, cx: &StatementContext<'_>) -> Result<u64, Condition> {
        let Some(open) = self.target.find(cx)? else { return Ok(0) };
        let last = cx.wait(open.table.write_version(&self.options["txnappid"]))??;
        Ok(last.map_or(0, |last| last.unsigned_abs() + 1))
    }

    /// Whether new batches would get ids that the table has, and be skipped.
    pub fn is_ahead(&self, cx: &StatementContext<'_>, timeline: &Timeline) -> Result<bool, Condition> {
        Ok(self.written_batches(cx)? > logged_batches(timeline))
    }

    /// Spark loses the rows of those batches.
    pub fn check_not_ahead(&self, cx: &StatementContext<'_>, timeline: &Timeline) -> Result<(), Condition> {
        let logged = logged_batches(timeline);
        let written = self.written_batches(cx)?;
        if written <= logged {
            return Ok(());
        }

        let message = format!(
            "{} has {written} batches of this query, and the checkpoint only {logged}; use the newer checkpoint, \
             or put a new UUID into the checkpoint's file `metadata` to write the later rows again",
            self.description()
        );
        Err(invalid_stream("STREAMING_SINK_CHECKPOINT_MISMATCH", message))
    }

    fn check_same_table(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let open = self.target.find(cx)?;
        let found = open.as_ref().map(|open| open.table.id());
        // Spark's REPLACE gives a Delta table a new id, and keeps the record of this query's batches.
        if self.table_id.is_some() && found != self.table_id && self.written_batches(cx)? == 0 {
            let had_batches = self.has_written || self.recorded.is_some();
            // In complete mode each batch has all rows.
            let loses_rows = had_batches && matches!(self.mode, WriteMode::Append);
            if loses_rows || found.is_none() && !self.is_only_a_path {
                return Err(sink_is_gone(&self.description()));
            }
            if had_batches || found.is_none() {
                cx.record_event(format!(
                    "{} was deleted or moved while the query ran; its next batch writes all rows to a new table there",
                    self.description()
                ));
            }
        }

        self.table_id = found;
        match open {
            Some(open) if matches!(self.mode, WriteMode::Append) => self.check_batches_kept(cx, &open),
            _ => Ok(()),
        }
    }

    fn check_batches_kept(&mut self, cx: &StatementContext<'_>, open: &OpenTable) -> Result<(), Condition> {
        let found = cx.wait(open.table.write_version(&self.options["txnappid"]))??;

        let after_snapshot = std::mem::replace(&mut self.last_snapshot, open.table.snapshot_id());
        let has_gone_back = open.table.sequence_number() < self.last_sequence_number;
        self.last_sequence_number = open.table.sequence_number();
        if found == self.recorded.map(|before| before.id) {
            return Ok(());
        }

        if let Some(before) = self.recorded.filter(|before| found < Some(before.id)) {
            if has_gone_back || !before.may_have_expired(cx, open, found)? {
                let message = format!(
                    "{} has lost the batch {} while the query ran, as after a restore; bring the newer table back, \
                     or start the query again to go on without the lost rows",
                    self.description(),
                    before.id
                );
                return Err(invalid_stream("STREAMING_SINK_BATCHES_LOST", message));
            }
            self.report_missing_batches(cx, before.id.unsigned_abs() + 1)?;
        }

        let is_sparks = open.table.is_write_version_sparks(&self.options["txnappid"]);
        self.recorded = found.map(|id| RecordedBatch { id, after_snapshot, is_sparks });
        Ok(())
    }

    /// Follows [`Self::check_same_table`], which has recorded where the table is now.
    fn report_reset(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        let Some((snapshot, batch)) = self.last_snapshot.zip(self.recorded) else { return Ok(()) };
        let now = CheckedVersion { snapshot, batch: batch.id };
        let before = self.checked.replace(now);

        // Where ids count up, this saves a request for each batch.
        let has_only_own_commit = |before: CheckedVersion| {
            before.batch != now.batch && before.snapshot.checked_add(1) == Some(snapshot)
        };
        if before.is_some_and(|before| before.snapshot == snapshot || has_only_own_commit(before)) {
            return Ok(());
        }

        let Some(open) = self.target.find(cx)? else { return Ok(()) };
        let since = before.map(|before| before.snapshot);
        if cx.wait(open.table.was_reset(&self.options["txnappid"], since))?? {
            cx.record_event(format!(
                "{} was restored or replaced after this query's batch {}, and may lack rows that the query \
                 does not write again; with a new checkpointLocation it reads its sources anew",
                self.description(),
                before.unwrap_or(now).batch
            ));
        }
        Ok(())
    }

    /// It is no error, because Spark allows a checkpoint to go on with another table.
    fn report_missing_batches(&self, cx: &StatementContext<'_>, id: u64) -> Result<(), Condition> {
        let first_missing = self.written_batches(cx)?;
        if first_missing < id {
            cx.record_event(format!(
                "{} has no record of this query's batches {first_missing} to {}; if it is new or was restored, \
                 it lacks their rows, and the query does not write them again",
                self.description(), id - 1));
        }
        Ok(())
    }

    pub fn write(&self, cx: &StatementContext<'_>, id: u64, rows: Rows) -> Result<(), Condition> {
        let mut options = self.options.clone();
        options.insert("txnversion".to_owned(), id.to_string());
        as_relation(cx, rows, |input| {
            let request = WriteRequest::saved(input, self.mode.clone(), self.partition_by.clone(), options);
            match &self.target {
                SinkTarget::Directory { connector, path, .. } => connector.save(
                    cx,
                    connector.name(),
                    Some(path),
                    WriteRequest { columns: ColumnMatch::ByName, ..request },
                ),
                SinkTarget::Table(name) => cx.open_named(name, Privilege::Modify)?.write(cx, request),
            }
        })
    }
}

fn logged_batches(timeline: &Timeline) -> u64 {
    timeline.next_id() + u64::from(timeline.unfinished().is_some())
}

impl Sink for LakeSink {
    fn description(&self) -> String {
        match &self.target {
            SinkTarget::Directory { description, .. } => description.clone(),
            SinkTarget::Table(name) => name.join("."),
        }
    }

    fn add_batch(
        &mut self,
        cx: &StatementContext<'_>,
        id: u64,
        rows: Rows,
    ) -> Result<Option<u64>, Condition> {
        self.check_same_table(cx)?;
        self.report_reset(cx)?;
        if !self.has_written && matches!(self.mode, WriteMode::Append) {
            self.report_missing_batches(cx, id)?;
        }

        self.write(cx, id, rows)?;
        self.has_written = true;

        // The table may have gone during the write. Then the checkpoint must not count the batch.
        let cx = cx.renewed(Locals::default());
        self.check_same_table(&cx)?;
        self.report_reset(&cx)?;
        Ok(None)
    }
}
