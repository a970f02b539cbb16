//! The operators of a stage that mean something to people. Driver and executors find the same keys for them, although a task's plan
//! lacks the branches of other tasks.

use datafusion::physical_plan::ExecutionPlan;
use datafusion_distributed::{DistributedLeafExec, NetworkBoundaryExt};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Kind {
    Scan,
    /// Reads another stage.
    Exchange,
    Filter,
    Compute,
    Join,
    Aggregate,
    Window,
    Sort,
    Merge,
    Limit,
    Union,
    Unnest,
    HotKeys,
    Python,
    Write,
}

impl Kind {
    /// `None` for an operator that only hands rows on.
    fn of(node: &Arc<dyn ExecutionPlan>) -> Option<Self> {
        Some(match node.name() {
            _ if node.is_network_boundary() => Self::Exchange,
            "EmptyExec" | "PlaceholderRowExec" => return None,
            _ if node.children().is_empty() => Self::Scan,
            "FilterExec" | "FilterRowsExec" => Self::Filter,
            "ProjectionExec" => Self::Compute,
            "AggregateExec" => Self::Aggregate,
            "SortPreservingMergeExec" => Self::Merge,
            "GlobalLimitExec" | "LocalLimitExec" => Self::Limit,
            "UnnestExec" => Self::Unnest,
            "SplitHotKeysExec" => Self::HotKeys,
            firesteel_operators::USER_CODE => Self::Python,
            "WriteExec" => Self::Write,
            name if name.contains("Join") => Self::Join,
            name if name.contains("Window") => Self::Window,
            name if name.contains("Sort") => Self::Sort,
            name if name.contains("Union") || name == "InterleaveExec" => Self::Union,
            _ => return None,
        })
    }
}

pub struct Operator<'a> {
    pub key: u64,
    pub kind: Kind,
    pub depth: u32,
    /// Of a scan: the whole, not one task's share.
    pub node: &'a Arc<dyn ExecutionPlan>,
}

/// From the top, each before its inputs.
pub fn operators(stage: &Arc<dyn ExecutionPlan>) -> Vec<Operator<'_>> {
    let mut found = Vec::new();
    follow(stage, 0, 0, &mut found);
    found
}

/// A key is made of the way through the forks above, the kind, and how many of that kind came since the last fork.
fn follow<'a>(
    mut node: &'a Arc<dyn ExecutionPlan>,
    branch: u64,
    mut depth: u32,
    found: &mut Vec<Operator<'a>>,
) {
    let first = found.len();
    loop {
        node = node.downcast_ref::<DistributedLeafExec>().map_or(node, DistributedLeafExec::original);
        if let Some(kind) = Kind::of(node) {
            let before = found[first..].iter().filter(|other| other.kind == kind).count();
            found.push(Operator { key: hash((branch, kind, before)), kind, depth, node });
            depth += 1;
        }
        match node.children().as_slice() {
            _ if node.is_network_boundary() => return,
            [only] => node = only,
            inputs => {
                return inputs
                    .iter()
                    .enumerate()
                    .for_each(|(at, input)| follow(input, hash((branch, at)), depth, found));
            }
        }
    }
}

/// Driver and executors are of one build, so they hash alike.
fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
