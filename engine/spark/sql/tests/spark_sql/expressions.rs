//! Expressions as Spark's parser shows them, without its quotes and numbers.

use firesteel_spark_tree::{
    Expression, Frame, FrameBound, FrameUnit, IntervalUnit, Literal, Relation, SortOrder, SubqueryKind,
};

pub fn list(items: &[Expression]) -> String {
    items.iter().map(expression).collect::<Vec<_>>().join(", ")
}

/// What `SELECT` lists: Spark marks those that have no name yet.
pub fn selected(items: &[Expression]) -> String {
    let item = |item: &Expression| match item {
        Expression::Column { .. } | Expression::Alias { .. } | Expression::Star { .. } => expression(item),
        other => format!("unresolvedalias({})", expression(other)),
    };
    items.iter().map(item).collect::<Vec<_>>().join(", ")
}

pub fn order(order: &SortOrder) -> String {
    let first = order.nulls_first.unwrap_or(!order.descending);
    let direction = if order.descending { "DESC" } else { "ASC" };
    format!("{} {direction} NULLS {}", expression(&order.child), if first { "FIRST" } else { "LAST" })
}

pub fn orders(all: &[SortOrder]) -> String {
    all.iter().map(order).collect::<Vec<_>>().join(", ")
}

pub fn expression(shown: &Expression) -> String {
    match shown {
        Expression::Literal(value) => literal(value),
        Expression::Column { parts, .. } => parts.join("."),
        Expression::Star { target, .. } => {
            target.iter().map(|part| format!("{part}.")).collect::<String>() + "*"
        }
        Expression::Function { name, arguments, distinct, filter, within_group, .. } => {
            let mut parts: Vec<String> = arguments.iter().map(expression).collect();
            if parts.len() == 2
                && [
                    "+", "-", "*", "/", "%", "div", "<", "<=", ">", ">=", "<=>", "|", "&", "^", "<<", ">>",
                    ">>>", "==",
                ]
                .contains(&name.as_str())
            {
                return format!("({} {} {})", parts[0], if name == "==" { "=" } else { name }, parts[1]);
            }
            match (name.as_str(), &parts[..]) {
                ("and" | "or", [a, b]) => return format!("({a} {} {b})", name.to_uppercase()),
                ("not", [a]) => return format!("NOT {a}"),
                ("negative" | "negate", [a]) => return format!("-{a}"),
                ("~", [a]) => return format!("~{a}"),
                ("in", [a, rest @ ..]) => return format!("{a} IN ({})", rest.join(",")),
                ("like", [a, b]) => return format!("{a} LIKE {b}"),
                ("like", [a, b, c]) => return format!("{a} LIKE {b} ESCAPE '{c}'"),
                ("ilike", [a, b]) => return format!("ilike({a}, {b}, \\)"),
                ("rlike", [a, b]) => return format!("RLIKE({a}, {b})"),
                ("when", all) => {
                    let mut text = "CASE".to_owned();
                    for pair in all.chunks(2) {
                        text += &match pair {
                            [condition, value] => format!(" WHEN {condition} THEN {value}"),
                            other => format!(" ELSE {}", other.concat()),
                        };
                    }
                    return text + " END";
                }
                _ => {}
            }
            parts.extend(within_group.iter().map(order));
            parts.extend(filter.as_deref().map(expression));
            format!("{name}({}{})", if *distinct { "distinct " } else { "" }, parts.join(", "))
        }
        Expression::NamedArgument { name, value } => format!("{name} => {}", expression(value)),
        Expression::Cast { child, to, mode, .. } => match mode {
            firesteel_spark_tree::CastMode::Ansi => expression(child),
            firesteel_spark_tree::CastMode::Try => {
                format!("try_cast({} as {})", expression(child), to.simple_string())
            }
            _ => format!("cast({} as {})", expression(child), to.simple_string()),
        },
        Expression::Alias { child, names, .. } => match &names[..] {
            [name] => format!("{} AS {name}", expression(child)),
            names => format!("{} AS ({})", expression(child), names.join(", ")),
        },
        Expression::Window { function, partition_by, order_by, frame } => {
            let mut parts: Vec<String> = partition_by.iter().map(expression).collect();
            parts.extend(order_by.iter().map(order));
            parts.push(frame.as_ref().map_or("unspecifiedframe$()".to_owned(), window_frame));
            format!("{} windowspecdefinition({})", expression(function), parts.join(", "))
        }
        Expression::Lambda { parameters, body } => {
            let parameters: Vec<String> = parameters.iter().map(|name| format!("lambda {name}")).collect();
            format!("lambdafunction({}, {}, false)", expression(body), parameters.join(", "))
        }
        Expression::LambdaVariable(name) => format!("lambda {name}"),
        Expression::Extract { child, extraction } => {
            format!("{}[{}]", expression(child), expression(extraction))
        }
        Expression::Subquery { kind, .. } => match kind {
            SubqueryKind::Scalar => "scalar-subquery []".into(),
            SubqueryKind::Exists => "exists []".into(),
            SubqueryKind::Table(_) => "table-argument []".into(),
            SubqueryKind::In(values) if values.len() == 1 => format!("{} IN (list [])", list(values)),
            SubqueryKind::In(values) => {
                let values: Vec<String> =
                    values.iter().map(|value| format!("{0}, {0}", expression(value))).collect();
                format!("named_struct({}) IN (list [])", values.join(", "))
            }
        },
        other => format!("{other:?}"),
    }
}

