//! Reads a table's timeline, its listing and the headers of its log blocks. The metadata table is only an index of these.

use crate::TableConfig;
use crate::file_slice::{FileSlice, missing_file, newest_slices};
use crate::log::{Block, BlockKind, LogReader};
use crate::timeline::{CommitMetadata, Timeline};
use arrow::array::AsArray;
use bytes::Bytes;
use firesteel_lake::error::{damaged, invalid, storage};
use firesteel_lake::{FileCache, FileIO, Location, Result, all};
use firesteel_types::Condition;
use futures::FutureExt;
use object_store::ObjectMeta;
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use std::collections::{BTreeSet, HashMap};

static BLOCKS: FileCache<Block> = FileCache::new(200_000);

#[derive(Debug, Clone, Default)]
pub struct Query {
    /// The last instant that counts.
    pub as_of: Option<String>,
    /// Only base files are read.
    pub is_read_optimized: bool,
}

pub struct Snapshot {
    pub config: TableConfig,
    pub root: Location,
    /// In Avro's JSON.
    pub schema: String,
    io: FileIO,
    timeline_directory: String,
    timeline: Timeline,
    /// The visible ones.
    commits: Vec<CommitMetadata>,
    reads_logs: bool,
}

fn unsupported(location: &str, what: &str) -> Condition {
    Condition::unsupported(format!("the Hudi table {location}, which has {what},"))
}

impl Snapshot {
    /// `None` if there is no table.
    pub async fn open(io: &FileIO, location: &str, query: &Query) -> Result<Option<Self>> {
        let mut directory = format!("{location}/.hoodie");
        let mut properties = io.find(&format!("{directory}/hoodie.properties")).await?;
        if properties.is_none() {
            // A writer is replacing the file.
            properties = io.find(&format!("{directory}/hoodie.properties.backup")).await?;
        }
        let Some(properties) = properties else { return Ok(None) };
        let config = TableConfig::parse(&String::from_utf8_lossy(&properties));
        if let Some(obstacle) = config.obstacle() {
            return Err(unsupported(location, &obstacle));
        }

        if config.is_of_hudi_1() {
            directory = format!("{directory}/{}", config.get("timeline.path").unwrap_or("timeline"));
        }
        let timeline = Timeline::new(&io.children(&directory).await?, query.as_of.as_deref());
        if let Some((as_of, clean)) = query.as_of.as_deref().zip(timeline.last_clean.as_deref()) {
            check_retained(io, &format!("{directory}/{clean}"), as_of).await?;
        }

        let load = async |path: String| {
            CommitMetadata::parse(&io.read(&path).await?).map_err(|why| damaged(&path, why))
        };
        let mut commits = all(timeline
            .commits
            .values()
            .map(|commit| load(format!("{directory}/{}", commit.file_name)).boxed())
            .collect())
        .await?;
        if commits.iter().any(|commit| commit.extra("latest_schema").is_some()) {
            return Err(unsupported(location, "the schema evolution of hoodie.schema.on.read.enable"));
        }

        if commits.iter().flat_map(CommitMetadata::files).any(|(_, name)| name.ends_with("_hudiext")) {
            return Err(unsupported(
                location,
                "the files of another format, as XTable and UniForm register them",
            )
            .instead("the format delta or iceberg for the same directory"));
        }

        let later =
            commits.split_off(timeline.commits.keys().filter(|instant| timeline.is_visible(instant)).count());
        let schema = commits
            .iter()
            .rev()
            .filter(|commit| !commit.is_table_service())
            .chain(commits.iter().rev())
            .chain(&later)
            .find_map(CommitMetadata::schema);
        let schema = schema
            .or(config.get("table.create.schema"))
            .ok_or_else(|| invalid(format!("no commit says which columns the Hudi table {location} has")))?;
        Ok(Some(Self {
            schema: schema.to_owned(),
            reads_logs: !query.is_read_optimized && config.is("table.type", "MERGE_ON_READ"),
            config,
            root: Location::parse(location)?,
            io: io.clone(),
            timeline_directory: directory,
            timeline,
            commits,
        }))
    }

    pub fn unsupported(&self, what: &str) -> Condition {
        unsupported(&self.root.address(), what)
    }

    /// The error for log files that cannot be merged.
    pub fn unmergeable(&self, what: &str) -> Condition {
        self.unsupported(what).instead("Hudi's compaction, or hoodie.datasource.query.type=read_optimized")
    }

