//! Calls of the package graphframes-py.

use super::{Reader, decode, invalid as unreadable, missing};
use crate::protocol::graph_call::{self as message, Method as Wire};
use crate::protocol::{self as wire, Extension};
use firesteel_spark_graph::{
    ACTIVE, Algorithm, Method, Neighbors, PathSearch, Pregel, Stop, VertexColumn, WeightedVotes, invalid,
};
use firesteel_spark_session::graph::GraphCall;
use firesteel_spark_sql::parse_expression_with;
use firesteel_spark_tree::{Condition, Expression, Literal, Node, Opaque, Relation};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// What the client sends where the user has set no bound.
const UNBOUNDED: u32 = (1 << 31) - 2;
const SEVERAL_COLUMNS: &str = "*";

pub(super) fn is_graph_call(extension: &Extension) -> bool {
    extension.type_url.ends_with("/org.graphframes.connect.proto.GraphFramesAPI")
}

fn refused(argument: &str, value: impl std::fmt::Display, wanted: &str) -> Condition {
    invalid("INVALID_ARGUMENT", format!("{argument} is {value}, and has to be {wanted}"))
}

fn at_least(least: u32, argument: &str, value: i32) -> Result<u32, Condition> {
    let fitting = u32::try_from(value).ok().filter(|value| *value >= least);
    fitting.ok_or_else(|| refused(argument, value, &format!("at least {least}")))
}

fn probability(value: f64) -> Result<f64, Condition> {
    if (0.0..=1.0).contains(&value) {
        Ok(value)
    } else {
        Err(refused("resetProbability", value, "from 0 to 1"))
    }
}

fn not_negative(argument: &str, value: f64) -> Result<f64, Condition> {
    if value >= 0.0 { Ok(value) } else { Err(refused(argument, value, "at least 0")) }
}

/// Whether `algorithm` is the first of `known`.
fn is_first(algorithm: &str, known: &[&str]) -> Result<bool, Condition> {
    let found = known.iter().position(|name| name.eq_ignore_ascii_case(algorithm));
    found.map(|at| at == 0).ok_or_else(|| {
        refused("algorithm", format!("'{algorithm}'"), &format!("one of {}", known.join(", ")))
    })
}

fn id(id: &message::Id) -> Result<Literal, Condition> {
    Ok(match id.kind.as_ref().ok_or_else(|| missing("GraphFramesAPI.id"))? {
        message::id::Kind::Number(number) => Literal::Long(*number),
        message::id::Kind::Text(text) => Literal::String(text.clone()),
    })
}

fn ids(all: &[message::Id]) -> Result<Vec<Literal>, Condition> {
    all.iter().map(id).collect()
}

/// The names and values of `struct(a AS x, b AS y)`.
fn unpacked(record: Expression) -> Result<Vec<(String, Expression)>, Condition> {
    let part = |part| match part {
        Expression::Alias { child, mut names, .. } if names.len() == 1 => Some((names.remove(0), *child)),
        _ => None,
    };
    let parts = match record {
        Expression::Function { arguments, .. } => arguments.into_iter().map(part).collect(),
        _ => None,
    };
    parts.ok_or_else(|| unreadable("the columns of Pregel are no struct of named values"))
}