/// The queries inside, in the order in which they are written.
pub fn subqueries<'a>(within: &'a Expression, found: &mut Vec<&'a Relation>) {
    match within {
        Expression::Subquery { relation, .. } => found.push(relation),
        Expression::Function { arguments, filter, .. } => {
            arguments.iter().chain(filter.as_deref()).for_each(|part| subqueries(part, found));
        }
        Expression::Cast { child, .. }
        | Expression::Alias { child, .. }
        | Expression::Extract { child, .. } => subqueries(child, found),
        _ => {}
    }
}

fn window_frame(frame: &Frame) -> String {
    let bound = |bound: &FrameBound, side: &str| match bound {
        FrameBound::Unbounded => format!("unbounded{side}$()"),
        FrameBound::CurrentRow => "currentrow$()".to_owned(),
        FrameBound::Offset(offset) => expression(offset),
    };
    let unit = if frame.unit == FrameUnit::Rows { "RowFrame" } else { "RangeFrame" };
    format!(
        "specifiedwindowframe({unit}, {}, {})",
        bound(&frame.lower, "preceding"),
        bound(&frame.upper, "following")
    )
}

fn literal(value: &Literal) -> String {
    match value {
        Literal::Null(_) => "null".into(),
        Literal::Boolean(value) => value.to_string(),
        Literal::Byte(value) => value.to_string(),
        Literal::Short(value) => value.to_string(),
        Literal::Integer(value) => value.to_string(),
        Literal::Long(value) => value.to_string(),
        Literal::Float(value) => format!("{value:?}"),
        Literal::Double(value) => format!("{value:?}"),
        Literal::Decimal { unscaled, scale, .. } => {
            let scale = usize::try_from(*scale).unwrap_or_default();
            let digits = format!("{:0>width$}", unscaled.abs(), width = scale + 1);
            let (whole, fraction) = digits.split_at(digits.len() - scale);
            let sign = if *unscaled < 0 { "-" } else { "" };
            if scale == 0 { format!("{sign}{whole}") } else { format!("{sign}{whole}.{fraction}") }
        }
        Literal::String(text) => text.clone(),
        Literal::Binary(bytes) => {
            "0x".to_owned() + &bytes.iter().map(|byte| format!("{byte:02X}")).collect::<String>()
        }
        Literal::Date(days) => date(*days),
        Literal::Timestamp(micros) | Literal::TimestampNtz(micros) => {
            let days = micros.div_euclid(86_400_000_000);
            format!("{} {}", date(days as i32), clock(micros.rem_euclid(86_400_000_000)))
        }
        Literal::Time { nanos, .. } => clock(nanos / 1000),
        Literal::YearMonthInterval { months, from, to } => {
            let sign = if *months < 0 { "-" } else { "" };
            let months = months.abs();
            let text = match (from, to) {
                (IntervalUnit::Year, IntervalUnit::Year) => (months / 12).to_string(),
                (IntervalUnit::Month, _) => months.to_string(),
                _ => format!("{}-{}", months / 12, months % 12),
            };
            interval(&(sign.to_owned() + &text), *from, *to)
        }
        Literal::DayTimeInterval { micros, from, to } => {
            let sign = if *micros < 0 { "-" } else { "" };
            let rest = micros.abs();
            let sizes = [
                (IntervalUnit::Day, 86_400_000_000),
                (IntervalUnit::Hour, 3_600_000_000),
                (IntervalUnit::Minute, 60_000_000),
                (IntervalUnit::Second, 1_000_000),
            ];
            let mut text = String::new();
            let mut left = rest;
            for (unit, size) in sizes.into_iter().filter(|(unit, _)| unit >= from && unit <= to) {
                let separator = match (unit == *from, unit) {
                    (true, _) => "",
                    (_, IntervalUnit::Hour) => " ",
                    _ => ":",
                };
                let whole = left / size;
                left %= size;
                text += separator;
                // Days and what stands alone have no leading zeros.
                let alone = from == to && unit != IntervalUnit::Second || unit == IntervalUnit::Day;
                text += &if alone { whole.to_string() } else { format!("{whole:02}") };
            }
            if left > 0 {
                text += format!(".{left:06}").trim_end_matches('0');
            }
            interval(&(sign.to_owned() + &text), *from, *to)
        }
        other => format!("{other:?}"),
    }
}

fn interval(text: &str, from: IntervalUnit, to: IntervalUnit) -> String {
    let units = if from == to { from.name().to_owned() } else { format!("{} TO {}", from.name(), to.name()) };
    format!("INTERVAL {text} {}", units.to_uppercase())
}

fn clock(micros: i64) -> String {
    let seconds = micros / 1_000_000;
    let text = format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    match micros % 1_000_000 {
        0 => text,
        rest => text + format!(".{rest:06}").trim_end_matches('0'),
    }
}

/// The date so many days after 1970, found by walking through the years.
fn date(days: i32) -> String {
    let leap = |year: i32| year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let (mut year, mut rest) = (1970, days);
    while rest < 0 {
        year -= 1;
        rest += 365 + i32::from(leap(year));
    }
    while rest >= 365 + i32::from(leap(year)) {
        rest -= 365 + i32::from(leap(year));
        year += 1;
    }
    let february = 28 + i32::from(leap(year));
    let mut month = 1;
    for length in [31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31] {
        if rest < length {
            break;
        }
        rest -= length;
        month += 1;
    }
    format!("{year:04}-{month:02}-{:02}", rest + 1)
}
