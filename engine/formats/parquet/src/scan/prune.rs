//! Which row groups need no look: by their statistics and Bloom filters, as DataFusion decides it.

use arrow::datatypes::{Field, FieldRef, Fields, Schema, SchemaRef};
use datafusion::config::ParquetOptions;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::parquet::{
    BloomFilterStatistics, PagePruningAccessPlanFilter, ParquetAccessPlan, RowGroupAccess,
    RowGroupAccessPlanFilter, apply_file_schema_type_coercions,
};
use datafusion::datasource::physical_plan::{FileSource, ParquetFileMetrics, ParquetSource};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::utils::{collect_columns, reassign_expr_columns};
use datafusion::physical_expr_common::physical_expr::snapshot_generation;
use datafusion::physical_optimizer::pruning::{PruningPredicate, PruningPredicateBuilder};
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use parquet::arrow::arrow_reader::ArrowReaderMetadata;
use parquet::arrow::async_reader::AsyncFileReader;
use parquet::arrow::{ParquetRecordBatchStreamBuilder, parquet_column};
use parquet::file::metadata::{PageIndexPolicy, ParquetMetaDataReader};
use std::collections::VecDeque;
use std::sync::Arc;

pub type Input = Box<dyn AsyncFileReader>;

/// Where the page index leaves less than one row in so many, the library reads: it fetches single pages, we whole chunks.
const FEW_PAGES: usize = 8;
/// Row groups of fewer bytes, with all their columns, are read in less time than their page index.
const PAGE_INDEX_BYTES_MIN: i64 = 2 << 20;
/// If the bounds of so many row groups rule none out, the rows are in no order that would help with a range.
const UNORDERED_GROUPS_MIN: usize = 4;

/// The file's columns, in its order, with the table's types where both are stored alike. Writers note in which of Arrow's three forms
/// they have held a text.
pub fn with_types_of(table: &Schema, file: &Schema) -> Schema {
    let coerced = apply_file_schema_type_coercions(table, file);
    let field = |field: &FieldRef| match table.field_with_name(field.name()).map(Field::data_type) {
        Ok(wanted) if wanted != field.data_type() && wanted.is_string() && field.data_type().is_string() => {
            Arc::new(field.as_ref().clone().with_data_type(wanted.clone()))
        }
        _ => Arc::clone(field),
    };
    Schema::new(coerced.as_ref().unwrap_or(file).fields().iter().map(field).collect::<Fields>())
}

pub struct Pruner {
    predicate: Option<Arc<dyn PhysicalExpr>>,
    /// Of the predicate's dynamic parts, when row groups were last looked at.
    generation: u64,
    table: SchemaRef,
    options: ParquetOptions,
    footer: ArrowReaderMetadata,
}

impl Pruner {
    pub fn new(
        predicate: Option<Arc<dyn PhysicalExpr>>,
        source: &ParquetSource,
        footer: &ArrowReaderMetadata,
    ) -> Self {
        Self {
            generation: predicate.as_ref().map_or(0, snapshot_generation),
            predicate,
            table: Arc::clone(source.table_schema().file_schema()),
            options: source.table_parquet_options().global.clone(),
            footer: footer.clone(),
        }
    }

    /// The row groups to read; `None` where single pages are worth fetching.
    pub async fn groups(
        &mut self,
        file: &PartitionedFile,
        input: &mut Input,
        another: impl Fn() -> Result<Input>,
        metrics: &ParquetFileMetrics,
    ) -> Result<Option<VecDeque<usize>>> {
        // The library counts again if it reads.
        let counted = uncounted();
        let mut groups = self.of_range(file);
        let (of_range, pruning) = (groups.remaining_row_group_count(), self.pruning());
        if let Some(pruning) = &pruning {
            self.by_statistics(&mut groups, pruning, &counted);
        }
        let by_statistics = groups.remaining_row_group_count();
        if let Some(pruning) = &pruning {
            self.by_bloom_filters(&mut groups, pruning, another, &counted).await?;
        }
        let groups = groups.build();
        let left = groups.row_group_indexes();
        if let Some(pruning) = &pruning
            && self.is_page_index_promising(pruning, &left, of_range)
            && self.has_few_pages(groups, input, &counted).await?
        {
            return Ok(None);
        }
        metrics.files_ranges_pruned_statistics.add_matched(1);
        metrics.row_groups_pruned_statistics.add_pruned(of_range - by_statistics);
        metrics.row_groups_pruned_statistics.add_matched(by_statistics);
        metrics.row_groups_pruned_bloom_filter.add_pruned(by_statistics - left.len());
        metrics.row_groups_pruned_bloom_filter.add_matched(left.len());
        Ok(Some(left.into()))
    }

