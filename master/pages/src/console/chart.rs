//! A chart of a result of two columns whose second is a number: bars for few rows, a line over dates or numbers.

use super::rows::{Row, is_number, type_name};
use crate::curve::{Curve, curve};
use arrow::compute::kernels::cast_utils::string_to_timestamp_nanos;
use firesteel_proto::v1::ColumnDescription;
use maud::{Html, html};

const BARS_MAX: usize = 30;

pub fn chart(columns: &[ColumnDescription], rows: &[Row]) -> Html {
    let [by, amount] = columns else { return html! {} };
    let number = |text: &str| text.parse().ok().filter(|value: &f64| value.is_finite());
    let points: Vec<Point<'_>> = (rows.iter())
        .filter_map(|row| {
            row[1]
                .as_deref()
                .and_then(|text| Some((row[0].as_deref().unwrap_or("NULL"), text, number(text)?)))
        })
        .collect();
    if !is_number(amount) || points.len() < 2 {
        return html! {};
    }
    let title = format!("{} by {}", amount.name, by.name);
    let place = |label: &str| match type_name(&by.data_type) {
        "date" | "timestamp" => string_to_timestamp_nanos(label).ok().map(|nanos| nanos as f64),
        _ => number(label).filter(|_| is_number(by) && points.len() > BARS_MAX),
    };
    let mut line: Vec<_> =
        points.iter().filter_map(|(label, _, value)| Some((place(label)?, *value))).collect();
    line.sort_by(|a, b| a.0.total_cmp(&b.0));
    match line.as_slice() {
        // Several values at one place make no line.
        [_, .., _] if line.windows(2).all(|pair| pair[0].0 < pair[1].0) => curve(&Curve {
            title: &title,
            points: &line,
            place: &|at| place_text(type_name(&by.data_type), at),
            label: &number_text,
        }),
        _ if points.len() <= BARS_MAX => bars(&title, &points),
        _ => html! {},
    }
}

/// Dates and times are nanoseconds since 1970.
fn place_text(data_type: &str, at: f64) -> String {
    match (data_type, arrow::temporal_conversions::timestamp_s_to_datetime((at / 1e9).round() as i64)) {
        ("date", Some(time)) => time.date().to_string(),
        ("timestamp", Some(time)) => format!("{time} UTC"),
        _ => number_text(at),
    }
}

/// Without the last digits, in which a multiple of 0.1 is off.
fn number_text(value: f64) -> String {
    let rounded: f64 = format!("{value:.12e}").parse().unwrap_or(value);
    Some(rounded.to_string()).filter(|text| text.len() <= 16).unwrap_or_else(|| format!("{rounded:e}"))
}

/// A label, and a value as text and as a number.
type Point<'a> = (&'a str, &'a str, f64);

fn bars(title: &str, points: &[Point<'_>]) -> Html {
    let (least, most) =
        points.iter().fold((0.0, 0.0), |(least, most), (.., value)| (value.min(least), value.max(most)));
    let percent = |length: f64| format!("{:.2}", length / (most - least).max(f64::MIN_POSITIVE) * 100.0);
    html! {
        figure.card.chart {
            figcaption { (title) }
            div.bars role="img" aria-label=(format!("{title}; the table has the same")) { @for (label, text, value) in points {
                span { (crate::job::short(label, 60)) }
                svg viewBox="0 0 100 10" preserveAspectRatio="none" {
                    rect.run x=(percent(value.min(0.0) - least)) width=(percent(value.abs())) height="10" {}
                }
                span.used { (text) }
            } }
        }
    }
}
