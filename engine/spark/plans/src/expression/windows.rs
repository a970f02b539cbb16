//! `OVER (…)`.

use super::{Names, Value};
use crate::faults::{Fault, Result};
use crate::resolve::Resolver;
use crate::scope::Scope;
use arrow::datatypes::IntervalMonthDayNano;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, WindowFrame, WindowFrameBound, WindowFrameUnits};
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_functions::{self as functions, Kind, Order, Over};
use firesteel_spark_tree::{DataType, Expression, Frame, FrameBound, FrameUnit, IntervalUnit, SortOrder};

const DAY_MICROS: i64 = 86_400_000_000;

impl Resolver<'_> {
    pub(super) fn window(
        &mut self,
        function: &Expression,
        partition_by: &[Expression],
        order_by: &[SortOrder],
        frame: Option<&Frame>,
        names: Names<'_>,
    ) -> Result<Value> {
        let (name, arguments) = match function {
            Expression::Function { name, arguments, .. } => (name.to_lowercase(), arguments.as_slice()),
            _ => (String::new(), &[][..]),
        };
        if order_by.is_empty() && functions::kind(&name) == Some(Kind::Window) {
            let message =
                format!("`{name}` needs a window with an order: OVER (ORDER BY …), Window.orderBy(…)");
            return Err(Fault::new("WINDOW_FUNCTION_FRAME_NOT_ORDERED", "42601", message));
        }
        let partitions = self.values(partition_by, names)?;
        let orders = order_by.iter().map(|order| self.order(order, names));
        let (mut orders, keys): (Vec<_>, Vec<_>) = orders.collect::<Result<Vec<_>>>()?.into_iter().unzip();
        let mut words = Vec::new();
        if !partitions.is_empty() {
            let texts: Vec<&str> = partitions.iter().map(|value| value.text.as_str()).collect();
            words.push(format!("PARTITION BY {}", texts.join(", ")));
        }
        if !keys.is_empty() {
            words.push(format!("ORDER BY {}", keys.join(", ")));
        }
        let written = frame;
        let (frame, shown) = match frame {
            Some(frame) => self.frame(frame, &orders).map(|(frame, shown)| (Some(frame), shown))?,
            None => (None, self.default_frame(&name, arguments, !orders.is_empty())?),
        };
        words.push(shown);
        let zoned_bounds = match (written, &frame, &orders[..]) {
            (Some(written), Some(frame), [order]) if self.depends_on_zone(frame, order) => {
                Some([self.bound_time(&written.lower, order)?, self.bound_time(&written.upper, order)?])
            }
            _ => None,
        };
        let frame = self.searchable(frame, orders.first_mut())?;
        let over = Over {
            partition_by: partitions.iter().map(|value| functions::equality_key(&value.typed)).collect(),
            order_by: orders.iter().map(Order::sort).collect(),
            frame,
            within_group: Vec::new(),
            zoned_bounds,
        };
        let value = self.function(function, Some(over), names)?;
        Ok(Value::new(value.typed, format!("{} OVER ({})", value.text, words.join(" "))))
    }

    /// DataFusion counts days and months in UTC, and Spark on the session's clocks.
    fn depends_on_zone(&self, frame: &WindowFrame, order: &Order) -> bool {
        let zone = Zone::find(&self.session.time_zone).unwrap_or(Zone::UTC);
        let depends = |bound: &WindowFrameBound| match bound {
            WindowFrameBound::Preceding(ScalarValue::IntervalMonthDayNano(Some(distance)))
            | WindowFrameBound::Following(ScalarValue::IntervalMonthDayNano(Some(distance))) => match zone {
                Zone::Fixed(offset) => offset != 0 && distance.months != 0,
                Zone::Named(_) => distance.months != 0 || distance.days != 0,
            },
            _ => false,
        };
        order.value.data_type == DataType::Timestamp
            && (depends(&frame.start_bound) || depends(&frame.end_bound))
    }

    /// The time at which a row's frame begins or ends.
    fn bound_time(&mut self, bound: &FrameBound, order: &Order) -> Result<Expr> {
        let FrameBound::Offset(offset) = bound else { return Ok(order.value.expr.clone()) };
        let offset = self.value(offset, Names::of(&Scope::default()))?.typed;
        Ok(self.call(if order.descending { "-" } else { "+" }, [order.value.clone(), offset])?.expr)
    }

    /// DataFusion searches a RANGE only among numbers, texts, truth values and dates. An interval is ordered by its count of months or
    /// microseconds; other types have no distances, so their RANGE is one of peer groups.
    fn searchable(
        &self,
        frame: Option<WindowFrame>,
        first: Option<&mut Order>,
    ) -> Result<Option<WindowFrame>> {
        let Some(Order { value, .. }) = first else { return Ok(frame) };
        let range = frame.clone().unwrap_or_else(|| WindowFrame::new(Some(false)));
        match &value.data_type {
            _ if range.units != WindowFrameUnits::Range => {}
            t if is_interval(t) => {
                *value = functions::helper("interval_count", vec![value.clone()], self.session)?
            }
            DataType::Binary
            | DataType::Time { .. }
            | DataType::Array { .. }
            | DataType::Struct(_)
            | DataType::UserDefined(_) => {
                return Ok(Some(WindowFrame::new_bounds(
                    WindowFrameUnits::Groups,
                    range.start_bound,
                    range.end_bound,
                )));
            }
            _ => {}
        }
        Ok(frame)
    }

    fn default_frame(&mut self, name: &str, arguments: &[Expression], is_ordered: bool) -> Result<String> {
        Ok(match name {
            "lag" | "lead" => {
                let offset =
                    arguments.get(1).map(|offset| self.whole(offset)).transpose()?.flatten().unwrap_or(1);
                let offset = if name == "lag" { offset.saturating_neg() } else { offset };
                format!("ROWS BETWEEN {offset} FOLLOWING AND {offset} FOLLOWING")
            }
            "row_number" | "rank" | "dense_rank" | "percent_rank" | "ntile" => {
                "ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW".to_owned()
            }
            _ if is_ordered => "RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW".to_owned(),
            _ => "ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING".to_owned(),
        })
    }

    fn frame(&mut self, frame: &Frame, orders: &[Order]) -> Result<(WindowFrame, String)> {
        let is_whole = frame.lower == FrameBound::Unbounded && frame.upper == FrameBound::Unbounded;
        let by_rows = frame.unit == FrameUnit::Rows || is_whole;
        if !by_rows && orders.is_empty() {
            return Err(wrong_frame("RANGE_FRAME_WITHOUT_ORDER", "a RANGE needs a window with an order"));
        }
        if let (FrameBound::Offset(lower), FrameBound::Offset(upper), [order]) =
            (&frame.lower, &frame.upper, orders)
            && matches!(order.value.data_type, DataType::Date | DataType::Timestamp | DataType::TimestampNtz)
            && !by_rows
        {
            let mut type_of =
                |bound| self.value(bound, Names::of(&Scope::default())).map(|own| own.typed.data_type);
            let (lower, upper) = (type_of(lower)?, type_of(upper)?);
            if lower != upper && (is_interval(&lower) || is_interval(&upper)) {
                let message = "the two bounds of a RANGE need the same unit, such as hours";
                return Err(wrong_frame("SPECIFIED_WINDOW_FRAME_DIFF_TYPES", message));
            }
        }

        let unbounded = ScalarValue::UInt64(None);
        let mut bound = |bound: &FrameBound, open: WindowFrameBound, side: &str| match bound {
            FrameBound::Unbounded => Ok((open, format!("UNBOUNDED {side}"))),
            FrameBound::CurrentRow => Ok((WindowFrameBound::CurrentRow, "CURRENT ROW".to_owned())),
            FrameBound::Offset(offset) => self.offset(offset, (!by_rows).then_some(orders)),
        };
        let (lower, from) = bound(&frame.lower, WindowFrameBound::Preceding(unbounded.clone()), "PRECEDING")?;
        let (upper, to) = bound(&frame.upper, WindowFrameBound::Following(unbounded), "FOLLOWING")?;
        if ends_before_it_begins(&lower, &upper) {
            return Err(wrong_frame(
                "SPECIFIED_WINDOW_FRAME_WRONG_COMPARISON",
                "the frame ends before it begins",
            ));
        }
        let units = if by_rows { WindowFrameUnits::Rows } else { WindowFrameUnits::Range };
        let unit = if frame.unit == FrameUnit::Rows { "ROWS" } else { "RANGE" };
        Ok((WindowFrame::new_bounds(units, lower, upper), format!("{unit} BETWEEN {from} AND {to}")))
    }

    /// So many rows away, or with a `range` so far in the value that is ordered by.
    fn offset(&mut self, offset: &Expression, range: Option<&[Order]>) -> Result<(WindowFrameBound, String)> {
        let value = self.value(offset, Names::of(&Scope::default()))?;
        let no_constant =
            || wrong_frame("SPECIFIED_WINDOW_FRAME_WITHOUT_FOLDABLE", "the bound of a frame is a constant");
        let sign =
            functions::known_value(&self.call("signum", [value.typed.clone()])?).ok_or_else(no_constant)?;
        let distance = self.call("abs", [value.typed])?;
        let known =
            |to: &DataType| functions::known_value(&self.cast(distance.clone(), to)?).ok_or_else(no_constant);
        let distance = match range {
            None => known(&DataType::Long)?.cast_to(&arrow::datatypes::DataType::UInt64)?,
            Some([order]) if functions::is_number(&order.value.data_type) => known(&order.value.data_type)?,
            Some([order]) if is_interval(&order.value.data_type) && is_interval(&distance.data_type) => {
                let common = functions::common_type(
                    &[order.value.data_type.clone(), distance.data_type.clone()],
                    self.session,
                );
                let distance =
                    self.cast(distance.clone(), common.as_ref().unwrap_or(&order.value.data_type))?;
                functions::known_value(&functions::helper("interval_count", vec![distance], self.session)?)
                    .ok_or_else(no_constant)?
            }
            Some([order]) => {
                let has_hours = matches!(distance.data_type, DataType::DayTimeInterval { to, .. } if to != IntervalUnit::Day);
                let found = interval(&order.value.data_type, &known(&distance.data_type)?);
                found.filter(|_| !has_hours || order.value.data_type != DataType::Date).ok_or_else(|| {
                    wrong_frame(
                        "RANGE_FRAME_INVALID_TYPE",
                        "the bound of a RANGE does not fit the type that is ordered by",
                    )
                })?
            }
            Some(_) => {
                return Err(wrong_frame(
                    "RANGE_FRAME_MULTI_ORDER",
                    "a RANGE with a distance needs an order by one value",
                ));
            }
        };
        let bound = match sign {
            ScalarValue::Float64(Some(0.0)) => WindowFrameBound::CurrentRow,
            ScalarValue::Float64(Some(..0.0)) => WindowFrameBound::Preceding(distance),
            _ => WindowFrameBound::Following(distance),
        };
        let shown = match value.text.strip_prefix("(- ").and_then(|text| text.strip_suffix(')')) {
            Some(distance) => format!("{distance} PRECEDING"),
            None => format!("{} FOLLOWING", value.text),
        };
        Ok((bound, shown))
    }
}

