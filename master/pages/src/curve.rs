//! A line over an axis. Its labels are HTML beside the drawing, which stretches to any width.

use maud::{Html, html};

/// Of the grid.
const COLUMNS: u32 = 4;
const ROWS_MAX: f64 = 4.0;
/// Three labels that are longer do not fit on a phone.
const SHORT_LABEL: usize = 12;

pub struct Curve<'a> {
    pub title: &'a str,
    /// From left to right.
    pub points: &'a [(f64, f64)],
    /// Writes a place on the horizontal axis.
    pub place: &'a dyn Fn(f64) -> String,
    /// Writes a value.
    pub label: &'a dyn Fn(f64) -> String,
}

pub fn curve(&Curve { title, points, place, label }: &Curve<'_>) -> Html {
    let [(left, _), .., (right, _)] = points else { return html! {} };
    let (least, most) = points.iter().fold((0.0, 0.0), |(least, most), (_, y)| (y.min(least), y.max(most)));
    let ticks = ticks(least, most, label);
    let [bottom, .., top] = ticks[..] else { return html! {} };
    let places = Vec::from_iter(
        (0..=COLUMNS).map(|at| place(left + (right - left) * f64::from(at) / f64::from(COLUMNS))),
    );

    let percent = |part: f64, whole: f64| part / whole.max(f64::MIN_POSITIVE) * 100.0;
    let height = |y: f64| 100.0 - percent(y - bottom, top - bottom);
    let line: String = points
        .iter()
        .map(|(x, y)| format!("{:.2},{:.2} ", percent(x - left, right - left), height(*y)))
        .collect();
    html! {
        figure.card.chart {
            figcaption { (title) }
            div.curve {
                div.scale { @for tick in ticks.iter().rev() { span { (label(*tick)) } } }
                svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label=(format!("{title}: at most {}", label(most))) {
                    @for y in ticks.iter().map(|tick| format!("{:.2}", height(*tick))) { line x2="100" y1=(y) y2=(y) {} }
                    @for x in (0..=COLUMNS).map(|at| at * 100 / COLUMNS) { line x1=(x) x2=(x) y2="100" {} }
                    polygon points=(format!("0,{zero:.2} {line}100,{zero:.2}", zero = height(0.0))) {}
                    polyline points=(line) {}
                }
                p.axis.long[places[0].len() > SHORT_LABEL] { @for (at, text) in places.iter().enumerate() {
                    span { @if !places[..at].contains(text) { (text) } }
                } }
            }
        }
    }
}

/// Round values from at most `least` to at least `most`, whose labels differ.
fn ticks(least: f64, most: f64, label: &dyn Fn(f64) -> String) -> Vec<f64> {
    let most = if most > least { most } else { least + 1.0 };
    let is_bytes = label(most).ends_with('B');
    let (base, factors): (f64, &[f64]) = if is_bytes { (2.0, &[1.0]) } else { (10.0, &[1.0, 2.0, 5.0]) };

    let smallest = base.powf(((most - least) / ROWS_MAX).log(base).floor());
    let mut steps =
        (0..6).flat_map(|power| factors.iter().map(move |factor| smallest * base.powi(power) * factor));
    let round = steps.find_map(|step| {
        let first = (least / step).floor();
        let rows = Some((most / step).ceil() - first).filter(|rows| *rows <= ROWS_MAX)?;
        let ticks = Vec::from_iter((0..=rows as u32).map(|row| (first + f64::from(row)) * step));
        ticks.windows(2).all(|pair| label(pair[0]) != label(pair[1])).then_some(ticks)
    });
    round.unwrap_or_else(|| vec![least, most])
}
