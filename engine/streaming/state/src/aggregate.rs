//! Aggregation with state: each group keeps the states of DataFusion's accumulators, and a batch touches only its own groups.

use crate::codec::{Bytes, RowCodec, batch_of, typed};
use crate::{Epoch, NEVER, OperatorRun, Output, OutputMode, StatefulOperator, Store, expiries, sessions};
use arrow::array::{ArrayRef, AsArray, RecordBatch, UInt32Array, new_empty_array};
use arrow::compute::{filter, take_record_batch};
use arrow::datatypes::DataType;
use datafusion::common::{DFSchemaRef, ScalarValue, internal_err, not_impl_err};
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::{Accumulator, EmptyRelation, Expr, LogicalPlan, logical_plan};
use datafusion::optimizer::AnalyzerRule;
use datafusion::optimizer::analyzer::type_coercion::TypeCoercion;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::aggregate::{AggregateExprBuilder, AggregateFunctionExpr};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// Its input begins with the keys. It gives them, and then the value of each call.
pub struct Aggregate {
    pub input: DFSchemaRef,
    pub keys: usize,
    /// Aggregate functions of the input's columns.
    pub calls: Vec<Expr>,
    /// The key that the watermark is of.
    pub event_time: Option<usize>,
    /// The last key is each row's own session window. Those that meet are merged.
    pub has_sessions: bool,
}

struct Call {
    function: AggregateFunctionExpr,
    filter: Option<Arc<dyn PhysicalExpr>>,
    state: Vec<DataType>,
}

/// A group's key and expiry, and states that are to be merged, the oldest first.
pub(crate) struct Group {
    pub key: Bytes,
    pub expires: i64,
    pub states: Vec<Bytes>,
}

impl Aggregate {
    fn key_types(&self) -> Vec<DataType> {
        self.input.fields()[..self.keys].iter().map(|field| field.data_type().clone()).collect()
    }

    fn physical_calls(&self, session: &SessionState) -> Result<Vec<Call>> {
        let input = EmptyRelation { produce_one_row: false, schema: Arc::clone(&self.input) };
        let physical = |expr: &Expr| session.create_physical_expr(expr.clone(), &self.input);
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
                .schema(Arc::clone(self.input.inner()))
                .alias(function.name())
                .with_distinct(call.params.distinct)
                .with_ignore_nulls(ignores_nulls)
                .build()?;
            let state = function.state_fields()?.iter().map(|field| field.data_type().clone()).collect();
            Ok(Call { function, filter: call.params.filter.as_deref().map(physical).transpose()?, state })
        };
        self.calls.iter().map(call).collect()
    }
}

impl StatefulOperator for Aggregate {
    fn name(&self) -> &'static str {
        if self.has_sessions { "sessionWindowStateStoreSaveExec" } else { "stateStoreSave" }
    }

    fn stores(&self, session: &SessionState) -> Result<Vec<Store>> {
        let calls = self.physical_calls(session)?;
        let name = |call: &Call| match call.function.name() {
            // Both have the same state.
            "spark_collect_set" => "distinct array_agg".to_owned(),
            name => format!("{}{name}", if call.function.is_distinct() { "distinct " } else { "" }),
        };
        let meaning = format!("{}({})", self.name(), calls.iter().map(name).collect::<Vec<_>>().join(", "));
        let states = calls.into_iter().flat_map(|call| call.state).collect();
        Ok(vec![Store::new(&meaning, self.key_types(), states)?])
    }

    fn begin<'a>(&'a self, stores: &'a mut [Store], epoch: Epoch<'a>) -> Result<Box<dyn OperatorRun + 'a>> {
        let calls = self.physical_calls(epoch.session)?;
        let mut touched = BTreeMap::new();
        // Without keys there is one group, also without rows.
        if self.keys == 0 {
            touched.insert(Bytes::default(), (NEVER, accumulators(&calls)?));
        }
        Ok(Box::new(Run {
            operator: self,
            store: &mut stores[0],
            epoch,
            calls,
            touched,
            late: HashSet::new(),
        }))
    }
}

type Accumulators = Vec<Box<dyn Accumulator>>;

fn accumulators(calls: &[Call]) -> Result<Accumulators> {
    calls.iter().map(|call| call.function.create_accumulator()).collect()
}

struct Run<'a> {
    operator: &'a Aggregate,
    store: &'a mut Store,
    epoch: Epoch<'a>,
    calls: Vec<Call>,
    /// The groups of this batch's rows, with their expiries.
    touched: BTreeMap<Bytes, (i64, Accumulators)>,
    /// Spark counts late groups, not their rows.
    late: HashSet<Bytes>,
}

