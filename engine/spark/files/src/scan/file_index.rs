//! Data skipping: what a lake table's metadata knows of the files of a scan.

use arrow::array::{ArrayRef, Scalar};
use arrow::compute::kernels::cmp::lt;
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::catalog::Session;
use datafusion::common::DFSchema;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::expr_rewriter::unnormalize_col;
use datafusion::object_store::path::Path;
use datafusion::physical_expr::utils::conjunction_opt;
use datafusion::physical_optimizer::pruning::{PruningPredicate, PruningPredicateBuilder};
use std::sync::{Arc, Mutex, PoisonError};

/// The column that tells a statement which rewrites files from which of them a row is.
pub const FILE_NUMBER: &str = "number of the file";

/// The filters of each scan of a table. They decide which commits of others conflict with a statement.
#[derive(Debug, Default)]
pub struct ScanFilters(Mutex<Vec<Vec<Expr>>>);

impl ScanFilters {
    pub fn all(&self) -> Vec<Vec<Expr>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

pub trait FileStatistics: std::fmt::Debug + Send + Sync {
    /// For each file, whether it may have rows for the predicate. `None` if that is not known.
    fn prune(&self, predicate: &PruningPredicate, columns: &Schema, files: &[&Path]) -> Option<Vec<bool>>;

    /// The least and the greatest value of a column in each file, or NULL. `None` if no file tells.
    fn bounds(&self, column: &str, columns: &Schema, files: &[&Path]) -> Option<[ArrayRef; 2]>;
}

#[derive(Debug)]
pub struct FileIndex {
    /// Its location, as the web UI shows it.
    pub table: String,
    pub statistics: Box<dyn FileStatistics>,
    pub scans: Arc<ScanFilters>,
}

impl FileIndex {
    /// Whether most pairs of these files have no value of the column in common, so that a few values choose few files.
    pub fn is_clustered_by(&self, column: &str, columns: &Schema, files: &[&Path]) -> bool {
        let Some([least, greatest]) = self.statistics.bounds(column, columns, files) else { return false };
        let files_before =
            |file: usize| lt(&greatest, &Scalar::new(least.slice(file, 1))).map_or(0, |all| all.true_count());
        let apart: usize = (0..least.len()).map(files_before).sum();
        let pairs = files.len() * files.len().saturating_sub(1) / 2;
        2 * apart > pairs
    }

    /// Leaves out the files in which no row can pass the filters. `columns` are those of the files.
    pub fn prune<'a, T>(
        &self,
        session: &dyn Session,
        columns: &SchemaRef,
        filters: &[Expr],
        files: &mut Vec<T>,
        path: impl Fn(&T) -> &'a Path,
    ) {
        self.scans.0.lock().unwrap_or_else(PoisonError::into_inner).push(filters.to_vec());
        let kept = || {
            let schema = DFSchema::try_from(Arc::clone(columns)).ok()?;
            // A filter with a subquery or a partition column cannot be planned here, and prunes nothing.
            let plan =
                |filter: &Expr| session.create_physical_expr(unnormalize_col(filter.clone()), &schema).ok();
            let filter =
                conjunction_opt(filters.iter().filter(|filter| !filter.is_volatile()).filter_map(plan))?;
            let predicate =
                PruningPredicateBuilder::new().with_file_schema(Arc::clone(columns)).build(filter)?;
            self.statistics.prune(&predicate, columns, &Vec::from_iter(files.iter().map(&path)))
        };
        if let Some(kept) = kept() {
            let mut kept = kept.into_iter();
            files.retain(|_| kept.next().unwrap_or(true));
        }
    }
}