fn is_interval(data_type: &DataType) -> bool {
    matches!(data_type, DataType::DayTimeInterval { .. } | DataType::YearMonthInterval { .. })
}

fn interval(ordered: &DataType, distance: &ScalarValue) -> Option<ScalarValue> {
    let (months, days, micros) = match (ordered, distance) {
        (DataType::Date, ScalarValue::Int32(days)) => (0, i64::from((*days)?), 0),
        (DataType::Date, ScalarValue::Int64(days)) => (0, (*days)?, 0),
        (DataType::Date | DataType::Timestamp | DataType::TimestampNtz, distance) => match distance {
            ScalarValue::IntervalYearMonth(months) => ((*months)?, 0, 0),
            ScalarValue::DurationMicrosecond(Some(micros)) => (0, micros / DAY_MICROS, micros % DAY_MICROS),
            _ => return None,
        },
        _ => return None,
    };
    Some(ScalarValue::IntervalMonthDayNano(Some(IntervalMonthDayNano::new(
        months,
        days.try_into().ok()?,
        micros * 1000,
    ))))
}

fn ends_before_it_begins(lower: &WindowFrameBound, upper: &WindowFrameBound) -> bool {
    use WindowFrameBound::{CurrentRow, Following, Preceding};
    match (lower, upper) {
        _ if lower.is_unbounded() || upper.is_unbounded() => false,
        (Preceding(from), Preceding(to)) => from < to,
        (Following(from), Following(to)) => from > to,
        (Following(_), _) | (CurrentRow, Preceding(_)) => true,
        _ => false,
    }
}

fn wrong_frame(kind: &str, message: &str) -> Fault {
    Fault::new(&format!("DATATYPE_MISMATCH.{kind}"), "42K09", message)
}
