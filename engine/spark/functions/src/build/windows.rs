//! Windows of time: `window`, `session_window`.

use super::{Built, constant, extract, known_text, option, own, to, wrong};
use crate::signature::Bound;
use crate::time::{DAY, interval};
use crate::types::DAY_TIME;
use crate::{Over, Session, Typed, table};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::expr::Unnest;
use datafusion::logical_expr::{Expr, WindowFrame, WindowFrameBound, WindowFrameUnits, lit};
use firesteel_spark_tree::{Condition, DataType, Field};

/// Microseconds of a constant length of time.
fn length(value: &Typed) -> Result<i64, Condition> {
    let text = known_text("window", "duration", value)?;
    let found = interval::parse_calendar(&text).filter(|interval| interval.months == 0);
    let micros = found.map(|interval| i64::from(interval.days) * DAY + interval.nanoseconds / 1_000);
    micros.ok_or_else(|| {
        Condition::new("CANNOT_PARSE_INTERVAL", "22006", format!("{text} is no length of a window"))
            .with("intervalString", text)
    })
}

fn duration(micros: i64) -> Typed {
    Typed { expr: lit(ScalarValue::DurationMicrosecond(Some(micros))), data_type: DAY_TIME, nullable: false }
}

/// The time as an instant, and the type of a window of such.
fn instant(time: &Typed, session: &Session) -> Result<(Typed, DataType), Condition> {
    let time = if time.data_type == DataType::TimestampNtz {
        time.clone()
    } else {
        to(time.clone(), &DataType::Timestamp, session)?
    };
    let window =
        DataType::Struct(["start", "end"].map(|name| Field::new(name, time.data_type.clone(), true)).into());
    Ok((time, window))
}

/// A row is repeated for each window that it is in, and dropped without a time.
pub(crate) fn time_window(arguments: Vec<Typed>, session: &Session) -> Built {
    let (time, size, slide, start) = match arguments.as_slice() {
        [time, size] => (time, size, size, None),
        [time, size, slide] => (time, size, slide, None),
        [time, size, slide, start] => (time, size, slide, Some(start)),
        _ => return Err(wrong("window", "[2, 4]", &arguments)),
    };
    let (size, slide, start) = (length(size)?, length(slide)?, start.map_or(Ok(0), length)?);
    if !(1..=size).contains(&slide) {
        let message = "a window is longer than nothing, and slides by no more than its length";
        return Err(Condition::new("DATATYPE_MISMATCH.PARAMETER_CONSTRAINT_VIOLATION", "42K09", message));
    }
    if start.unsigned_abs() >= slide.unsigned_abs() {
        let message = "the start of a window is shifted by less than its slide";
        return Err(Condition::new("DATATYPE_MISMATCH.PARAMETER_CONSTRAINT_VIOLATION", "42K09", message));
    }
    // A window of an earlier aggregation stands for its last instant.
    let is_window = matches!(time.data_type, DataType::Struct(_));
    let time =
        if is_window { table::scalar("window_time", vec![time.clone()], session)? } else { time.clone() };
    let (time, data_type) = instant(&time, session)?;
    let list = DataType::Array { element: Box::new(data_type.clone()), contains_null: false };
    let windows =
        own("time_windows", vec![time, constant(size)?, constant(slide)?, constant(start)?], list, session)?;
    Ok(Typed { expr: Expr::Unnest(Unnest::new(windows.expr)), data_type, nullable: false })
}

/// The last instant of a window.
pub(crate) fn window_time(bound: Bound, session: &Session) -> Built {
    table::scalar("-", vec![extract(super::first(bound)?, option("end"), session)?, duration(1)], session)
}

/// One row's own window. As a key of groups it grows: see [`with_sessions`].
pub(crate) fn session_window(arguments: Vec<Typed>, session: &Session) -> Built {
    let [time, gap] = crate::operators::two("session_window", arguments)?;
    let (time, data_type) = instant(&time, session)?;
    let gap =
        if gap.data_type == DataType::String { to(gap, &DataType::CalendarInterval, session)? } else { gap };
    let end = table::scalar("+", vec![time.clone(), gap], session)?;
    let is_open = table::scalar("<", vec![time.clone(), end.clone()], session)?;
    let window = table::scalar(
        "array",
        vec![own("session_of", vec![time, end], data_type.clone(), session)?],
        session,
    )?;
    // Rows without a time or a gap are in no session.
    let windows = table::scalar("when", vec![is_open, window], session)?;
    Ok(Typed { expr: Expr::Unnest(Unnest::new(windows.expr)), data_type, nullable: false })
}

/// The type of a session's window, if the key is one.
fn session_type(key: &Expr) -> Option<DataType> {
    let Expr::Unnest(list) = key else { return None };
    let Expr::ScalarFunction(case) = &*list.expr else { return None };
    let Expr::ScalarFunction(array) = case.args.last()? else { return None };
    let Expr::ScalarFunction(window) = array.args.last()? else { return None };
    crate::spark_type(&window.args.first()?.as_literal()?.data_type())
        .ok()
        .filter(|_| window.name() == "spark_session_of")
}

pub fn is_session_window(key: &Expr) -> bool {
    session_type(key).is_some()
}

/// The keys of groups, in which the windows of a session are merged where they meet among rows with equal other keys.
pub fn with_sessions(mut keys: Vec<Expr>, session: &Session) -> Result<Vec<Expr>, Condition> {
    let Some((at, data_type)) = keys.iter().enumerate().find_map(|(at, key)| Some((at, session_type(key)?)))
    else {
        return Ok(keys);
    };
    let window = Typed { expr: keys.remove(at), data_type: data_type.clone(), nullable: false };
    let (start, end) = (super::field(window.clone(), 0, session)?, super::field(window, 1, session)?);
    let latest =
        |value: Typed, over: Over| crate::window("max", vec![value], false, None, None, over, session);
    let so_far = Over {
        partition_by: keys.clone(),
        order_by: vec![start.expr.clone().sort(true, true)],
        ..Over::default()
    };
    let before = [None, Some(1)].map(|rows| WindowFrameBound::Preceding(ScalarValue::UInt64(rows)));
    let before = Some(WindowFrame::new_bounds(WindowFrameUnits::Rows, before[0].clone(), before[1].clone()));
    let open_until = latest(end.clone(), Over { frame: before, ..so_far.clone() })?;
    let begins = Typed {
        expr: start.expr.clone().lt_eq(open_until.expr).is_not_true(),
        data_type: DataType::Boolean,
        nullable: false,
    };
    let first = latest(table::scalar("when", vec![begins, start], session)?, so_far)?;
    let last = latest(
        end,
        Over { partition_by: [keys.clone(), vec![first.expr.clone()]].concat(), ..Over::default() },
    )?;
    keys.insert(at, own("struct", vec![first, last], data_type, session)?.expr);
    Ok(keys)
}
