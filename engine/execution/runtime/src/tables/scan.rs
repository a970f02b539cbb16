//! Plans that read a table's files.

use crate::tables::factory::is_text;
use crate::tables::members::Members;
use crate::tables::table::FileTable;
use datafusion::arrow::datatypes::Field;
use datafusion::catalog::Session;
use datafusion::common::{Statistics, project_schema};
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfig, FileScanConfigBuilder};
use datafusion::datasource::table_schema::TableSchemaBuilder;
use datafusion::error::Result;
use datafusion::execution::cache::cache_manager::{CachedFileMetadata, TableScopedPath};
use datafusion::logical_expr::Expr;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr::{LexOrdering, create_lex_ordering};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::empty::EmptyExec;
use firesteel_operators::file_lists::{FileList, UNBUNDLED_FILES_MAX, is_bundle};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use object_store::ObjectStore;
use std::future::ready;
use std::sync::Arc;

/// Measurements of each file travel with it as long as there are no more than so many, one per column. Of more, the sum is kept.
const MEASUREMENTS_MAX: usize = 100_000;

impl FileTable {
    pub(super) async fn plan_scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let (of_partitions, others): (Vec<Expr>, Vec<Expr>) =
            filters.iter().cloned().partition(|filter| self.place.decides(filter));
        let mut members = self.place.members(session).await?;
        members.keep(session, &self.place.partition_columns, &of_partitions)?;
        // Rows may still be dropped above the scan.
        let rows_wanted = limit.filter(|_| others.is_empty());
        if members.files.is_empty() {
            return Ok(Arc::new(EmptyExec::new(project_schema(&self.schema, projection)?)));
        }
        let (groups, statistics) = self.measured(session, members, rows_wanted).await?;
        let mut order: Vec<LexOrdering> = match self.order.is_empty() {
            _ if groups.iter().flat_map(FileGroup::iter).any(is_bundle) => Vec::new(),
            true => common_order(&groups).into_iter().collect(),
            false => create_lex_ordering(&self.schema, &self.order, session.execution_props())?,
        };
        let groups = self.in_order(session, groups, order.first());
        // DataFusion finds that files follow each other by their bounds, which leave out each file's NULLs.
        if groups.iter().any(|group| group.len() > 1) {
            order.retain(|order| has_no_nulls(order, &statistics));
        }
        let partition_columns = self.place.partition_columns.iter();
        let partition_columns =
            partition_columns.map(|(name, data_type)| Arc::new(Field::new(name, data_type.clone(), true)));
        let table_schema = TableSchemaBuilder::from(&self.file_schema)
            .with_table_partition_cols(partition_columns.collect::<Vec<_>>())
            .build();
        let config = FileScanConfigBuilder::new(
            self.place.locations[0].object_store(),
            self.format.file_source(table_schema),
        )
        .with_file_groups(groups)
        .with_constraints(self.declared.constraints.clone())
        .with_statistics(statistics)
        .with_projection_indices(projection.cloned())?
        .with_limit(limit)
        .with_output_ordering(order)
        .build();
        self.format.create_physical_plan(session, config).await
    }

    fn file_list(&self, members: Members) -> FileList {
        let Members { files, partitions, .. } = members;
        let table = self.place.locations[0].get_table_ref().clone();
        FileList::new(files.len(), move |index| {
            let member = &files[index];
            let values = partitions.get(member.partition).cloned().unwrap_or_default();
            let file = PartitionedFile::new_from_meta(member.file().clone());
            Ok(file.with_partition_values(values).with_table_reference(table.clone()))
        })
    }

    /// The files in groups, one a partition of the plan, and what is known of them. With `rows_wanted`, no more files than have that many.
    async fn measured(
        &self,
        session: &dyn Session,
        members: Members,
        rows_wanted: Option<usize>,
    ) -> Result<(Vec<FileGroup>, Statistics)> {
        let config = session.config_options();
        // Text says nothing about its rows before they are read.
        let measures = session.config().collect_statistics() && !is_text(&self.format);
        let at_once = config.execution.meta_fetch_concurrency.get();
        let count = members.files.len();
        let keeps = count.saturating_mul(self.schema.fields().len()) <= MEASUREMENTS_MAX
            && count <= UNBUNDLED_FILES_MAX;
        let store = session.runtime_env().object_store(&self.place.locations[0])?;
        let files = self.file_list(members);
        let read = (0..count).map(|index| match files.get(index) {
            Ok(file) if measures => self.measure(session, &store, file).boxed(),
            file => ready(file).boxed(),
        });
        let mut read = stream::iter(read).boxed().buffered(at_once);
        let mut group = FileGroup::default();
        let mut sums: Vec<Statistics> = Vec::new();
        let mut rows = 0usize;
        let mut taken = 0;
        while let Some(mut file) = read.try_next().await? {
            if let Some(statistics) = &file.statistics {
                rows = rows.saturating_add(statistics.num_rows.get_value().copied().unwrap_or(0));
                sums.push(statistics.as_ref().clone());
            }
            if !keeps {
                file.statistics = None;
                if sums.len() >= 1000 {
                    sums = vec![Statistics::try_merge_iter(&sums, &self.schema)?];
                }
            }
            taken += 1;
            if taken <= UNBUNDLED_FILES_MAX {
                group.push(file);
            }
            if measures && rows_wanted.is_some_and(|wanted| rows > wanted) {
                break;
            }
        }
        drop(read);
        if taken > UNBUNDLED_FILES_MAX {
            group = FileGroup::new(FileList::new(taken, move |index| files.get(index)).entries()?);
        }
        let is_whole = taken == count;
        let mut statistics = Statistics::try_merge_iter(&sums, &self.schema)?;
        if !is_whole {
            statistics = statistics.to_inexact();
        }
        let groups = group.split_files(config.execution.target_partitions).into_iter().map(|group| {
            let known: Vec<&Statistics> =
                group.iter().filter_map(|file| file.statistics.as_deref()).collect();
            match known.is_empty() {
                true => Ok(group),
                false => {
                    let known = Statistics::try_merge_iter(known, &self.schema)?;
                    Ok(group.with_statistics(Arc::new(known)))
                }
            }
        });
        Ok((groups.collect::<Result<_>>()?, statistics))
    }

    /// What the file says of its rows, remembered for as long as it does not change.
    async fn measure(
        &self,
        session: &dyn Session,
        store: &Arc<dyn ObjectStore>,
        file: PartitionedFile,
    ) -> Result<PartitionedFile> {
        let cache = session.runtime_env().cache_manager.get_file_statistic_cache();
        let table = self.place.locations[0].get_table_ref().clone();
        let key = TableScopedPath { table, path: file.object_meta.location.clone() };
        if let Some(known) = cache.as_ref().and_then(|cache| cache.get(&key))
            && known.is_valid_for(&file.object_meta, &self.fingerprint)
        {
            return Ok(file.with_statistics(known.statistics).with_ordering(known.ordering));
        }
        let found = self
            .format
            .infer_stats_and_ordering(session, store, Arc::clone(&self.file_schema), &file.object_meta)
            .await?;
        let statistics = Arc::new(found.statistics);
        if let Some(cache) = cache {
            let (meta, fingerprint) = (file.object_meta.clone(), Arc::clone(&self.fingerprint));
            let known =
                CachedFileMetadata::new(meta, fingerprint, Arc::clone(&statistics), found.ordering.clone());
            cache.put(&key, known);
        }
        Ok(file.with_statistics(statistics).with_ordering(found.ordering))
    }

    /// Where that is asked for, groups whose files follow each other in `order`.
    fn in_order(
        &self,
        session: &dyn Session,
        groups: Vec<FileGroup>,
        order: Option<&LexOrdering>,
    ) -> Vec<FileGroup> {
        let config = session.config_options();
        let wanted = config.execution.target_partitions;
        let Some(order) = order.filter(|_| config.execution.split_file_groups_by_statistics) else {
            return groups;
        };
        let split = FileScanConfig::split_groups_by_statistics_with_target_partitions(
            &self.schema,
            &groups,
            order,
            wanted,
        );
        split.ok().filter(|split| split.len() <= wanted).unwrap_or(groups)
    }
}

fn has_no_nulls(order: &LexOrdering, statistics: &Statistics) -> bool {
    order.iter().flat_map(|key| collect_columns(&key.expr)).all(|column| {
        let known = statistics.column_statistics.get(column.index());
        known.is_some_and(|known| known.null_count.get_value() == Some(&0))
    })
}

/// What all files are sorted by, as they say themselves.
fn common_order(groups: &[FileGroup]) -> Option<LexOrdering> {
    let mut files = groups.iter().flat_map(FileGroup::iter);
    let mut common = files.next()?.ordering.clone()?;
    for file in files {
        let order = file.ordering.as_ref()?;
        let same = common.iter().zip(order.iter()).take_while(|(a, b)| a == b).count();
        common = LexOrdering::new(common.iter().take(same).cloned().collect::<Vec<_>>())?;
    }
    Some(common)
}