    /// The row groups that [`Self::groups`] is likely to choose. None where Bloom filters or the page index may leave little.
    pub async fn likely_groups(&self, file: &PartitionedFile, input: &mut Input) -> Result<Vec<usize>> {
        let mut groups = self.of_range(file);
        let Some(pruning) = self.pruning() else { return Ok(groups.row_group_indexes().collect()) };
        let of_range = groups.remaining_row_group_count();
        self.by_statistics(&mut groups, &pruning, &uncounted());

        let left = Vec::from_iter(groups.row_group_indexes());
        let is_lookup = !self.bloom_columns(&pruning).is_empty()
            || self.is_page_index_promising(&pruning, &left, of_range)
                && self.has_few_pages(groups.build(), input, &uncounted()).await?;
        Ok(if is_lookup { Vec::new() } else { left })
    }

    fn of_range(&self, file: &PartitionedFile) -> RowGroupAccessPlanFilter {
        let row_groups = self.footer.metadata().row_groups();
        let mut groups = RowGroupAccessPlanFilter::new(ParquetAccessPlan::new_all(row_groups.len()));
        if let Some(range) = &file.range {
            groups.prune_by_range(row_groups, range);
        }
        groups
    }

    /// A sort with a limit asks for less and less while the file is read.
    pub fn again(&mut self, left: &mut VecDeque<usize>, metrics: &ParquetFileMetrics) {
        let generation = self.predicate.as_ref().map_or(0, snapshot_generation);
        if left.is_empty() || std::mem::replace(&mut self.generation, generation) == generation {
            return;
        }
        let Some(pruning) = self.pruning() else { return };
        let mut plan = ParquetAccessPlan::new_none(self.footer.metadata().num_row_groups());
        left.iter().for_each(|group| plan.scan(*group));
        let mut groups = RowGroupAccessPlanFilter::new(plan);
        self.by_statistics(&mut groups, &pruning, &uncounted());
        metrics.row_groups_pruned_dynamic_filter.add(left.len() - groups.remaining_row_group_count());
        *left = groups.row_group_indexes().collect();
    }

    /// `None` if the file lacks a column of the predicate, or has it with another type.
    fn pruning(&self) -> Option<Arc<PruningPredicate>> {
        let mut predicate = self.predicate.clone()?;
        let file = Arc::new(self.file_schema());

        let mut has_moved = false;
        for column in collect_columns(&predicate) {
            let (index, stored) = file.column_with_name(column.name())?;
            if self.table.fields().get(column.index())?.data_type() != stored.data_type() {
                return None;
            }
            has_moved |= index != column.index();
        }
        if has_moved {
            predicate = reassign_expr_columns(predicate, &file).ok()?;
        }

        let builder = PruningPredicateBuilder::new().with_file_schema(file);
        builder.with_max_in_list_size(self.options.max_in_list_size).build(predicate)
    }

    fn file_schema(&self) -> Schema {
        with_types_of(&self.table, self.footer.schema())
    }

    fn by_statistics(
        &self,
        groups: &mut RowGroupAccessPlanFilter,
        pruning: &PruningPredicate,
        metrics: &ParquetFileMetrics,
    ) {
        if self.options.pruning {
            let all = self.footer.metadata().row_groups();
            groups.prune_by_statistics(
                &self.file_schema(),
                self.footer.parquet_schema(),
                all,
                pruning,
                metrics,
            );
        }
    }

