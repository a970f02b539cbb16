//! Aggregation with state: each group keeps the states of DataFusion's accumulators, and a batch touches only its own groups.

use super::encoded::EncodedAggregate;
use super::{
    Emit, EncodedOperator, Epoch, OperatorRun, OutputMode, PartialAggregate, Scan, StatefulOperator,
    expiries, sessions,
};
use crate::codec::{Bytes, batch_of, typed};
use crate::{Store, StoreSchema};
use arrow::array::{ArrayRef, BooleanArray, RecordBatch, new_empty_array};
use arrow::compute::filter_record_batch;
use arrow::datatypes::{DataType, SchemaRef};
use datafusion::common::{DFSchemaRef, ScalarValue, internal_err, not_impl_err};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::{Accumulator, EmptyRelation, Expr, LogicalPlan, logical_plan};
use datafusion::optimizer::AnalyzerRule;
use datafusion::optimizer::analyzer::type_coercion::TypeCoercion;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::aggregate::{AggregateExprBuilder, AggregateFunctionExpr};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

/// Its input begins with the keys. It gives them, and then the value of each call.
pub struct Aggregate {
    pub(super) input: SchemaRef,
    pub(super) keys: usize,
    pub(super) calls: Vec<Call>,
    /// The key that the watermark is of.
    pub event_time: Option<usize>,
    /// The last key is each row's own session window. Those that meet are merged.
    pub has_sessions: bool,
    /// Whether a [`PartialAggregate`] stands between the input and it.
    pub(super) takes_states: bool,
}

pub(super) struct Call {
    pub function: AggregateFunctionExpr,
    pub filter: Option<Arc<dyn PhysicalExpr>>,
    state: Vec<DataType>,
}

impl Call {
    pub fn new(function: AggregateFunctionExpr, filter: Option<Arc<dyn PhysicalExpr>>) -> Result<Self> {
        let state = function.state_fields()?.iter().map(|field| field.data_type().clone()).collect();
        Ok(Self { function, filter, state })
    }
}

/// A group's key and expiry, and states that are to be merged, the oldest first.
pub(crate) struct Group {
    pub key: Bytes,
    pub expires: i64,
    pub states: Vec<Bytes>,
}

impl Aggregate {
    pub(super) fn key_types(&self) -> Vec<DataType> {
        self.input.fields()[..self.keys].iter().map(|field| field.data_type().clone()).collect()
    }

    pub(super) fn state_types(&self) -> Vec<DataType> {
        self.calls.iter().flat_map(|call| call.state.clone()).collect()
    }

    fn result_types(&self) -> Vec<DataType> {
        self.calls.iter().map(|call| call.function.field().data_type().clone()).collect()
    }

    /// By so many of the first columns. `calls` are aggregate functions of the columns.
    pub fn new(schema: &DFSchemaRef, keys: usize, calls: &[Expr], session: &SessionState) -> Result<Self> {
        let input = EmptyRelation { produce_one_row: false, schema: Arc::clone(schema) };
        let physical = |expr: &Expr| firesteel_expressions::physical_expr(session, expr.clone(), schema);
        let call = |call: &Expr| {
            let input = Arc::new(LogicalPlan::EmptyRelation(input.clone()));
            let plan = logical_plan::Aggregate::try_new(input, Vec::new(), vec![call.clone()])?;
            let coerced =
                TypeCoercion::new().analyze(LogicalPlan::Aggregate(plan), session.config_options())?;
            let Some(Expr::AggregateFunction(call)) = coerced.expressions().pop().map(Expr::unalias) else {
                return internal_err!("{call} is no aggregate function");
            };
            if !call.params.order_by.is_empty() {
                return not_impl_err!("{} with an order of its own", call.func.name());
            }
            // As on executors, where `sum` checks for overflows.
            let function = session.aggregate_functions().get(call.func.name()).unwrap_or(&call.func);
            let arguments = call.params.args.iter().map(physical).collect::<Result<_>>()?;
            let ignores_nulls = call.params.null_treatment
                == Some(datafusion::logical_expr::expr::NullTreatment::IgnoreNulls);
            let function = AggregateExprBuilder::new(Arc::clone(function), arguments)
                .schema(Arc::clone(schema.inner()))
                .alias(function.name())
                .with_distinct(call.params.distinct)
                .with_ignore_nulls(ignores_nulls)
                .build()?;
            Call::new(function, call.params.filter.as_deref().map(physical).transpose()?)
        };

        let calls = calls.iter().map(call).collect::<Result<_>>()?;
        Ok(Self {
            input: Arc::clone(schema.inner()),
            keys,
            calls,
            event_time: None,
            has_sessions: false,
            takes_states: false,
        })
    }
}

