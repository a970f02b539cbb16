//! Relations with inputs.

use super::literal::tree_literal;
use super::{Reader, count, decode, invalid, jvm, missing, options, tree_type};
use crate::protocol as wire;
use crate::protocol::relation::RelType;
use firesteel_spark_tree::{
    AsOfDirection, AsOfJoin, Condition, Expression, GroupKind, JoinCondition, JoinKind, Literal, Node, Pivot,
    Relation, Sampling, SetOperator, Unpivot,
};
use prost::bytes::Bytes;

impl Reader<'_> {
    pub(super) fn relation(&mut self, bytes: &Bytes) -> Result<Relation, Condition> {
        let message: wire::Relation = decode(bytes, "Relation")?;
        let plan_id = message.common.as_ref().and_then(|common| common.plan_id);
        self.origin(message.common.as_ref().and_then(|common| common.origin.as_ref()));
        let kind = message.rel_type.ok_or_else(|| missing("Relation.rel_type"))?;
        let mut relation = self.deeper(|reader| match &kind {
            RelType::Extension(call) if super::graph::is_graph_call(call) => reader.graph_call(call, plan_id),
            _ => reader.node(kind),
        })?;
        relation.plan_id = plan_id.or(relation.plan_id);
        Ok(relation)
    }

    fn node(&mut self, kind: RelType) -> Result<Relation, Condition> {
        let node = match kind {
            // These are what they hold, and keep its number where they have none.
            RelType::WithRelations(with) => return self.with_relations(with),
            RelType::Sql(sql) => return self.sql(&sql),
            RelType::CachedRemoteRelation(kept) => Node::CachedRelation(kept.relation_id),
            RelType::Project(project) => match project.input.is_empty() {
                true => Node::Project {
                    input: Box::new(Node::OneRow.into()),
                    expressions: self.expressions(&project.expressions)?,
                },
                false => Node::Project {
                    input: self.input(&project.input)?,
                    expressions: self.expressions(&project.expressions)?,
                },
            },
            RelType::Filter(filter) => Node::Filter {
                input: self.input(&filter.input)?,
                condition: jvm::typed(self.expression(&filter.condition)?),
            },
            RelType::Zip(zip) => self.zip(&zip)?,
            RelType::Join(join) => self.join(&join)?,
            RelType::LateralJoin(join) => Node::Join {
                left: self.input(&join.left)?,
                right: self.input(&join.right)?,
                kind: join_kind(join.join_type())?,
                condition: self.perhaps(&join.join_condition)?.map_or(JoinCondition::None, JoinCondition::On),
                lateral: true,
            },
            RelType::AsOfJoin(join) => self.as_of_join(&join)?,
            RelType::SetOp(set) => self.set_operation(&set)?,
            RelType::Sort(sort) => Node::Sort {
                input: self.input(&sort.input)?,
                order: self.orders(&sort.order)?,
                global: sort.is_global.unwrap_or(true),
            },
            RelType::Limit(limit) => Node::Limit {
                input: self.input(&limit.input)?,
                limit: Expression::Literal(Literal::Integer(limit.limit)),
            },
            RelType::Offset(offset) => Node::Offset {
                input: self.input(&offset.input)?,
                offset: Expression::Literal(Literal::Integer(offset.offset)),
            },
            RelType::Tail(tail) => {
                Node::Tail { input: self.input(&tail.input)?, limit: count(tail.limit, "the limit of tail")? }
            }
            RelType::Aggregate(aggregate) => self.aggregate(&aggregate)?,
            RelType::Sample(sample) => Node::Sample {
                input: self.input(&sample.input)?,
                sampling: Sampling {
                    lower: sample.lower_bound,
                    upper: sample.upper_bound,
                    with_replacement: sample.with_replacement.unwrap_or(false),
                    sorts_first: sample.deterministic_order,
                    seed: sample.seed,
                },
            },
            RelType::Deduplicate(rows) => Node::Deduplicate {
                input: self.input(&rows.input)?,
                columns: rows.column_names,
                within_watermark: rows.within_watermark.unwrap_or(false),
            },
            RelType::SubqueryAlias(alias) => Node::Alias {
                input: self.input(&alias.input)?,
                name: alias.qualifier.into_iter().chain([alias.alias]).collect(),
                columns: Vec::new(),
            },
            RelType::Repartition(repartition) => Node::Repartition {
                input: self.input(&repartition.input)?,
                partitions: partitions(repartition.num_partitions)?,
                shuffle: repartition.shuffle.unwrap_or(true),
            },
            RelType::RepartitionByExpression(repartition) => Node::RepartitionBy {
                input: self.input(&repartition.input)?,
                expressions: self.expressions(&repartition.partition_exprs)?,
                partitions: repartition.num_partitions.map(partitions).transpose()?,
            },
            RelType::ToDf(names) => {
                Node::ToDf { input: self.input(&names.input)?, columns: names.column_names }
            }
            RelType::WithColumnsRenamed(renamed) => Node::WithColumnsRenamed {
                input: self.input(&renamed.input)?,
                // Older clients send a map.
                renames: match renamed.renames.is_empty() {
                    true => renamed.rename_columns_map.into_iter().collect(),
                    false => {
                        renamed.renames.into_iter().map(|one| (one.col_name, one.new_col_name)).collect()
                    }
                },
            },
            RelType::WithColumns(with) => Node::WithColumns {
                input: self.input(&with.input)?,
                columns: with.aliases.into_iter().map(|alias| self.alias(alias)).collect::<Result<_, _>>()?,
            },
            RelType::Drop(drop) => Node::Drop {
                input: self.input(&drop.input)?,
                columns: self.expressions(&drop.columns)?,
                names: drop.column_names,
            },
            RelType::Hint(hint) => Node::Hint {
                input: self.input(&hint.input)?,
                name: hint.name,
                parameters: self.expressions(&hint.parameters)?,
            },
            RelType::Unpivot(unpivot) => Node::Unpivot {
                input: self.input(&unpivot.input)?,
                unpivot: Unpivot {
                    ids: Some(self.expressions(&unpivot.ids)?),
                    values: match &unpivot.values {
                        None => None,
                        Some(values) => Some(
                            self.expressions(&values.values)?
                                .into_iter()
                                .map(|value| (vec![value], None))
                                .collect(),
                        ),
                    },
                    name_column: unpivot.variable_column_name,
                    value_columns: vec![unpivot.value_column_name],
                    include_nulls: true,
                },
            },
            RelType::Transpose(transpose) => Node::Transpose {
                input: self.input(&transpose.input)?,
                index: self.expressions(&transpose.index_columns)?,
            },
            RelType::ToSchema(to) => Node::ToSchema {
                input: self.input(&to.input)?,
                schema: tree_type(to.schema.as_ref().ok_or_else(|| missing("ToSchema.schema"))?)?,
            },
            RelType::WithWatermark(watermark) => Node::Watermark {
                input: self.input(&watermark.input)?,
                event_time: super::expression::column_name(&watermark.event_time)?,
                delay: watermark.delay_threshold,
            },
            RelType::CollectMetrics(metrics) => Node::Observe {
                input: self.input(&metrics.input)?,
                name: metrics.name,
                metrics: self.expressions(&metrics.metrics)?,
            },
            RelType::Parse(parse) => {
                use wire::parse::ParseFormat;
                let format = match parse.format() {
                    ParseFormat::Csv => "csv",
                    ParseFormat::Json => "json",
                    ParseFormat::Xml => "xml",
                    ParseFormat::Unspecified => return Err(missing("Parse.format")),
                };
                Node::Parse {
                    input: self.input(&parse.input)?,
                    format: format.to_owned(),
                    schema: parse.schema.as_ref().map(tree_type).transpose()?,
                    options: options(&parse.options),
                }
            }
            other => return self.without_input(other),
        };
        Ok(node.into())
    }

    fn join_condition(&mut self, on: &Bytes, using: &[String]) -> Result<JoinCondition, Condition> {
        match (self.perhaps(on)?, using.is_empty()) {
            (None, true) => Ok(JoinCondition::None),
            (Some(condition), true) => Ok(JoinCondition::On(condition)),
            (None, false) => Ok(JoinCondition::Using(using.to_vec())),
            (Some(_), false) => Err(invalid("a join has a condition or common columns, not both")),
        }
    }

    fn as_of_join(&mut self, join: &wire::AsOfJoin) -> Result<Node, Condition> {
        let direction = match join.direction.to_lowercase().as_str() {
            "backward" => AsOfDirection::Backward,
            "forward" => AsOfDirection::Forward,
            "nearest" => AsOfDirection::Nearest,
            other => {
                let message =
                    format!("an as-of join looks 'backward', 'forward' or for the 'nearest', not '{other}'");
                return Err(Condition::new("AS_OF_JOIN.UNSUPPORTED_DIRECTION", "42604", message)
                    .with("direction", other));
            }
        };
        let is_outer = match join.join_type.to_lowercase().replace('_', "").as_str() {
            "inner" => false,
            "left" | "leftouter" => true,
            other => {
                return Err(Condition::unsupported(format!("an as-of join of the type {other}"))
                    .instead("inner and left"));
            }
        };
        Ok(Node::AsOfJoin(Box::new(AsOfJoin {
            left: *self.input(&join.left)?,
            right: *self.input(&join.right)?,
            left_as_of: self.expression(&join.left_as_of)?,
            right_as_of: self.expression(&join.right_as_of)?,
            condition: self.join_condition(&join.join_expr, &join.using_columns)?,
            is_outer,
            tolerance: self.perhaps(&join.tolerance)?,
            allows_exact_matches: join.allow_exact_matches,
            direction,
        })))
    }

    fn join(&mut self, join: &wire::Join) -> Result<Node, Condition> {
        let condition = self.join_condition(&join.join_condition, &join.using_columns)?;
        let kind = join_kind(join.join_type())?;
        let left = self.input(&join.left)?;
        let right = self.input(&join.right)?;

        let joined = |left, right| Node::Join { left, right, kind, condition, lateral: false };
        Ok(match join.join_data_type {
            Some(sides) => jvm::join_with([left, right], sides, joined),
            None => joined(left, right),
        })
    }

    fn set_operation(&mut self, set: &wire::SetOperation) -> Result<Node, Condition> {
        use wire::set_operation::SetOpType;
        Ok(Node::SetOperation {
            operator: match set.set_op_type() {
                SetOpType::Union => SetOperator::Union,
                SetOpType::Intersect => SetOperator::Intersect,
                SetOpType::Except => SetOperator::Except,
                SetOpType::Unspecified => return Err(missing("SetOperation.set_op_type")),
            },
            left: self.input(&set.left_input)?,
            right: self.input(&set.right_input)?,
            all: set.is_all.unwrap_or(false),
            by_name: set.by_name.unwrap_or(false),
            allow_missing: set.allow_missing_columns.unwrap_or(false),
        })
    }

    fn aggregate(&mut self, aggregate: &wire::Aggregate) -> Result<Node, Condition> {
        use wire::aggregate::GroupType;
        let input = self.input(&aggregate.input)?;
        let grouping = jvm::aggregate_keys(self.expressions(&aggregate.grouping_expressions)?);
        let mut pivot = None;
        let kind = match aggregate.group_type() {
            GroupType::Groupby => GroupKind::GroupBy,
            GroupType::Rollup => GroupKind::Rollup,
            GroupType::Cube => GroupKind::Cube,
            GroupType::Pivot => {
                let by = aggregate.pivot.as_ref().ok_or_else(|| missing("Aggregate.pivot"))?;
                let values = by.values.iter().map(|value| tree_literal(value).map(Expression::Literal));
                pivot = Some(Pivot {
                    columns: vec![self.expression(&by.col)?],
                    values: values.collect::<Result<_, _>>()?,
                });
                GroupKind::GroupBy
            }
            GroupType::GroupingSets => {
                let sets = aggregate.grouping_sets.iter().map(|set| self.expressions(&set.grouping_set));
                GroupKind::GroupingSets(sets.collect::<Result<_, _>>()?)
            }
            GroupType::Unspecified => return Err(missing("Aggregate.group_type")),
        };
        let aggregates = self.expressions(&aggregate.aggregate_expressions)?;
        if let Some(function) = jvm::reducer(&aggregates).filter(|_| grouping.is_empty()) {
            return Ok(jvm::reduce(input, function));
        }

        Ok(Node::Aggregate { input, kind, grouping, aggregates, select_list: false, pivot })
    }

    fn with_relations(&mut self, with: wire::WithRelations) -> Result<Relation, Condition> {
        let before = self.references.len();
        for reference in &with.references {
            let message: wire::Relation = decode(reference, "Relation")?;
            if let Some(id) = message.common.and_then(|common| common.plan_id) {
                self.references.push((id, reference.clone()));
            }
        }
        let root = self.with_tables(&with);
        self.references.truncate(before);
        root
    }

    /// DataFrames that a text of SQL speaks of by the names that the client gave them.
    fn with_tables(&mut self, with: &wire::WithRelations) -> Result<Relation, Condition> {
        let root: wire::Relation = decode(&with.root, "Relation")?;
        if !matches!(root.rel_type, Some(RelType::Sql(_))) {
            return self.relation(&with.root);
        }
        let mut tables = Vec::new();
        for reference in &with.references {
            let relation = self.relation(reference)?;
            if let Node::Alias { input, name, .. } = relation.node {
                tables.push(firesteel_spark_tree::CommonTable {
                    max_level: None,
                    is_recursive: false,
                    name: name.join("."),
                    columns: Vec::new(),
                    relation: *input,
                });
            }
        }
        let input = self.input(&with.root)?;
        Ok(Relation { plan_id: input.plan_id, node: Node::With { tables, input } })
    }
}

