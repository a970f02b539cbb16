//! Compaction: the small files of each partition become large ones.

use super::rewrite::{Rewrite, check_written};
use super::trees::{self, filter};
use super::{FileFacts, Target};
use crate::catalog::Names;
use crate::context::StatementContext;
use arrow::compute::SortOptions;
use firesteel_operators::{Arrangement, Spread};
use firesteel_spark_files::FILE_NUMBER;
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_tree::{Condition, Expression, Node, Options, Relation};
use std::collections::HashMap;

#[derive(Default)]
pub struct Compaction {
    /// Only the files with rows for which this holds are considered.
    pub filter: Option<Expression>,
    /// Each new file is sorted by these columns.
    pub order_by: Vec<Vec<String>>,
    /// In the place of the table's.
    pub target_bytes: Option<u64>,
    /// Fewer files are left as they are, unless they have deleted rows.
    pub least_files: usize,
}

pub struct Compacted {
    pub considered: usize,
    pub removed: Vec<FileFacts>,
    pub added: Vec<FileFacts>,
}

impl StatementContext<'_> {
    pub fn compact(&self, table: &[String], how: &Compaction) -> Result<Compacted, Condition> {
        let target = Relation::from(Node::Table { name: table.to_vec(), options: Options::new() });
        let Target { name, mut transaction } = self.target(&target, "OPTIMIZE")?;
        let rewrite = Rewrite::new(self, target, name, transaction.as_mut())?;
        let mut considered: Vec<usize> = (0..rewrite.files.len()).collect();
        if let Some(holds) = &how.filter {
            let files = trees::grouped(
                filter(rewrite.only(&considered)?, holds.clone()),
                &[FILE_NUMBER],
                vec![trees::count()],
            );
            considered = rewrite.numbers::<1>(&files)?.into_iter().map(|[file]| file as usize).collect();
        }
        let bytes_max = how.target_bytes.map_or_else(|| transaction.target_file_bytes(self), Ok)?;
        let bins = bins(&rewrite, &considered, bytes_max, how.least_files)?;
        let compacted = bins.concat();
        let numbered =
            bins.iter().enumerate().flat_map(|(bin, files)| files.iter().map(move |at| (bin, *at)));
        let scan = rewrite.target_files.scan(&Vec::from_iter(numbered), false)?;
        let keys =
            how.order_by.iter().map(|parts| Expression::Column { parts: parts.clone(), plan_id: None });
        let keys = (0..).zip(keys).map(|(at, key): (usize, _)| trees::named(key, &format!("sort key {at}")));
        let columns = scan.schema.iter().map(|field| Expression::column(&field.name)).chain(keys).collect();
        let rows = self.above(Resolved::from(Rows::of(scan.plan, &scan.schema)?), |input| {
            trees::project(input, columns)
        })?;
        let mut added = Vec::new();
        if !bins.is_empty() {
            let bin = rewrite.columns.len();
            let order = (bin + 1..=bin + how.order_by.len()).map(|at| (at, SortOptions::default())).collect();
            let arrangement = Arrangement { spread: Spread::By(vec![bin]), order, file: Some(bin) };
            added = self.commit_after(transaction.as_mut(), |transaction| {
                transaction.remove(&compacted);
                let added = transaction.write_compacted(
                    self,
                    rows.arranged(&Names::of(self), &self.functions)?.0,
                    arrangement,
                )?;
                check_written(added.iter().filter_map(|file| file.rows).sum(), rewrite.rows_in(&compacted)?)?;
                transaction.record(&[
                    ("numAddedFiles", added.len() as u64),
                    ("numRemovedFiles", compacted.len() as u64),
                ]);
                Ok(added)
            })?;
        }
        Ok(Compacted {
            considered: considered.len(),
            removed: compacted.iter().map(|at| rewrite.files[*at]).collect(),
            added,
        })
    }
}

/// The groups of files that each become one. A group has one partition, and about `bytes_max` at most.
fn bins(
    rewrite: &Rewrite<'_>,
    considered: &[usize],
    bytes_max: u64,
    least_files: usize,
) -> Result<Vec<Vec<usize>>, Condition> {
    let (files, mut bins) = (&rewrite.files, Vec::<(u64, Vec<usize>)>::new());
    #[allow(clippy::mutable_key_type)]
    let mut open = HashMap::new();
    let mut by_size = considered.to_vec();
    by_size.sort_by_key(|at| (files[*at].size, *at));
    for at in by_size {
        let (size, partition) = (files[at].size, rewrite.target_files.partition(at)?);
        match open
            .get(&partition)
            .map(|bin: &usize| &mut bins[*bin])
            .filter(|(bytes, _)| bytes + size <= bytes_max)
        {
            Some((bytes, bin)) => {
                *bytes += size;
                bin.push(at);
            }
            None => {
                open.insert(partition, bins.len());
                bins.push((size, vec![at]));
            }
        }
    }
    let gains = |bin: &Vec<usize>| bin.len() >= least_files || bin.iter().any(|at| files[*at].has_deletes);
    Ok(bins.into_iter().map(|(_, bin)| bin).filter(gains).collect())
}