impl StatefulOperator for Aggregate {
    fn name(&self) -> &'static str {
        if self.has_sessions { "sessionWindowStateStoreSaveExec" } else { "stateStoreSave" }
    }

    fn stores(&self) -> Vec<StoreSchema> {
        let name = |call: &Call| match call.function.name() {
            // Both have the same state.
            "spark_collect_set" => "distinct array_agg".to_owned(),
            name => format!("{}{name}", if call.function.is_distinct() { "distinct " } else { "" }),
        };
        let meaning =
            format!("{}({})", self.name(), self.calls.iter().map(name).collect::<Vec<_>>().join(", "));
        let schema = StoreSchema::new(&meaning, self.key_types(), self.state_types());
        vec![StoreSchema { hashed_keys: self.keys - usize::from(self.has_sessions), ..schema }]
    }

    fn output_types(&self) -> Vec<DataType> {
        [self.key_types(), self.result_types()].concat()
    }

    fn scan(&self, epoch: Epoch) -> Scan {
        if epoch.mode == OutputMode::Complete { Scan::All } else { Scan::ExpiredBy(epoch.evict) }
    }

    fn encode(&self) -> Result<Option<EncodedOperator>> {
        Ok(Some(EncodedOperator::Aggregate(EncodedAggregate::new(self)?)))
    }

    fn begin<'a>(&'a self, stores: &'a mut [Store], epoch: Epoch) -> Result<Box<dyn OperatorRun + 'a>> {
        let mut partial = PartialAggregate::new(self)?;
        // Without keys there is one group, also without rows.
        if self.keys == 0 {
            partial.accumulators_of(&[])?;
        }

        Ok(Box::new(Run {
            operator: self,
            store: &mut stores[0],
            epoch,
            partial,
            touched: BTreeMap::new(),
            late: HashSet::new(),
        }))
    }
}

pub(super) type Accumulators = Vec<Box<dyn Accumulator>>;

pub(super) fn accumulators(calls: &[Call]) -> Result<Accumulators> {
    calls.iter().map(|call| call.function.create_accumulator()).collect()
}

struct Run<'a> {
    operator: &'a Aggregate,
    store: &'a mut Store,
    epoch: Epoch,
    partial: PartialAggregate<'a>,
    /// The groups of this batch's rows, with their expiries and partial states.
    touched: BTreeMap<Bytes, (i64, Vec<Bytes>)>,
    /// Spark counts late groups, not their rows.
    late: HashSet<Bytes>,
}

impl OperatorRun for Run<'_> {
    fn update(&mut self, _: usize, rows: &RecordBatch, _: Emit<'_>) -> Result<()> {
        let rows = self.without_late(rows)?;
        if self.operator.takes_states { self.add_states(&rows) } else { self.partial.update(&rows) }
    }

    fn finish(mut self: Box<Self>, emit: Emit<'_>) -> Result<u64> {
        let partial = self.partial.take()?;
        self.add_states(&partial)?;

        let touched = std::mem::take(&mut self.touched).into_iter();
        let mut groups =
            Vec::from_iter(touched.map(|(key, (expires, states))| Group { key, expires, states }));
        if self.operator.has_sessions {
            groups = sessions::merge(self.store, groups, self.operator.event_time.is_some())?;
        } else {
            for group in &mut groups {
                group.states.splice(..0, self.store.get(&group.key).map(|old| old.value.clone()));
            }
        }
        self.merge_states(&mut groups)?;
        for group in &groups {
            self.store.put(group.key.clone(), group.states[0].clone(), group.expires);
        }

        let is_complete = self.epoch.mode == OutputMode::Complete;
        let evicted = if is_complete { Vec::new() } else { self.store.evict(self.epoch.evict) };
        let written: Vec<(&Bytes, &Bytes)> = match self.epoch.mode {
            OutputMode::Append => evicted.iter().map(|(key, entry)| (key, &entry.value)).collect(),
            OutputMode::Update => groups.iter().map(|group| (&group.key, &group.states[0])).collect(),
            OutputMode::Complete => {
                self.store.with_prefix(&[]).map(|(key, entry)| (key, &entry.value)).collect()
            }
        };
        emit(self.results(&written)?)?;
        Ok(self.late.len() as u64)
    }
}