impl Reader<'_> {
    #[inline(never)]
    pub(super) fn graph_call(
        &mut self,
        extension: &Extension,
        plan_id: Option<i64>,
    ) -> Result<Relation, Condition> {
        let call: wire::GraphCall = decode(&extension.value, "GraphFramesAPI")?;
        let inputs = [&call.vertices, &call.edges].map(|plan| self.query(Some(decode(plan, "Plan")?)));
        let inputs = inputs.into_iter().collect::<Result<_, _>>()?;
        let unknown =
            || Condition::unsupported("this method of GraphFrames, which version 0.12 does not have,");
        let method = self.graph_method(call.method.ok_or_else(unknown)?)?;
        let hash = || BuildHasherDefault::<DefaultHasher>::default().hash_one(&extension.value);
        let call = GraphCall::new(method, plan_id.map(|plan_id| (plan_id, hash())));
        Ok(Node::Library { call: Opaque::new(call), inputs }.into())
    }

    fn graph_method(&mut self, method: Wire) -> Result<Method, Condition> {
        const BOTH: [&str; 2] = ["graphx", "graphframes"];
        Ok(Method::Values(match method {
            Wire::PageRank(rank) => Algorithm::PageRank {
                reset: probability(rank.reset_probability)?,
                source: rank.source.as_ref().map(id).transpose()?,
                stop: match rank.max_iter {
                    Some(iterations) => Stop::After(at_least(1, "maxIter", iterations)?),
                    None => Stop::Tolerance(not_negative(
                        "tol",
                        rank.tolerance.ok_or_else(|| missing("PageRank.tol"))?,
                    )?),
                },
            },
            Wire::ParallelPageRank(rank) if rank.sources.is_empty() => {
                return Err(refused("sourceIds", "empty", "a list of vertices"));
            }
            Wire::ParallelPageRank(rank) => Algorithm::ParallelPageRank {
                reset: probability(rank.reset_probability)?,
                sources: ids(&rank.sources)?,
                iterations: at_least(1, "maxIter", rank.max_iter)?,
            },
            Wire::ConnectedComponents(how) => {
                let is_graphx =
                    is_first(&how.algorithm, &[BOTH[0], BOTH[1], "two_phase", "randomized_contraction"])?;
                let hops = is_graphx.then(|| at_least(1, "max_iter", how.max_iter)).transpose()?;
                let uses_labels = how.use_labels && !is_graphx;
                Algorithm::Components { hops: hops.filter(|hops| *hops < UNBOUNDED), uses_labels, is_graphx }
            }
            Wire::StronglyConnectedComponents(how) => {
                Algorithm::StrongComponents { iterations: at_least(1, "maxIter", how.max_iter)? }
            }
            Wire::ShortestPaths(paths) => Algorithm::ShortestPaths {
                landmarks: ids(&paths.landmarks)?,
                is_directed: paths.is_directed.unwrap_or(true),
                is_graphx: is_first(&paths.algorithm, &BOTH)?,
            },
            Wire::LabelPropagation(how) => {
                match (is_first(&how.algorithm, &BOTH)?, at_least(1, "maxIter", how.max_iter)?) {
                    (true, iterations) => Algorithm::LabelPropagation { iterations },
                    (false, iterations) => return Ok(Method::DirectedVotes { iterations }),
                }
            }
            Wire::TriangleCount(how) => Algorithm::Triangles {
                is_approximate: !is_first(how.algorithm.as_deref().unwrap_or("exact"), &["exact", "approx"])?,
            },
            Wire::KCore(_) => Algorithm::Cores,
            Wire::MaximalIndependentSet(set) => Algorithm::IndependentSet { seed: set.seed },
            Wire::NeighborhoodAwareCdlp(votes) => {
                return Ok(Method::WeightedVotes(WeightedVotes {
                    iterations: at_least(1, "max_iter", votes.max_iter)?,
                    multiplier: not_negative("structural_similarity_multiplier", votes.multiplier)?,
                    ignores_links: votes.ignore_direct_links,
                    is_directed: votes.is_directed,
                    initial_label: votes.initial_label,
                }));
            }
            Wire::DropIsolatedVertices(_) => return Ok(Method::DropIsolatedVertices),
            Wire::DetectingCycles(_) => return Ok(Method::DetectCycles),
            Wire::Triplets(_) => return Ok(Method::Triplets),
            Wire::Find(find) => return Ok(Method::Find(find.pattern)),
            Wire::FilterVertices(filter) => {
                return self.required(filter.condition).map(Method::FilterVertices);
            }
            Wire::FilterEdges(filter) => return self.required(filter.condition).map(Method::FilterEdges),
            Wire::Bfs(search) => return self.path_search(search, 0).map(Method::Bfs),
            Wire::AllPaths(search) => {
                return Ok(Method::AllPaths {
                    is_directed: search.is_directed,
                    search: self.path_search(search, 1)?,
                });
            }
            Wire::AggregateMessages(messages) => {
                return Ok(Method::AggregateMessages {
                    aggregates: self.graph_columns(messages.aggregates)?,
                    to_source: self.graph_columns(messages.to_source)?,
                    to_target: self.graph_columns(messages.to_target)?,
                });
            }
            Wire::Pregel(program) => return self.pregel(program).map(Box::new).map(Method::Pregel),
            Wire::AggregateNeighbors(walk) => {
                return self.neighbors(walk).map(Box::new).map(Method::AggregateNeighbors);
            }
            Wire::HyperAnf(anf) => {
                let (hops, edge_filter) = (at_least(1, "n_hops", anf.hops)?, self.optional(anf.edge_filter)?);
                return Ok(Method::HyperAnf { hops, log_entries: anf.log_entries, edge_filter });
            }
            Wire::PowerIterationClustering(how) => {
                let (clusters, iterations) =
                    (at_least(2, "k", how.k)?, at_least(1, "maxIter", how.max_iter)?);
                return Ok(Method::PowerIteration { clusters, iterations, weight: how.weight });
            }
            Wire::SvdPlusPlus(_) => return Err(Condition::unsupported("svdPlusPlus")),
            Wire::RandomWalkEmbeddings(_) => return Err(Condition::unsupported("RandomWalkEmbeddings")),
        }))
    }

    fn optional(&mut self, column: Option<message::Column>) -> Result<Option<Expression>, Condition> {
        let read = |kind| match kind {
            message::column::Kind::Expression(bytes) => self.expression(&bytes),
            message::column::Kind::Text(text) => parse_expression_with(&text, &self.conf.clone().into()),
        };
        column.and_then(|column| column.kind).map(read).transpose()
    }

    fn required(&mut self, column: Option<message::Column>) -> Result<Expression, Condition> {
        self.optional(column)?.ok_or_else(|| missing("GraphFramesAPI.expression"))
    }

    fn graph_columns(&mut self, columns: Vec<message::Column>) -> Result<Vec<Expression>, Condition> {
        columns.into_iter().map(|column| self.required(Some(column))).collect()
    }

    fn or_true(&mut self, column: Option<message::Column>) -> Result<Expression, Condition> {
        Ok(self.optional(column)?.unwrap_or(Expression::Literal(Literal::Boolean(true))))
    }

    fn path_search(
        &mut self,
        search: message::PathSearch,
        length_min: u32,
    ) -> Result<Box<PathSearch>, Condition> {
        Ok(Box::new(PathSearch {
            from: self.required(search.from)?,
            to: self.required(search.to)?,
            edge_filter: self.or_true(search.edge_filter)?,
            length_max: at_least(length_min, "the longest path's length", search.max_path_length)?,
        }))
    }

    fn pregel(&mut self, program: message::Pregel) -> Result<Pregel, Condition> {
        let (initial, update) = (self.required(program.initial)?, self.required(program.update)?);
        let columns = match program.column.as_str() {
            SEVERAL_COLUMNS => {
                let both = unpacked(initial)?.into_iter().zip(unpacked(update)?);
                both.map(|((name, initial), (_, update))| VertexColumn { name, initial, update }).collect()
            }
            _ => vec![VertexColumn { name: program.column, initial, update }],
        };
        let (initial, update) = (self.or_true(program.initial_active)?, self.or_true(program.update_active)?);
        let required =
            [program.required_source_columns, program.required_edge_columns, program.required_target_columns];
        let names = |list: String| {
            list.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
        };
        Ok(Pregel {
            columns,
            active: VertexColumn { name: ACTIVE.to_owned(), initial, update },
            to_source: self.graph_columns(program.to_source)?,
            to_target: self.graph_columns(program.to_target)?,
            aggregate: self.required(program.aggregate)?,
            iterations: at_least(1, "setMaxIter", program.max_iter)?,
            stops_without_messages: program.early_stopping,
            stops_when_inactive: program.stop_if_all_non_active,
            skips_inactive: program.skip_messages_from_non_active,
            required: required.map(names),
        })
    }

    fn neighbors(&mut self, walk: message::AggregateNeighbors) -> Result<Neighbors, Condition> {
        let counts = [walk.names.len(), walk.initials.len(), walk.updates.len()];
        if counts[0] == 0 || counts != [counts[0]; 3] {
            let argument = "the number of the accumulators' names, initial values and updates";
            return Err(refused(argument, format!("{counts:?}"), "the same, and at least 1"));
        }
        let values = self.graph_columns(walk.initials)?.into_iter().zip(self.graph_columns(walk.updates)?);
        let accumulator = |(name, (initial, update))| VertexColumn { name, initial, update };
        Ok(Neighbors {
            start: self.required(walk.start)?,
            hops: at_least(1, "max_hops", walk.max_hops)?,
            accumulators: walk.names.into_iter().zip(values).map(accumulator).collect(),
            stop: self.optional(walk.stop)?,
            target: self.optional(walk.target)?,
            edge_filter: self.optional(walk.edge_filter)?,
            vertex_columns: walk.vertex_columns,
            edge_columns: walk.edge_columns,
            removes_loops: walk.remove_loops,
        })
    }
}
