//! Variances, skewness, kurtosis and correlations, by the updates of Welford and Pébay. The operations stand in Spark's order, so the last
//! digit is Spark's where the rows come in the same partitions.

use super::{Aggregation, Built, typed};
use arrow::array::{Array, ArrayRef, AsArray, BooleanArray, Float64Array};
use arrow::datatypes::{DataType as Arrow, Field, FieldRef, Float64Type};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, EmitTo, GroupsAccumulator, Signature, Volatility,
};
use firesteel_spark_tree::{CastMode, Condition, DataType};
use std::sync::{Arc, LazyLock};

/// Of values: the count, the mean, the second to fourth moment. Of pairs: the count, both means, both second moments, the common one.
type State = [f64; 6];
type Finish = fn(State) -> Option<f64>;

/// Names, the number of arguments, and the result.
const TABLE: &[(&str, usize, Finish)] = &[
    ("var_samp variance", 1, |[n, _, m2, ..]| (n > 1.0).then(|| m2 / (n - 1.0))),
    ("var_pop", 1, |[n, _, m2, ..]| (n > 0.0).then(|| m2 / n)),
    ("stddev_samp stddev std", 1, |[n, _, m2, ..]| (n > 1.0).then(|| (m2 / (n - 1.0)).sqrt())),
    ("stddev_pop", 1, |[n, _, m2, ..]| (n > 0.0).then(|| (m2 / n).sqrt())),
    ("skewness", 1, |[n, _, m2, m3, ..]| (m2 != 0.0).then(|| n.sqrt() * m3 / (m2 * m2 * m2).sqrt())),
    ("kurtosis", 1, |[n, _, m2, _, m4, _]| (m2 != 0.0).then(|| n * m4 / (m2 * m2) - 3.0)),
    ("covar_samp", 2, |[n, .., xy]| (n > 1.0).then(|| xy / (n - 1.0))),
    ("covar_pop", 2, |[n, .., xy]| (n > 0.0).then(|| xy / n)),
    ("corr", 2, |[.., xx, yy, xy]| (xx * yy != 0.0).then(|| xy / (xx * yy).sqrt())),
];

/// In the table's order.
pub(crate) static FUNCTIONS: LazyLock<Vec<Arc<AggregateUDF>>> = LazyLock::new(|| {
    let function = |(at, (names, count, _)): (usize, &(&str, usize, Finish))| Moments {
        name: format!("spark_{}", names.split(' ').next().unwrap_or_default()),
        at,
        signature: Signature::exact(vec![Arrow::Float64; *count], Volatility::Immutable),
    };
    TABLE.iter().enumerate().map(|entry| Arc::new(function(entry).into())).collect()
});

/// `None` for other functions, and in a window: a frame that moves has to take rows back.
pub(super) fn build(call: &Aggregation<'_>) -> Option<Built> {
    let at = TABLE.iter().position(|(names, ..)| names.split(' ').any(|name| name == call.name))?;
    (call.over.is_none() && !call.distinct).then(|| {
        call.count(TABLE[at].1, TABLE[at].1)?;
        let values = call.arguments.iter().map(|value| {
            Ok(crate::cast(value.clone(), &DataType::Double, CastMode::Session, call.session)?.expr)
        });
        let values = values.collect::<std::result::Result<_, Condition>>()?;
        Ok(typed(call.call(Arc::clone(&FUNCTIONS[at]), values), DataType::Double, true))
    })
}

fn with_value([n, mean, m2, m3, m4, _]: State, x: f64) -> State {
    let d = x - mean;
    let e = d / (n + 1.0);
    let m2 = m2 + d * (d - e);
    let m3 = m3 - 3.0 * e * m2 + d * (d * d - e * e);
    let m4 = m4 - 4.0 * e * m3 - 6.0 * (e * e) * m2 + d * (d * (d * d) - e * (e * e));
    [n + 1.0, mean + e, m2, m3, m4, 0.0]
}

