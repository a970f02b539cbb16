//! What a footer proves about all rows of its file: bounds and a sort order. Pure.

use crate::file::ParquetFile;
use crate::footer::is_ordered;
use arrow::array::Array;
use arrow::compute::SortOptions;
use arrow::compute::kernels::cmp::{lt, lt_eq};
use arrow::datatypes::{DataType, FieldRef, Fields, Schema};
use datafusion::common::stats::Precision;
use datafusion::common::{ScalarValue, Statistics};
use datafusion::datasource::physical_plan::parquet::metadata::DFParquetMetadata;
use datafusion::error::Result;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalSortExpr};
use firesteel_sources::columnar::find_field;
use parquet::arrow::arrow_reader::statistics::StatisticsConverter;
use parquet::file::metadata::{ColumnChunkMetaData, SortingColumn};
use std::sync::Arc;

/// A file as a part of a table.
pub struct FileStatistics<'a> {
    file: &'a ParquetFile,
    table: &'a Fields,
    /// For each column of the table, the file's.
    sources: Vec<Option<usize>>,
    /// For each column of the table, the leaf whose stored values compare as the table's do.
    leaves: Vec<Option<usize>>,
}

impl<'a> FileStatistics<'a> {
    pub fn new(file: &'a ParquetFile, table: &'a Fields, case_sensitive: bool) -> Self {
        let (own, metadata) = (file.schema.fields(), file.footer.file_metadata());
        let columns = metadata.schema_descr();
        let mut leaf_of = vec![None; own.len()];
        for leaf in 0..columns.num_columns() {
            let order = metadata.column_orders().and_then(|orders| orders.get(leaf));
            let is_usable =
                is_ordered(&columns.column(leaf), order, metadata.created_by().unwrap_or_default())
                    && file.rebases.get(leaf).is_some_and(Option::is_none);
            if let Some(slot) = leaf_of.get_mut(columns.get_column_root_idx(leaf)) {
                *slot = is_usable.then_some(leaf);
            }
        }
        let sources: Vec<_> =
            table.iter().map(|field| find_field(own, table, field.name(), case_sensitive)).collect();
        let leaf = |(field, source): (&FieldRef, &Option<usize>)| {
            leaf_of[(*source)?]
                .filter(|_| source.is_some_and(|at| compare_alike(own[at].data_type(), field.data_type())))
        };
        Self { leaves: table.iter().zip(&sources).map(leaf).collect(), file, table, sources }
    }

    pub fn statistics(&self) -> Result<Statistics> {
        let as_in_the_file = |(field, source): (&FieldRef, &Option<usize>)| match source {
            Some(source) => field.as_ref().clone().with_name(self.file.schema.field(*source).name()),
            None => field.as_ref().clone(),
        };
        let table = Schema::new(self.table.iter().zip(&self.sources).map(as_in_the_file).collect::<Fields>());
        let mut statistics =
            DFParquetMetadata::statistics_from_parquet_metadata(&self.file.footer, &Arc::new(table))?;
        for (column, leaf) in statistics.column_statistics.iter_mut().zip(&self.leaves) {
            // The library passes over row groups without bounds.
            let is_bounded = leaf.is_some_and(|leaf| self.chunks(leaf).all(is_bounded));
            for bound in [&mut column.min_value, &mut column.max_value] {
                if !is_bounded || bound.get_value().is_some_and(ScalarValue::is_null) {
                    *bound = Precision::Absent;
                }
            }
        }
        Ok(statistics)
    }

    /// Sorting columns describe one row group each. The file is sorted if its row groups follow each other, too.
    pub fn ordering(&self) -> Option<LexOrdering> {
        let groups = self.file.footer.row_groups();
        let mut keys = groups.first()?.sorting_columns()?.as_slice();
        if groups.iter().any(|group| group.sorting_columns().map(Vec::as_slice) != Some(keys)) {
            return None;
        }
        let column_of = |key: &SortingColumn| {
            let leaf = usize::try_from(key.column_idx).ok()?;
            self.leaves.iter().position(|known| *known == Some(leaf))
        };
        if groups.len() > 1 && !self.groups_are_apart(column_of(keys.first()?)?, keys[0].descending)? {
            keys = &keys[..1];
        }
        LexOrdering::new(keys.iter().map_while(|key| {
            let index = column_of(key)?;
            let options = SortOptions { descending: key.descending, nulls_first: key.nulls_first };
            Some(PhysicalSortExpr::new(Arc::new(Column::new(self.table[index].name(), index)), options))
        }))
    }

    /// `None` if row groups overlap in this column, and `false` if one begins with the value with which another ends.
    fn groups_are_apart(&self, column: usize, descending: bool) -> Option<bool> {
        let has_no_nulls = |chunk: &ColumnChunkMetaData| {
            chunk.statistics().is_some_and(|all| all.null_count_opt() == Some(0))
        };
        if !self.chunks(self.leaves[column]?).all(has_no_nulls) {
            return None;
        }
        let (footer, name) = (&self.file.footer, self.file.schema.field(self.sources[column]?).name());
        let bounds =
            StatisticsConverter::try_new(name, &self.file.schema, footer.file_metadata().schema_descr())
                .ok()?;
        let mins = bounds.row_group_mins(footer.row_groups()).ok()?;
        let maxes = bounds.row_group_maxes(footer.row_groups()).ok()?;
        let pairs = mins.len() - 1;
        let (lower, upper) =
            (maxes.slice(usize::from(descending), pairs), mins.slice(usize::from(!descending), pairs));
        (lt_eq(&lower, &upper).ok()?.true_count() == pairs)
            .then_some(lt(&lower, &upper).ok()?.true_count() == pairs)
    }

    fn chunks(&self, leaf: usize) -> impl Iterator<Item = &ColumnChunkMetaData> {
        self.file.footer.row_groups().iter().map(move |group| group.column(leaf))
    }
}

/// Whether it has both bounds, or no value to be bounded.
fn is_bounded(chunk: &ColumnChunkMetaData) -> bool {
    chunk.num_values() == 0
        || chunk.statistics().is_some_and(|values| {
            values.min_bytes_opt().and(values.max_bytes_opt()).is_some()
                || values.null_count_opt() == u64::try_from(chunk.num_values()).ok()
        })
}

fn compare_alike(file: &DataType, table: &DataType) -> bool {
    let is_bytes = |data_type: &DataType| {
        data_type.is_string()
            || matches!(data_type, DataType::Binary | DataType::LargeBinary | DataType::BinaryView)
    };
    !file.is_nested() && (file == table || is_bytes(file) && is_bytes(table))
}