    pub async fn file_slices(&self) -> Result<Vec<FileSlice>> {
        let listing = self.io.list(&self.root.address()).await?;
        let mut slices = newest_slices(&self.root.path, &listing, &self.timeline, &self.commits);
        // Without a metadata table, deleting a directory is a way to drop a partition.
        if self.config.get("table.metadata.partitions").is_some_and(|indexes| indexes.contains("files"))
            && let Some((partition, name)) = missing_file(&slices, &self.commits, self.reads_logs)
        {
            return Err(storage(format!(
                "in {}/{partition}, the committed file {name} is missing; put it back, or restore the table to a savepoint with Hudi",
                self.root.address()
            )));
        }
        for base in slices.iter().flat_map(|slice| &slice.base) {
            if base.location.extension() != Some("parquet") {
                return Err(self.unsupported("other base files than Parquet"));
            }
            if base.size == 0 {
                return Err(damaged(&base.location, "the file is empty"));
            }
        }
        self.retain_later_logs(&mut slices).await?;

        let logs = slices.iter().flat_map(|slice| &slice.logs);
        let blocks = all(logs.map(|log| self.blocks(&log.file).boxed()).collect()).await?;
        slices
            .iter_mut()
            .flat_map(|slice| &mut slice.logs)
            .zip(blocks)
            .for_each(|(log, blocks)| log.blocks = blocks);

        for slice in &mut slices {
            slice.retain_visible_blocks(&self.timeline);
            for block in slice.logs.iter().flat_map(|log| &log.blocks) {
                if let BlockKind::Unsupported(what) = block.kind {
                    return Err(self.unmergeable(what));
                }
            }
        }
        Ok(slices)
    }

    async fn blocks(&self, file: &ObjectMeta) -> Result<Vec<Block>> {
        let store = self.io.0.object_store(&self.root.store).map_err(storage)?;
        // On HDFS a log file grows.
        let key = format!("{}{} {}", self.root.store, file.location, file.size);
        let load = async { LogReader::new(store.as_ref(), file).blocks().await.map_err(storage) };
        Ok(BLOCKS.get(&key, load).await?.to_vec())
    }

    /// Leaves out the log files that a base file has taken in: those that were complete when its compaction was planned.
    async fn retain_later_logs(&self, slices: &mut [FileSlice]) -> Result<()> {
        if !self.reads_logs || !self.config.is_of_hudi_1() {
            slices.iter_mut().for_each(|slice| {
                slice.logs.retain(|log| self.reads_logs && log.instant >= slice.base_instant)
            });
            return Ok(());
        }

        let earlier =
            slices.iter().flat_map(|slice| slice.logs.iter().filter(|log| log.instant < slice.base_instant));
        let archived = earlier
            .map(|log| log.instant.clone())
            .filter(|instant| self.timeline.is_archived(instant))
            .collect();
        let mut completions = self.archived_completions(archived).await?;
        completions.extend(
            self.timeline
                .commits
                .iter()
                .map(|(instant, commit)| (instant.clone(), commit.completed_at.clone())),
        );

        for slice in slices {
            slice.logs.retain(|log| {
                let is_later = log.instant >= slice.base_instant
                    || completions.get(&log.instant).is_some_and(|time| *time >= slice.base_instant);
                is_later && self.timeline.is_visible(&log.instant)
            });
        }
        Ok(())
    }

    /// From the files `FIRST_LAST_LEVEL.parquet` of the timeline's history.
    async fn archived_completions(&self, instants: BTreeSet<String>) -> Result<HashMap<String, String>> {
        let mut completions = HashMap::new();
        if instants.is_empty() {
            return Ok(completions);
        }

        let directory = format!(
            "{}/{}",
            self.timeline_directory,
            self.config.get("timeline.history.path").unwrap_or("history")
        );
        for name in self.io.children(&directory).await? {
            if let [first, last, _] = Vec::from_iter(name.split('_'))[..]
                && name.ends_with(".parquet")
                && instants.iter().any(|instant| (first..=last).contains(&instant.as_str()))
            {
                let path = format!("{directory}/{name}");
                let file = self.io.read(&path).await?;
                add_completions(file, &mut completions).map_err(|why| damaged(path, why))?;
            }
        }
        Ok(completions)
    }
}

fn add_completions(
    file: Bytes,
    completions: &mut HashMap<String, String>,
) -> Result<(), Box<dyn std::error::Error>> {
    let names = ["instantTime", "completionTime"];
    let reader = ParquetRecordBatchReaderBuilder::try_new(file)?;
    let columns = ProjectionMask::columns(reader.parquet_schema(), names);
    for batch in reader.with_projection(columns).build()? {
        let batch = batch?;
        let [instants, times] = names.map(|name| batch.column_by_name(name)?.as_string_opt::<i32>());
        let (instants, times) = instants.zip(times).ok_or("it lacks the times of its instants")?;
        completions.extend(
            instants
                .iter()
                .zip(times)
                .filter_map(|(instant, time)| Some((instant?.to_owned(), time?.to_owned()))),
        );
    }
    Ok(())
}

/// Fails if the cleaner may have deleted files of that time.
async fn check_retained(io: &FileIO, clean: &str, as_of: &str) -> Result<()> {
    let records = io.read_avro(clean).await?;
    match records.first().and_then(|record| record.get("earliestCommitToRetain").text()) {
        Some(earliest) if as_of < earliest => Err(invalid(format!(
            "the cleaner has deleted the files of {as_of}; the earliest instant that is kept is {earliest}"
        ))),
        _ => Ok(()),
    }
}
