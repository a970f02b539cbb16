//! Compaction: the small files of each partition become large ones.

use super::new_rows::above;
use super::rewrite::{Rewrite, check_written};
use super::trees::{self, filter};
use super::{FileStats, Target, commit_after};
use crate::output::output;
use arrow::compute::SortOptions;
use firesteel_operators::{Arrangement, Spread};
use firesteel_spark_files::FILE_NUMBER;
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_session::catalog::Names;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{Condition, Expression, Node, Relation, SortOrder};
use serde_json::{Value, json};
use std::collections::{BTreeSet, HashMap};

#[derive(Default)]
pub struct Compaction {
    /// Only the files with rows for which this holds are considered.
    pub filter: Option<Expression>,
    /// The rows of each partition are sorted by these columns, and then cut into files.
    pub order_by: Vec<Vec<String>>,
    /// In the place of the table's.
    pub target_bytes: Option<u64>,
    /// Fewer files are left as they are, unless they have deleted rows.
    pub least_files: usize,
    pub strategy: CompactionStrategy,
}

#[derive(Default, Clone, PartialEq, Eq)]
pub enum CompactionStrategy {
    /// As few files as can be, without deleted rows.
    #[default]
    BinPack,
    /// For one that runs again and again: it rewrites a row only a few times in all.
    SizeTiered,
    /// Only the files with deleted rows, and those with these indexes.
    Purge(BTreeSet<usize>),
}

/// A size-tiered compaction leaves a file with fewer deleted rows alone.
const DELETED_SHARE_MAX: f64 = 0.2;

pub struct Compacted {
    pub considered: usize,
    pub removed: Vec<FileStats>,
    pub added: Vec<FileStats>,
}

const SIZES: &str = "STRUCT<min: BIGINT, max: BIGINT, avg: DOUBLE, totalFiles: BIGINT, totalSize: BIGINT>";

/// `OPTIMIZE`. With `order_by` all files are written anew, in the order of these columns.
pub fn optimize(
    cx: &StatementContext<'_>,
    table: Target,
    path: &str,
    partitions: Option<Expression>,
    order_by: Vec<Vec<String>>,
) -> Result<Output, Condition> {
    let how = Compaction {
        filter: partitions,
        least_files: if order_by.is_empty() { 2 } else { 1 },
        order_by,
        ..Compaction::default()
    };
    compact_with_metrics(cx, table, path, &how)
}

/// `REORG TABLE … APPLY (PURGE)`. `outdated` are the indexes of the files that have dropped columns.
pub fn purge(
    cx: &StatementContext<'_>,
    table: Target,
    path: &str,
    partitions: Option<Expression>,
    outdated: BTreeSet<usize>,
) -> Result<Output, Condition> {
    let strategy = CompactionStrategy::Purge(outdated);
    let how = Compaction { filter: partitions, least_files: 1, strategy, ..Compaction::default() };
    compact_with_metrics(cx, table, path, &how)
}

fn compact_with_metrics(
    cx: &StatementContext<'_>,
    table: Target,
    path: &str,
    how: &Compaction,
) -> Result<Output, Condition> {
    let Compacted { considered, removed, added } = compact(cx, table, how)?;
    let metrics = json!({
        "numFilesAdded": added.len(),
        "numFilesRemoved": removed.len(),
        "filesAdded": sizes(&added),
        "filesRemoved": sizes(&removed),
        "numBatches": added.len(),
        "zOrderStats": (!how.order_by.is_empty()).then(|| json!({ "strategyName": "all", "numOutputCubes": added.len() })),
        "totalConsideredFiles": considered,
        "totalFilesSkipped": considered - removed.len(),
    });
    let columns = format!(
        "path STRING, metrics STRUCT<numFilesAdded: BIGINT, numFilesRemoved: BIGINT, filesAdded: {SIZES}, filesRemoved: {SIZES}, \
         totalConsideredFiles: BIGINT, totalFilesSkipped: BIGINT, numBatches: BIGINT, \
         zOrderStats: STRUCT<strategyName: STRING, numOutputCubes: BIGINT>>"
    );
    output(&columns, &[json!({ "path": path, "metrics": metrics })])
}

