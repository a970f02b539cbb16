//! Numbers as people read them, the same in the terminal and on the pages.

/// A span of time in its two largest units: `240 ms`, `12 s`, `3 min 5 s`, `2 h 10 min`, `4 d 3 h`.
pub fn duration(ms: u64) -> String {
    let seconds = ms / 1000;
    match ms {
        0..1000 => format!("{ms} ms"),
        1000..10_000 => format!("{}.{} s", seconds, ms % 1000 / 100),
        10_000..60_000 => format!("{seconds} s"),
        60_000..3_600_000 => format!("{} min {} s", seconds / 60, seconds % 60),
        3_600_000..86_400_000 => format!("{} h {} min", seconds / 3600, seconds / 60 % 60),
        _ => format!("{} d {} h", seconds / 86_400, seconds / 3600 % 24),
    }
}

/// `1.2 M`; in full below a million.
pub fn rounded(number: u64) -> String {
    match number {
        ..1_000_000 => count(number),
        1_000_000..1_000_000_000 => format!("{:.1} M", number as f64 / 1e6),
        _ => format!("{:.1} G", number as f64 / 1e9),
    }
}

/// `12 KiB`, `12.5 MiB`, `3.1 GiB`
pub fn bytes(bytes: u64) -> String {
    let kib = bytes as f64 / 1024.0;
    match bytes {
        0..0x10_0000 => format!("{:.0} KiB", kib.ceil()),
        0x10_0000..0x4000_0000 => format!("{:.1} MiB", kib / 1024.0),
        _ => format!("{:.1} GiB", kib / 1024.0 / 1024.0),
    }
}

/// `1,234,567`
pub fn count(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `1 core`, `2 cores`
pub fn plural(number: u64, singular: &str) -> String {
    let s = if number == 1 { "" } else { "s" };
    format!("{} {singular}{s}", count(number))
}

/// The moment so many milliseconds after 1970 began, or the last one that has a date.
pub fn utc(ms: u64) -> chrono::DateTime<chrono::Utc> {
    let moment = i64::try_from(ms).ok().and_then(chrono::DateTime::from_timestamp_millis);
    moment.unwrap_or(chrono::DateTime::<chrono::Utc>::MAX_UTC)
}

/// `2026-11-21`
pub fn utc_day(ms: u64) -> String {
    utc(ms).format("%Y-%m-%d").to_string()
}

/// `2026-11-21 07:45:00 UTC`
pub fn utc_time(ms: u64) -> String {
    utc(ms).format("%Y-%m-%d %H:%M:%S UTC").to_string()
}