fn merged_values([a, mean, a2, a3, a4, _]: State, [b, other, b2, b3, b4, _]: State) -> State {
    let d = other - mean;
    let e = d / (a + b);
    let m3 = a3 + b3 + e * e * d * a * b * (a - b) + 3.0 * e * (a * b2 - b * a2);
    let m4 = a4
        + b4
        + e * e * e * d * a * b * (a * a - a * b + b * b)
        + 6.0 * e * e * (a * a * b2 + b * b * a2)
        + 4.0 * e * (a * b3 - b * a3);
    [a + b, mean + e * b, a2 + b2 + d * e * a * b, m3, m4, 0.0]
}

fn with_pair([n, mx, my, xx, yy, xy]: State, x: f64, y: f64) -> State {
    let (n, dx, dy) = (n + 1.0, x - mx, y - my);
    let (mx, my) = (mx + dx / n, my + dy / n);
    [n, mx, my, xx + dx * (x - mx), yy + dy * (y - my), xy + dx * (y - my)]
}

fn merged_pairs([a, ax, ay, axx, ayy, axy]: State, [b, bx, by, bxx, byy, bxy]: State) -> State {
    let (dx, dy) = (bx - ax, by - ay);
    let (ex, ey) = (dx / (a + b), dy / (a + b));
    [
        a + b,
        ax + ex * b,
        ay + ey * b,
        axx + bxx + dx * ex * a * b,
        ayy + byy + dy * ey * a * b,
        axy + bxy + dx * ey * a * b,
    ]
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Moments {
    name: String,
    at: usize,
    signature: Signature,
}

impl AggregateUDFImpl for Moments {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[Arrow]) -> Result<Arrow> {
        Ok(Arrow::Float64)
    }

    fn state_fields(&self, call: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        Ok((0..6)
            .map(|at| Arc::new(Field::new(format!("{}[{at}]", call.name), Arrow::Float64, true)))
            .collect())
    }

    fn accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(Total(Groups { at: self.at, states: vec![State::default()] })))
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        Ok(Box::new(Groups { at: self.at, states: Vec::new() }))
    }
}

#[derive(Debug)]
struct Groups {
    at: usize,
    states: Vec<State>,
}

fn doubles(columns: &[ArrayRef]) -> Vec<&Float64Array> {
    columns.iter().map(|column| column.as_primitive::<Float64Type>()).collect()
}

impl GroupsAccumulator for Groups {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        total: usize,
    ) -> Result<()> {
        self.states.resize(total, State::default());
        let values = doubles(values);
        for (row, group) in groups.iter().enumerate() {
            if values.iter().all(|column| column.is_valid(row))
                && filter.is_none_or(|filter| filter.is_valid(row) && filter.value(row))
            {
                let (state, x) = (self.states[*group], values[0].value(row));
                self.states[*group] =
                    values.get(1).map_or_else(|| with_value(state, x), |y| with_pair(state, x, y.value(row)));
            }
        }
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], total: usize) -> Result<()> {
        self.states.resize(total, State::default());
        let (states, merged) =
            (doubles(states), if TABLE[self.at].1 == 1 { merged_values } else { merged_pairs });
        for (row, group) in groups.iter().enumerate().filter(|(row, _)| states[0].value(*row) > 0.0) {
            self.states[*group] =
                merged(self.states[*group], std::array::from_fn(|at| states[at].value(row)));
        }
        Ok(())
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        Ok(Arc::new(
            emit_to.take_needed(&mut self.states).into_iter().map(TABLE[self.at].2).collect::<Float64Array>(),
        ))
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        let states = emit_to.take_needed(&mut self.states);
        Ok((0..6)
            .map(|at| Arc::new(Float64Array::from_iter_values(states.iter().map(|state| state[at]))) as _)
            .collect())
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let (mut each, rows) = (Self { at: self.at, states: Vec::new() }, values[0].len());
        each.update_batch(values, &Vec::from_iter(0..rows), filter, rows)?;
        each.state(EmitTo::All)
    }

    fn size(&self) -> usize {
        self.states.capacity() * size_of::<State>()
    }
}

/// All rows as one group.
#[derive(Debug)]
struct Total(Groups);

impl Accumulator for Total {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.0.update_batch(values, &vec![0; values[0].len()], None, 1)
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.0.merge_batch(states, &vec![0; states[0].len()], 1)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(self.0.states[0].map(ScalarValue::from).to_vec())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(TABLE[self.0.at].2(self.0.states[0]).into())
    }

    fn size(&self) -> usize {
        self.0.size()
    }
}
