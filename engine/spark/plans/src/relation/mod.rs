//! Relations: one arm for each node of the tree.

mod as_of;
mod columns;
mod group;
mod grouping_sets;
mod guards;
mod join;
pub(crate) mod join_hints;
mod jvm_aggregates;
mod large_groups;
mod layout;
mod many_percentiles;
mod missing;
mod parse;
mod python;
mod python_tables;
mod ranges;
mod recursive;
mod reshape;
mod sample;
mod select;
mod sets;
mod sources;
mod statistics;

pub(crate) use guards::{drop_nulls_early, with_conditions_marked};
pub(crate) use python::Calls;

use crate::expression::Names;
use crate::faults::Result;
use crate::resolve::Resolver;
use crate::rows::Rows;
use firesteel_spark_tree::{Condition, Node, Relation};
use select::Select;

impl Resolver<'_> {
    /// Resolves the inputs, then the node. This function is on the stack once for each level, so it holds little.
    pub(crate) fn node(&mut self, relation: &Relation) -> Result<Rows> {
        if let Some(select) = Select::of(relation) {
            let rows = Rows { before_distinct: None, ..self.relation(select.input)? };
            return self.select(rows, &select);
        }
        match &relation.node {
            Node::Join { left, right, kind, condition, lateral } => {
                self.join(left, right, *kind, condition, *lateral)
            }
            Node::SetOperation { left, right, operator, all, by_name, allow_missing } => {
                let sides = (self.relation(left)?, self.relation(right)?);
                let (left, right) =
                    if *by_name { self.by_names(sides.0, sides.1, *allow_missing)? } else { sides };
                self.set_operation(left, right, *operator, *all)
            }
            Node::PythonCogroup { left, left_keys, right, right_keys, function } => {
                self.python_cogroup([(left, left_keys), (right, right_keys)], function)
            }
            Node::AsOfJoin(join) => self.as_of_join(join),
            Node::Library { call, inputs } => self.library(call, inputs),
            Node::With { tables, input } => self.with(tables, input),
            node => match node.input() {
                Some(input) => {
                    let rows = self.relation(input)?;
                    self.above(rows, relation)
                }
                None => self.source(relation),
            },
        }
    }

    #[inline(never)]
    fn above(&mut self, mut rows: Rows, relation: &Relation) -> Result<Rows> {
        if let Some(before) = rows.before_distinct.take()
            && matches!(relation.node, Node::Filter { .. } | Node::Sort { .. })
        {
            return self.above_distinct(rows, &before, relation);
        }

        match &relation.node {
            Node::Filter { condition, .. } | Node::Having { condition, .. } => {
                let condition = self.condition(condition, Names::with_dropped(&rows.scope))?;
                self.filter(&mut rows, condition)?;
                Ok(rows)
            }
            Node::Limit { limit, .. } if *limit == firesteel_spark_tree::Expression::column("ALL") => {
                rows.step(firesteel_operators::without_row_limit).map(|()| rows)
            }
            Node::Limit { limit, .. } if let Some(query) = self.running(&rows) => {
                let limit = self.count("limit", limit)?;
                self.stream_limit(query, rows, limit)
            }
            Node::Limit { limit, .. } => {
                let limit = self.count("limit", limit)?;
                self.end_observed_rows_at_limit(&mut rows, limit)?;
                rows.limit(0, Some(limit), &self.session.conf).map(|()| rows)
            }
            Node::Offset { offset, .. } => {
                rows.limit(self.count("offset", offset)?, None, &self.session.conf).map(|()| rows)
            }
            Node::Sort { order, global, .. } => self.sort(rows, order, *global),
            Node::Distinct(_) if let Some(query) = self.running(&rows) => {
                self.stream_deduplicate(query, rows, &[], false)
            }
            Node::Distinct(_) => self.distinct(rows),
            Node::Deduplicate { columns, within_watermark, .. } => {
                self.deduplicate(rows, columns, *within_watermark)
            }
            Node::Watermark { event_time, delay, .. } => self.watermark(rows, event_time, delay),
            Node::Alias { name, columns, .. } => self.table_alias(rows, name, columns),
            Node::ToDf { columns, .. } => self.rename_all(rows, columns),
            Node::WithColumns { columns, .. } => self.with_columns(rows, columns),
            Node::WithColumnsRenamed { renames, .. } => self.rename(rows, renames),
            Node::Drop { columns, names, .. } => self.drop_columns(rows, columns, names),
            Node::ToSchema { schema, .. } => self.fit_schema(rows, schema),
            Node::Generate { generator, .. } => self.lateral_view(rows, generator),
            Node::Parse { format, schema, options, .. } => self.parse(rows, format, schema.as_ref(), options),
            Node::PythonMap { function, keys, .. } => self.python_map(rows, function, keys.as_deref()),
            Node::Hint { name, parameters, .. } => self.hint(rows, name, parameters),
            Node::Repartition { partitions, shuffle: false, .. } => Ok(Self::coalesce(rows, *partitions)),
            Node::Repartition { partitions, .. } => self.repartition(rows, &[], Some(*partitions)),
            Node::RepartitionBy { expressions, partitions, .. } => {
                self.repartition(rows, expressions, *partitions)
            }
            Node::Sample { sampling, .. } => self.sample(rows, sampling),
            Node::SampleBy { column, fractions, seed, .. } => self.sample_by(rows, column, fractions, *seed),
            Node::Aggregate { grouping, aggregates, pivot: Some(pivot), .. } => {
                self.pivot(rows, Some(grouping), aggregates, pivot)
            }
            Node::PivotRows { aggregates, pivot, .. } => self.pivot(rows, None, aggregates, pivot),
            Node::Unpivot { unpivot, .. } => self.unpivot(rows, unpivot),
            Node::Transpose { index, .. } => self.transpose(rows, index),
            Node::Crosstab { left, right, .. } => self.crosstab(rows, left, right),
            Node::FillNa { columns, values, .. } => self.fill(rows, columns, values),
            Node::DropNa { columns, at_least, .. } => self.drop_missing(rows, columns, *at_least),
            Node::Replace { columns, pairs, .. } => self.replace(rows, columns, pairs),
            Node::Describe { columns, .. } => self.summary(rows, columns, &statistics::DESCRIBED),
            Node::Summary { statistics, .. } if statistics.is_empty() => {
                self.summary(rows, &[], &statistics::SUMMARY)
            }
            Node::Summary { statistics, .. } => self.summary(rows, &[], statistics),
            Node::Covariance { left, right, .. } => {
                self.of_pairs(rows, ("covar_samp", "cov", 0.0), [left, right])
            }
            Node::Correlation { left, right, .. } => {
                self.of_pairs(rows, ("corr", "corr", f64::NAN), [left, right])
            }
            Node::ApproxQuantile { columns, probabilities, error, .. } => {
                self.quantiles(rows, columns, probabilities, *error)
            }
            Node::FrequentItems { columns, support, .. } => self.frequent(rows, columns, *support),
            Node::Observe { name, metrics, .. } => {
                self.observed(rows, name, relation.plan_id.unwrap_or(-1), metrics)
            }
            _ => Err(Condition::unsupported("a query over what show() or tail() gives").into()),
        }
    }
}
