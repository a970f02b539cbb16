//! Numbers and times as people and as machines read them.

pub use firesteel_common::words::{bytes, count, duration, plural, utc_time};
use maud::{Markup, html};

const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
/// The first of January 1970 was a Thursday.
const WEEKDAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];

struct Utc {
    year: i64,
    month: i64,
    day: i64,
    weekday: usize,
    hour: u64,
    minute: u64,
    second: u64,
}

/// From milliseconds since 1970.
fn utc(ms: u64) -> Utc {
    let seconds = ms / 1000;
    let (year, month, day) = firesteel_common::utc_date(ms);
    Utc {
        year,
        month,
        day,
        weekday: (ms / 86_400_000 % 7) as usize,
        hour: seconds / 3600 % 24,
        minute: seconds / 60 % 60,
        second: seconds % 60,
    }
}

/// `Sat Nov 21 01:07:21 UTC 2026`, as Java's `Date` prints it and Spark's JSON carries it.
pub fn java_date(ms: u64) -> String {
    let Utc { year, month, day, weekday, hour, minute, second } = utc(ms);
    let month = MONTHS[(month - 1) as usize];
    format!("{} {month} {day:02} {hour:02}:{minute:02}:{second:02} UTC {year}", WEEKDAYS[weekday])
}

/// `2026-11-21T01:07:21.717GMT`, as Spark's monitoring API writes times.
pub fn gmt_time(ms: u64) -> String {
    let Utc { year, month, day, hour, minute, second, .. } = utc(ms);
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{:03}GMT", ms % 1000)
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
pub fn moment(at_ms: u64, now_ms: u64) -> Markup {
    let absolute = utc_time(at_ms);
    let machine = absolute.replacen(' ', "T", 1).replace(" UTC", "Z");
    html! { time datetime=(machine) title=(absolute) { (ago(now_ms.saturating_sub(at_ms))) } }
}

/// How long something has taken so far; the reader's side counts on.
pub fn running_for(started_ms: u64, now_ms: u64) -> Markup {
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