impl OperatorRun for Run<'_> {
    fn update(&mut self, _: usize, rows: &RecordBatch) -> Result<()> {
        let keys = self.store.keys.encode(&rows.columns()[..self.operator.keys], rows.num_rows())?;
        let times = expiries(rows, self.operator.event_time)?;
        let mut groups = HashMap::<&Bytes, (i64, Vec<u32>)>::new();
        for ((row, key), time) in (0..).zip(&keys).zip(times) {
            if time > self.epoch.late || self.epoch.mode == OutputMode::Complete {
                groups.entry(key).or_insert((time, Vec::new())).1.push(row);
            } else {
                self.late.insert(key.clone());
            }
        }
        // Each group's rows become one slice.
        let order = UInt32Array::from_iter_values(groups.values().flat_map(|(_, rows)| rows.iter().copied()));
        let rows = if self.operator.keys == 0 { rows.clone() } else { take_record_batch(rows, &order)? };
        let evaluate = |expr: &Arc<dyn PhysicalExpr>| expr.evaluate(&rows)?.into_array(rows.num_rows());
        let mut inputs = Vec::new();
        for call in &self.calls {
            let arguments = call.function.expressions().iter().map(evaluate).collect::<Result<Vec<_>>>()?;
            inputs.push((arguments, call.filter.as_ref().map(evaluate).transpose()?));
        }
        let mut start = 0;
        for (key, (expires, members)) in &groups {
            let (_, own) = match self.touched.entry(Bytes::clone(key)) {
                std::collections::btree_map::Entry::Occupied(known) => known.into_mut(),
                std::collections::btree_map::Entry::Vacant(new) => {
                    new.insert((*expires, accumulators(&self.calls)?))
                }
            };
            for (accumulator, (arguments, kept)) in own.iter_mut().zip(&inputs) {
                let kept = kept.as_ref().map(|kept| kept.slice(start, members.len()));
                let part = |argument: &ArrayRef| match (argument.slice(start, members.len()), &kept) {
                    (part, Some(kept)) => Ok(filter(&part, kept.as_boolean())?),
                    (part, None) => Ok(part),
                };
                let parts = arguments.iter().map(part).collect::<Result<Vec<_>>>()?;
                if parts.iter().all(|part| !part.is_empty()) {
                    accumulator.update_batch(&parts)?;
                }
            }
            start += members.len();
        }
        Ok(())
    }

    fn finish(mut self: Box<Self>) -> Result<Output> {
        let (keys, partial): (Vec<_>, Vec<_>) = std::mem::take(&mut self.touched)
            .into_iter()
            .map(|(key, (expires, own))| ((key, expires), own))
            .unzip();
        let partial = states(&self.store.values, partial.into_iter().map(Ok))?;
        let new = keys.into_iter().zip(partial).map(|((key, expires), state)| Group {
            key,
            expires,
            states: vec![state],
        });
        let mut groups: Vec<Group> = new.collect();
        if self.operator.has_sessions {
            groups = sessions::merge(self.store, groups, self.operator.event_time.is_some())?;
        } else {
            for group in &mut groups {
                group.states.splice(..0, self.store.entries.get(&group.key).map(|old| old.value.clone()));
            }
        }
        let lists: Vec<Vec<&[u8]>> =
            groups.iter().map(|group| group.states.iter().map(|state| &**state).collect()).collect();
        let merged = states(&self.store.values, self.merged(&lists)?)?;
        for (group, state) in groups.iter().zip(&merged) {
            self.store.put(group.key.clone(), state.clone(), group.expires);
        }
        let is_complete = self.epoch.mode == OutputMode::Complete;
        let evicted = if is_complete { Vec::new() } else { self.store.evict(self.epoch.evict) };
        let written: Vec<(&Bytes, &Bytes)> = match self.epoch.mode {
            OutputMode::Append => evicted.iter().map(|(key, entry)| (key, &entry.value)).collect(),
            OutputMode::Update => groups.iter().map(|group| &group.key).zip(&merged).collect(),
            OutputMode::Complete => {
                self.store.entries.iter().map(|(key, entry)| (key, &entry.value)).collect()
            }
        };
        Ok(Output { rows: self.results(&written)?, late_rows: self.late.len() as u64 })
    }
}

impl Run<'_> {
    /// For each list, accumulators that have its states.
    fn merged<'s>(
        &'s self,
        lists: &'s [Vec<&[u8]>],
    ) -> Result<impl Iterator<Item = Result<Accumulators>> + 's> {
        let columns = self.store.values.decode(lists.iter().flatten().copied())?;
        let mut rows = 0..;
        Ok(lists.iter().map(move |list| {
            let mut own = accumulators(&self.calls)?;
            // One by one: of several states, `last_value` would take the first.
            for row in rows.by_ref().take(list.len()) {
                let mut parts = columns.iter().map(|column| column.slice(row, 1));
                for (accumulator, call) in own.iter_mut().zip(&self.calls) {
                    accumulator.merge_batch(&parts.by_ref().take(call.state.len()).collect::<Vec<_>>())?;
                }
            }
            Ok(own)
        }))
    }

    fn results(&self, groups: &[(&Bytes, &Bytes)]) -> Result<RecordBatch> {
        let lists: Vec<Vec<&[u8]>> = groups.iter().map(|(_, state)| vec![&***state]).collect();
        let types: Vec<DataType> =
            self.calls.iter().map(|call| call.function.field().data_type().clone()).collect();
        let values = self.merged(&lists)?.map(|own| own?.iter_mut().map(|one| one.evaluate()).collect());
        let mut columns = self.store.keys.decode(groups.iter().map(|(key, _)| &***key))?;
        columns.extend(columns_of(&types, values)?.0);
        batch_of(columns, groups.len())
    }
}

fn states(codec: &RowCodec, groups: impl Iterator<Item = Result<Accumulators>>) -> Result<Vec<Bytes>> {
    let state = |own: Result<Accumulators>| {
        Ok(own?
            .iter_mut()
            .map(|one| one.state())
            .collect::<Result<Vec<_>>>()?
            .into_iter()
            .flatten()
            .collect())
    };
    let (columns, rows) = columns_of(&codec.types, groups.map(state))?;
    codec.encode(&columns, rows)
}

/// The columns of these rows, and how many rows there are.
fn columns_of(
    types: &[DataType],
    rows: impl Iterator<Item = Result<Vec<ScalarValue>>>,
) -> Result<(Vec<ArrayRef>, usize)> {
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
    Ok((typed(&columns, types)?, count))
}