    /// The leaves that have Bloom filters and are compared with constants, with their names.
    fn bloom_columns(&self, pruning: &PruningPredicate) -> Vec<(usize, String)> {
        let all = self.footer.metadata().row_groups();
        let leaf = |name: String| {
            Some((parquet_column(self.footer.parquet_schema(), self.footer.schema(), &name)?.0, name))
        };
        let has_filter = |(leaf, _): &(usize, String)| {
            all.iter().any(|group| group.column(*leaf).bloom_filter_offset().is_some())
        };
        pruning.literal_columns().into_iter().filter_map(leaf).filter(has_filter).collect()
    }

    async fn by_bloom_filters(
        &self,
        groups: &mut RowGroupAccessPlanFilter,
        pruning: &PruningPredicate,
        input: impl Fn() -> Result<Input>,
        metrics: &ParquetFileMetrics,
    ) -> Result<()> {
        let (all, leaves) = (self.footer.metadata().row_groups(), self.footer.parquet_schema());
        let columns = self.bloom_columns(pruning);
        if columns.is_empty() || !self.options.bloom_filter_on_read {
            return Ok(());
        }
        let mut file = ParquetRecordBatchStreamBuilder::new_with_metadata(input()?, self.footer.clone());
        let mut filters = vec![BloomFilterStatistics::new(); all.len()];
        for group in groups.row_group_indexes().collect::<Vec<_>>() {
            for (leaf, name) in &columns {
                // One that cannot be read prunes nothing.
                if let Ok(Some(filter)) = file.get_row_group_column_bloom_filter(group, *leaf).await {
                    let leaf = leaves.column(*leaf);
                    filters[group].insert(name, filter, leaf.physical_type(), leaf.type_length());
                }
            }
        }
        groups.prune_by_bloom_filters(pruning, metrics, &filters);
        Ok(())
    }

    /// The index of all columns and row groups is parsed for each split. `left` are those that bounds have left of the split's.
    fn is_page_index_promising(&self, pruning: &PruningPredicate, left: &[usize], of_split: usize) -> bool {
        let bytes = left.iter().map(|group| self.footer.metadata().row_group(*group).compressed_size());
        let is_unordered = left.len() == of_split && of_split >= UNORDERED_GROUPS_MIN;
        let looks_up_values = !pruning.literal_columns().is_empty();
        bytes.fold(0, i64::saturating_add) >= PAGE_INDEX_BYTES_MIN && (looks_up_values || !is_unordered)
    }

    async fn has_few_pages(
        &self,
        groups: ParquetAccessPlan,
        input: &mut Input,
        metrics: &ParquetFileMetrics,
    ) -> Result<bool> {
        let Some(predicate) = self.predicate.as_ref().filter(|_| self.options.enable_page_index) else {
            return Ok(false);
        };
        let mut metadata = Arc::clone(self.footer.metadata());
        let all = self.footer.metadata().row_groups();
        let rows: usize = groups.row_group_index_iter().map(|group| all[group].num_rows() as usize).sum();
        let has_index =
            all.iter().flat_map(|group| group.columns()).any(|chunk| chunk.column_index_offset().is_some());
        if rows == 0 || !has_index {
            return Ok(false);
        }
        let pages = PagePruningAccessPlanFilter::new(predicate, Arc::clone(&self.table));
        if pages.filter_number() == 0 {
            return Ok(false);
        }
        if metadata.column_index().is_none() || metadata.offset_index().is_none() {
            let reader = ParquetMetaDataReader::new_with_metadata(metadata.as_ref().clone());
            let mut reader = reader.with_page_index_policy(PageIndexPolicy::Optional);
            reader.load_page_index(input).await?;
            metadata = Arc::new(reader.finish()?);
        }
        let left = pages.prune_plan_with_page_index(
            groups,
            &self.file_schema(),
            self.footer.parquet_schema(),
            &metadata,
            metrics,
        );
        let left = left.inner().iter().zip(all).map(|(access, group)| match access {
            RowGroupAccess::Skip => 0,
            RowGroupAccess::Scan => group.num_rows() as usize,
            RowGroupAccess::Selection(rows) => rows.row_count(),
        });
        Ok(left.sum::<usize>() < rows / FEW_PAGES)
    }
}

fn uncounted() -> ParquetFileMetrics {
    ParquetFileMetrics::new(0, "", &ExecutionPlanMetricsSet::new())
}
