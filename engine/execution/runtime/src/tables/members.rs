//! The files of a table with the values of its partition columns.

use crate::tables::listing::{self, PassedBy, Unsaid};
use crate::tables::partitions;
use datafusion::arrow::array::{Array, AsArray, RecordBatch, RecordBatchOptions};
use datafusion::arrow::datatypes::{DataType, Field};
use datafusion::catalog::Session;
use datafusion::common::DFSchema;
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::datasource::listing::helpers::expr_applicable_for_cols;
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::utils::conjunction;
use datafusion::scalar::ScalarValue;
use firesteel_sources::files::hive::Partition;
use firesteel_sources::files::listing::check_lake_tables;
use object_store::ObjectMeta;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Partitions are compared with a filter so many at a time: the keys of a dictionary are 16 bits wide.
const PARTITIONS_AT_ONCE: usize = 8192;

/// Where a table's files are and how they are told from others.
#[derive(Debug, Clone)]
pub struct TableLocation {
    pub locations: Vec<ListingTableUrl>,
    /// What the table is `STORED AS`.
    pub format: String,
    pub unsaid: Unsaid,
    /// Name and type, in the table's order.
    pub partition_columns: Vec<(String, DataType)>,
}

/// A file with the number of its partition.
#[derive(Debug)]
pub struct Member {
    listing: Arc<Vec<ObjectMeta>>,
    index: usize,
    pub partition: usize,
}

impl Member {
    pub fn file(&self) -> &ObjectMeta {
        &self.listing[self.index]
    }
}

/// All files, ordered by their paths within a location.
#[derive(Debug, Default)]
pub struct Members {
    pub files: Vec<Member>,
    /// The values of the partition columns. Files in one directory share them.
    pub partitions: Vec<Vec<ScalarValue>>,
    pub passed_by: PassedBy,
}

impl TableLocation {
    pub async fn members(&self, session: &dyn Session) -> Result<Members> {
        let mut members = Members::default();
        let mut seen = HashSet::new();
        let with_subdirectories = !session.config_options().execution.listing_table_ignore_subdirectory;
        for location in &self.locations {
            let store = session.runtime_env().object_store(location)?;
            let objects = listing::objects(session, &store, location).await?;
            let selection =
                listing::select(location, &objects, &self.format, self.unsaid, with_subdirectories);
            if location.get_glob().is_none() {
                let read = selection.data.iter().map(|index| &objects[*index]);
                check_lake_tables(&location.object_store(), location.prefix(), &objects, read)?;
            }
            members.passed_by.merge(selection.passed_by);
            let mut known: HashMap<String, Option<usize>> = HashMap::new();
            for index in selection.data {
                let file = &objects[index];
                // Locations may overlap.
                if self.locations.len() > 1 && !seen.insert(file.location.clone()) {
                    continue;
                }
                let directory = file.location.as_ref().rsplit_once('/').map_or("", |(above, _)| above);
                let partition = match known.get(directory) {
                    Some(partition) => *partition,
                    None => {
                        let partition = self.partition(location, file, &mut members.partitions)?;
                        known.insert(directory.to_owned(), partition);
                        partition
                    }
                };
                match partition {
                    Some(partition) => {
                        members.files.push(Member { listing: Arc::clone(&objects), index, partition })
                    }
                    None => members.passed_by.outside.add(file.location.as_ref()),
                }
            }
        }
        Ok(members)
    }

    fn partition(
        &self,
        location: &ListingTableUrl,
        file: &ObjectMeta,
        partitions: &mut Vec<Vec<ScalarValue>>,
    ) -> Result<Option<usize>> {
        let parts: Vec<&str> = location.strip_prefix(&file.location).into_iter().flatten().collect();
        let directories = parts.split_last().map_or(&[][..], |(_, directories)| directories);
        let place = file.location.as_ref().rsplit_once('/').map_or("", |(above, _)| above);
        let Some(values) = partitions::values(&self.partition_columns, directories, place)? else {
            return Ok(None);
        };
        partitions.push(values);
        Ok(Some(partitions.len() - 1))
    }

    /// The names of the directories `NAME=VALUE` in which a file is.
    pub(super) fn columns_of(&self, file: &ObjectMeta) -> Vec<String> {
        let parts = self.locations.iter().find_map(|location| location.strip_prefix(&file.location));
        let parts: Vec<&str> = parts.into_iter().flatten().collect();
        let directories = parts.split_last().map_or(&[][..], |(_, directories)| directories);
        directories.iter().filter_map(|name| Partition::parse(name)).map(|found| found.column).collect()
    }

    /// Whether the filter can be decided by looking at the partition columns alone.
    pub fn decides(&self, filter: &Expr) -> bool {
        let columns: Vec<&str> = self.partition_columns.iter().map(|(name, _)| name.as_str()).collect();
        let is_of_elsewhere = |expr: &Expr| {
            Ok(matches!(
                expr,
                Expr::ScalarSubquery(_)
                    | Expr::InSubquery(_)
                    | Expr::Exists(_)
                    | Expr::SetComparison(_)
                    | Expr::OuterReferenceColumn(..)
                    | Expr::ScalarVariable(..)
            ))
        };
        !columns.is_empty()
            && expr_applicable_for_cols(&columns, filter)
            && !datafusion::common::tree_node::TreeNode::exists(filter, is_of_elsewhere).unwrap_or(true)
    }
}

impl Members {
    /// Leaves the files of those partitions for which all filters hold. Each is one that the table [decides](TableLocation::decides).
    pub fn keep(
        &mut self,
        session: &dyn Session,
        columns: &[(String, DataType)],
        filters: &[Expr],
    ) -> Result<()> {
        let Some(filter) = conjunction(filters.iter().cloned()) else { return Ok(()) };
        let fields: Vec<Field> =
            columns.iter().map(|(name, kind)| Field::new(name, kind.clone(), true)).collect();
        let schema = DFSchema::from_unqualified_fields(fields.into(), HashMap::new())?;
        let filter = firesteel_expressions::physical_expr(session, filter, &schema)?;
        let mut holds = Vec::with_capacity(self.partitions.len());
        for partitions in self.partitions.chunks(PARTITIONS_AT_ONCE) {
            let column =
                |at: usize| ScalarValue::iter_to_array(partitions.iter().map(|values| values[at].clone()));
            let columns = (0..columns.len()).map(column).collect::<Result<Vec<_>>>()?;
            let options = RecordBatchOptions::new().with_row_count(Some(partitions.len()));
            let batch = RecordBatch::try_new_with_options(schema.inner().clone(), columns, &options)?;
            let answers = filter.evaluate(&batch)?.into_array(partitions.len())?;
            let answers = answers.as_boolean();
            // An unknown answer leaves rows out, as everywhere in SQL.
            holds.extend((0..answers.len()).map(|at| answers.is_valid(at) && answers.value(at)));
        }
        self.files.retain(|member| holds.get(member.partition).copied().unwrap_or(false));
        Ok(())
    }
}
