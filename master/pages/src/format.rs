//! Numbers and times as people and as machines read them.

use firesteel_common::words::utc;
pub use firesteel_common::words::{bytes, count, duration, plural, utc_time};
use maud::{Html, html};

/// `Sat Nov 21 01:07:21 UTC 2026`, as Java's `Date` prints it and Spark's JSON carries it.
pub fn java_date(ms: u64) -> String {
    utc(ms).format("%a %b %d %H:%M:%S UTC %Y").to_string()
}

/// `2026-11-21T01:07:21.717GMT`, as Spark's monitoring API writes times.
pub fn gmt_time(ms: u64) -> String {
    utc(ms).format("%Y-%m-%dT%H:%M:%S%.3fGMT").to_string()
}

/// `just now`, `12 s ago`, `3 min ago`, `2 h ago`, `4 d ago`.
pub fn ago(ms: u64) -> String {
    let seconds = ms / 1000;
    match seconds {
        0..2 => "just now".to_owned(),
        2..60 => format!("{seconds} s ago"),
        60..3600 => format!("{} min ago", seconds / 60),
        3600..86_400 => format!("{} h ago", seconds / 3600),
        _ => format!("{} d ago", seconds / 86_400),
    }
}

/// A moment as its distance from now, the absolute time on hovering.
pub fn moment(at_ms: u64, now_ms: u64) -> Html {
    let absolute = utc_time(at_ms);
    let machine = absolute.replacen(' ', "T", 1).replace(" UTC", "Z");
    html! { time datetime=(machine) title=(absolute) { (ago(now_ms.saturating_sub(at_ms))) } }
}

/// How long something has taken so far; the reader's side counts on.
pub fn running_for(started_ms: u64, now_ms: u64) -> Html {
    html! { time data-since=(started_ms) { (duration(now_ms.saturating_sub(started_ms))) } }
}

/// Money. A single application may cost less than a cent.
pub fn cost(amount: f64, currency: &str) -> String {
    let digits = if amount > 0.0 && amount < 0.1 { 4 } else { 2 };
    format!("{amount:.digits$} {currency}")
}

/// A number with one digit behind the point if it is below ten.
pub fn decimal(number: f64) -> String {
    if number == 0.0 {
        "0".to_owned()
    } else if number < 10.0 {
        format!("{number:.1}")
    } else {
        count(number.round().max(0.0) as u64)
    }
}
