//! What a stream may be the input of. Whatever is not known to give the same rows batch by batch is refused when the query starts.

use super::{Stream, StreamContext};
use crate::faults::{Fault, Result};
use crate::resolve::Resolver;
use crate::rows::Rows;
use firesteel_spark_tree::{JoinKind, Node, SetOperator};
use firesteel_state::OutputMode;

pub(super) fn refused(what: &str, way_out: &str) -> Fault {
    let message = format!("{what} is not supported in a streaming query; {way_out}");
    Fault::new("UNSUPPORTED_STREAMING_OPERATION", "42KDE", message).with("operation", what)
}

pub(super) fn wrong_mode(mode: OutputMode, what: &str, way_out: &str) -> Fault {
    let mode = format!("{mode:?}").to_lowercase();
    let message = format!("the output mode {mode} is not supported for {what}; {way_out}");
    Fault::new("STREAMING_OUTPUT_MODE.UNSUPPORTED_OPERATION", "42KDE", message)
        .with("outputMode", mode)
        .with("operation", what)
}

pub(super) const PER_BATCH: &str = "foreachBatch can do it for each batch";

/// Before an operator with state.
pub(super) fn check_input(query: &dyn StreamContext, input: Option<Stream>) -> Result<()> {
    let (mode, input) = (query.output_mode(), input.unwrap_or_default());
    if input.is_aggregated && mode != OutputMode::Append {
        let way_out = "it would count each update of a group anew. Use append mode with a watermark";
        return Err(wrong_mode(mode, "an operator with state after an aggregation", way_out));
    }
    Ok(())
}

impl Resolver<'_> {
    /// For the parts of expressions that need all rows of a stream at once.
    pub(crate) fn check_not_streaming(&self, rows: &Rows, what: &str) -> Result<()> {
        self.running(rows).map_or(Ok(()), |_| Err(refused(what, PER_BATCH)))
    }

    /// `children` are all relations that were resolved for the node, in their order: its inputs, then its subqueries.
    #[inline(never)]
    pub(crate) fn check_stream(&self, node: &Node, children: &[Option<Stream>], rows: &Rows) -> Result<()> {
        let Some(query) = self.running(rows) else { return Ok(()) };
        let (mode, is_stream) =
            (query.output_mode(), |at: usize| children.get(at).is_some_and(Option::is_some));
        let has_all_groups =
            mode == OutputMode::Complete && rows.stream.is_some_and(|stream| stream.is_aggregated);
        let inputs = match node {
            _ if children.iter().all(Option::is_none) => return Ok(()),
            Node::With { .. } => children.len(),
            Node::Join { lateral: true, .. } => 1,
            // A transformer of pyspark.ml, whose own steps have been checked.
            Node::Library { inputs, .. } if inputs.len() == 1 => 1,
            Node::Join { kind, .. } => match (kind, is_stream(0), is_stream(1)) {
                (_, true, true)
                | (JoinKind::Inner | JoinKind::Cross, ..)
                | (JoinKind::Left | JoinKind::LeftSemi | JoinKind::LeftAnti, true, false)
                | (JoinKind::Right, false, true) => 2,
                _ => {
                    let what = "a join that gives a table's rows by whether a stream matches them";
                    return Err(refused(what, "use an inner join, or keep only the stream's unmatched rows"));
                }
            },
            Node::SetOperation { operator: SetOperator::Union, all, .. } => {
                match (all, is_stream(0) && is_stream(1)) {
                    (true, true) => 2,
                    (true, false) => {
                        return Err(refused("a union of a stream and a table", "read both with readStream"));
                    }
                    (false, _) => {
                        return Err(refused("UNION DISTINCT", "use UNION ALL, and SELECT DISTINCT over it"));
                    }
                }
            }
            Node::PythonCogroup { function, .. } if function.kind().is_none() => 1,
            Node::Sort { .. } if has_all_groups => 1,
            Node::Sort { .. } => {
                return Err(refused(
                    "sorting",
                    "it needs an aggregation before it, and the output mode complete",
                ));
            }
            Node::Project { .. }
            | Node::Limit { .. }
            | Node::Filter { .. }
            | Node::Having { .. }
            | Node::Aggregate { pivot: None, .. }
            | Node::Distinct(_)
            | Node::Deduplicate { .. }
            | Node::Watermark { .. }
            | Node::Alias { .. }
            | Node::ToDf { .. }
            | Node::WithColumns { .. }
            | Node::WithColumnsRenamed { .. }
            | Node::Drop { .. }
            | Node::ToSchema { .. }
            | Node::Hint { .. }
            | Node::Sample { .. }
            | Node::SampleBy { .. }
            | Node::Repartition { .. }
            | Node::RepartitionBy { .. }
            | Node::Unpivot { .. }
            | Node::Generate { .. }
            | Node::Observe { .. }
            | Node::Parse { .. }
            | Node::PythonMap { .. }
            | Node::FillNa { .. }
            | Node::DropNa { .. }
            | Node::Replace { .. } => 1,
            other => return Err(refused(name_of(other), PER_BATCH)),
        };
        match (inputs..children.len()).any(is_stream) {
            true => Err(refused("a stream in a subquery", "join with it instead")),
            false => Ok(()),
        }
    }
}

fn name_of(node: &Node) -> &'static str {
    match node {
        Node::SetOperation { operator: SetOperator::Intersect, .. } => "INTERSECT",
        Node::SetOperation { .. } => "EXCEPT",
        Node::Offset { .. } => "OFFSET",
        Node::Aggregate { .. } | Node::PivotRows { .. } | Node::Transpose { .. } => "a pivot",
        Node::AsOfJoin(_) => "an as-of join",
        Node::Library { .. } => "GraphFrames",
        Node::PythonCogroup { .. } => "cogroup",
        Node::PythonTable { .. } | Node::TableFunction { .. } => {
            "a stream as the argument of a table function"
        }
        _ => "a statistic of all rows",
    }
}