pub fn compact(cx: &StatementContext<'_>, table: Target, how: &Compaction) -> Result<Compacted, Condition> {
    let target = trees::plain_target();
    let Target { name, mut transaction } = table;
    let rewrite = Rewrite::new(cx, target, name, transaction.as_mut())?;
    let mut considered: Vec<usize> = (0..rewrite.files.len()).collect();
    if let Some(holds) = &how.filter {
        let files = trees::grouped(
            filter(rewrite.only(&considered)?, holds.clone()),
            &[FILE_NUMBER],
            vec![trees::count()],
        );
        considered = rewrite.numbers::<1>(&files)?.into_iter().map(|[file]| file as usize).collect();
    }
    let bytes_max = how.target_bytes.map_or_else(|| transaction.target_file_bytes(cx), Ok)?;
    match &how.strategy {
        CompactionStrategy::BinPack => {}
        CompactionStrategy::SizeTiered => considered = worth_rewriting(&rewrite, &considered, bytes_max)?,
        CompactionStrategy::Purge(outdated) => {
            considered.retain(|at| rewrite.files[*at].has_deletes || outdated.contains(at));
        }
    }
    let bins = bins(&rewrite, &considered, bytes_max, how.least_files)?;
    let compacted = bins.concat();
    let groups =
        if how.order_by.is_empty() { (0..bins.len()).collect() } else { partitions_of(&rewrite, &bins)? };
    let numbered = groups.iter().zip(&bins).flat_map(|(group, files)| files.iter().map(|at| (*group, *at)));
    let scan = rewrite.target_files.scan(&Vec::from_iter(numbered), false)?;
    let keys = how.order_by.iter().map(|parts| Expression::Column { parts: parts.clone(), plan_id: None });
    let named =
        (0..).zip(keys.clone()).map(|(at, key): (usize, _)| trees::named(key, &format!("sort key {at}")));
    let columns = scan.schema.iter().map(|field| Expression::column(&field.name)).chain(named).collect();
    let rows = above(cx, Resolved::from(Rows::of(scan.plan, &scan.schema)?), |input| {
        trees::project(in_ranges(input, &groups, keys), columns)
    })?;
    let mut added = Vec::new();
    if !bins.is_empty() {
        let bin = scan.schema.len() - 1;
        let order = (bin + 1..=bin + how.order_by.len()).map(|at| (at, SortOptions::default())).collect();
        let arrangement = Arrangement { spread: Spread::By(vec![bin]), order, file: Some(bin) };
        added = commit_after(cx, transaction.as_mut(), |transaction| {
            transaction.remove(&compacted);
            let added = transaction.write_compacted(
                cx,
                rows.arranged(&Names::of(cx), &cx.functions)?.0,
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

/// For each bin, the first bin of its partition.
fn partitions_of(rewrite: &Rewrite<'_>, bins: &[Vec<usize>]) -> Result<Vec<usize>, Condition> {
    #[allow(clippy::mutable_key_type)]
    let mut first = HashMap::new();
    let of_bin = |(bin, files): (usize, &Vec<usize>)| {
        Ok(*first.entry(rewrite.target_files.partition(files[0])?).or_insert(bin))
    };
    bins.iter().enumerate().map(of_bin).collect()
}

/// Rows come with the number of their group of bins. A group of several is cut by ranges of the keys, so that its files do not overlap.
fn in_ranges(input: Relation, groups: &[usize], keys: impl Iterator<Item = Expression>) -> Relation {
    let large = groups.iter().enumerate().filter(|(bin, group)| bin != *group);
    let large = BTreeSet::from_iter(large.map(|(_, group)| *group as i64));
    if large.is_empty() {
        return input;
    }

    let group = Expression::column(FILE_NUMBER);
    let ascending =
        |child| Expression::Order(Box::new(SortOrder { child, descending: false, nulls_first: None }));
    let expressions = std::iter::once(group.clone()).chain(keys).map(ascending).collect();
    let ranges =
        Node::RepartitionBy { input: Box::new(input), expressions, partitions: Some(groups.len() as u32) };

    let is_large = Expression::call(
        "in",
        std::iter::once(group.clone()).chain(large.into_iter().map(trees::number)).collect(),
    );
    let range = trees::case([(is_large, trees::call("spark_partition_id", []))], trees::number(0));
    let file = trees::call("+", [trees::call("*", [group, trees::number(groups.len() as i64)]), range]);
    trees::with_column(ranges.into(), FILE_NUMBER, file)
}

/// Those with many deleted rows, and the smallest of each partition, as far as merging them doubles the largest.
fn worth_rewriting(
    rewrite: &Rewrite<'_>,
    considered: &[usize],
    bytes_max: u64,
) -> Result<Vec<usize>, Condition> {
    let files = &rewrite.files;
    let (mut chosen, mut others): (Vec<usize>, Vec<usize>) =
        considered.iter().partition(|at| files[**at].deleted_share >= DELETED_SHARE_MAX);
    others.retain(|at| files[*at].size < bytes_max / 2);
    others.sort_by_key(|at| files[*at].size);

    #[allow(clippy::mutable_key_type)]
    let mut partitions = HashMap::<_, (u64, Vec<usize>)>::new();
    for at in others {
        let (smaller_bytes, waiting) = partitions.entry(rewrite.target_files.partition(at)?).or_default();
        waiting.push(at);
        if files[at].size <= *smaller_bytes {
            chosen.append(waiting);
        }
        *smaller_bytes += files[at].size;
    }
    Ok(chosen)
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

fn sizes(files: &[FileStats]) -> Value {
    let sizes: Vec<u64> = files.iter().map(|file| file.size).collect();
    let total: u64 = sizes.iter().sum();
    json!({
        "min": sizes.iter().min().unwrap_or(&0),
        "max": sizes.iter().max().unwrap_or(&0),
        "avg": total as f64 / sizes.len().max(1) as f64,
        "totalFiles": sizes.len(),
        "totalSize": total,
    })
}