impl Run<'_> {
    fn without_late(&mut self, rows: &RecordBatch) -> Result<RecordBatch> {
        if self.operator.event_time.is_none() || self.epoch.mode == OutputMode::Complete {
            return Ok(rows.clone());
        }

        let times = expiries(rows, self.operator.event_time)?;
        let is_late =
            BooleanArray::from(Vec::from_iter(times.into_iter().map(|time| time <= self.epoch.late)));
        let late = filter_record_batch(rows, &is_late)?;
        self.late.extend(self.store.keys.encode(&late.columns()[..self.operator.keys], late.num_rows())?);

        Ok(filter_record_batch(rows, &arrow::compute::not(&is_late)?)?)
    }

    /// Takes the output of a [`PartialAggregate`].
    fn add_states(&mut self, groups: &RecordBatch) -> Result<()> {
        let (keys, states) = groups.columns().split_at(self.operator.keys);
        let keys = self.store.keys.encode(keys, groups.num_rows())?;
        let states = self.store.values.encode(states, groups.num_rows())?;

        for ((key, state), expires) in
            keys.into_iter().zip(states).zip(expiries(groups, self.operator.event_time)?)
        {
            self.touched.entry(key).or_insert((expires, Vec::new())).1.push(state);
        }
        Ok(())
    }

    /// Leaves each group with one state.
    fn merge_states(&self, groups: &mut [Group]) -> Result<()> {
        let several = Vec::from_iter(groups.iter_mut().filter(|group| group.states.len() > 1));
        let lists: Vec<Vec<&[u8]>> =
            several.iter().map(|group| group.states.iter().map(|state| &**state).collect()).collect();
        let columns = state_columns(&self.store.values.types, self.merged(&lists)?)?;
        let merged = self.store.values.encode(&columns, several.len())?;

        for (group, state) in several.into_iter().zip(merged) {
            group.states = vec![state];
        }
        Ok(())
    }

    /// For each list, accumulators that have its states.
    fn merged<'s>(
        &'s self,
        lists: &'s [Vec<&[u8]>],
    ) -> Result<impl Iterator<Item = Result<Accumulators>> + 's> {
        let columns = self.store.values.decode(lists.iter().flatten().copied())?;
        let mut rows = 0..;
        Ok(lists.iter().map(move |list| {
            let mut own = accumulators(&self.operator.calls)?;
            // One by one: of several states, `last_value` would take the first.
            for row in rows.by_ref().take(list.len()) {
                let mut parts = columns.iter().map(|column| column.slice(row, 1));
                for (accumulator, call) in own.iter_mut().zip(&self.operator.calls) {
                    accumulator.merge_batch(&parts.by_ref().take(call.state.len()).collect::<Vec<_>>())?;
                }
            }
            Ok(own)
        }))
    }

    fn results(&self, groups: &[(&Bytes, &Bytes)]) -> Result<RecordBatch> {
        let lists: Vec<Vec<&[u8]>> = groups.iter().map(|(_, state)| vec![&***state]).collect();
        let types = self.operator.result_types();
        let values = self.merged(&lists)?.map(|own| own?.iter_mut().map(|one| one.evaluate()).collect());
        let mut columns = self.store.keys.decode(groups.iter().map(|(key, _)| &***key))?;
        columns.extend(columns_of(&types, values)?);
        batch_of(columns, groups.len())
    }
}

pub(super) fn state_columns(
    types: &[DataType],
    groups: impl Iterator<Item = Result<Accumulators>>,
) -> Result<Vec<ArrayRef>> {
    let state = |own: Result<Accumulators>| {
        Ok(own?
            .iter_mut()
            .map(|one| one.state())
            .collect::<Result<Vec<_>>>()?
            .into_iter()
            .flatten()
            .collect())
    };
    columns_of(types, groups.map(state))
}

fn columns_of(
    types: &[DataType],
    rows: impl Iterator<Item = Result<Vec<ScalarValue>>>,
) -> Result<Vec<ArrayRef>> {
    let (mut columns, mut count) = (vec![Vec::new(); types.len()], 0);
    for row in rows {
        for ((column, value), wanted) in columns.iter_mut().zip(row?).zip(types) {
            // An empty list may name another type of elements than a filled one.
            column.push(if value.data_type() == *wanted { value } else { value.cast_to(wanted)? });
        }
        count += 1;
    }
    let column = |(values, data_type): (Vec<ScalarValue>, &DataType)| match count {
        0 => Ok(new_empty_array(data_type)),
        _ => ScalarValue::iter_to_array(values),
    };
    let columns = columns.into_iter().zip(types).map(column).collect::<Result<Vec<_>>>()?;
    typed(&columns, types)
}