fn join_kind(kind: wire::join::JoinType) -> Result<JoinKind, Condition> {
    use wire::join::JoinType;
    Ok(match kind {
        JoinType::Inner => JoinKind::Inner,
        JoinType::FullOuter => JoinKind::Full,
        JoinType::LeftOuter => JoinKind::Left,
        JoinType::RightOuter => JoinKind::Right,
        JoinType::LeftAnti => JoinKind::LeftAnti,
        JoinType::LeftSemi => JoinKind::LeftSemi,
        JoinType::Cross => JoinKind::Cross,
        JoinType::Unspecified => return Err(missing("Join.join_type")),
    })
}

fn partitions(number: i32) -> Result<u32, Condition> {
    match count(number, "the number of partitions")? {
        0 => Err(invalid("the number of partitions has to be positive")),
        number => Ok(number),
    }
}

/// The number by which clients know a relation, without reading what is below it.
pub fn plan_id(bytes: &Bytes) -> Option<i64> {
    decode::<wire::Relation>(bytes, "Relation").ok()?.common?.plan_id
}

/// The id under which the session keeps a relation, if the message is just that id.
pub fn relation_id(bytes: &Bytes) -> Option<String> {
    match decode::<wire::Relation>(bytes, "Relation").ok()?.rel_type? {
        RelType::CachedRemoteRelation(kept) => Some(kept.relation_id),
        _ => None,
    }
}
