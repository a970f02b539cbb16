//! A line over an axis. Its labels are HTML beside the drawing, which stretches to any width.

use maud::{Markup, html};

pub struct Curve<'a> {
    pub title: &'a str,
    /// From left to right.
    pub points: &'a [(f64, f64)],
    /// What stands under the first point and under the last.
    pub ends: (&'a str, &'a str),
    /// Writes the lowest and the highest value.
    pub label: &'a dyn Fn(f64) -> String,
}

pub fn curve(&Curve { title, points, ends, label }: &Curve<'_>) -> Markup {
    let [(left, _), .., (right, _)] = points else { return html! {} };
    let (least, most) = points.iter().fold((0.0, 0.0), |(least, most), (_, y)| (y.min(least), y.max(most)));
    let percent = |part: f64, whole: f64| part / whole.max(f64::MIN_POSITIVE) * 100.0;
    let height = |y: f64| 100.0 - percent(y - least, most - least);
    let line: String = points
        .iter()
        .map(|(x, y)| format!("{:.2},{:.2} ", percent(x - left, right - left), height(*y)))
        .collect();
    html! {
        figure.card.chart {
            figcaption { (title) }
            div.curve {
                div.scale { span { (label(most)) } span { (label(least)) } }
                svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label=(format!("{title}: at most {}", label(most))) {
                    polygon points=(format!("0,{zero:.2} {line}100,{zero:.2}", zero = height(0.0))) {}
                    polyline points=(line) {}
                }
                p.axis { span { (ends.0) } span { (ends.1) } }
            }
        }
    }
}
