//! Text for people: times, counts, and what others wrote made safe for a terminal.

pub use firesteel_common::words::{count, plural};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Removes control characters (escape sequences among them) from text that came over the network, and folds it into
/// one line.
pub fn one_line(text: &str) -> String {
    let visible: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    visible.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The same, keeping line breaks, for error messages that span lines.
pub fn lines(text: &str) -> String {
    text.trim_end().chars().map(|c| if c.is_control() && c != '\n' { ' ' } else { c }).collect()
}

/// At most `max` characters, the rest replaced by an ellipsis.
pub fn shorten(text: &str, max: usize) -> String {
    if text.chars().count() <= max {
        return text.to_owned();
    }
    let mut short: String = text.chars().take(max.saturating_sub(1)).collect();
    short.push('…');
    short
}

/// `240 ms`, `12.3 s`, `3 min 4 s`, `2 h 5 min`, `3 d 4 h`.
pub fn duration(time: Duration) -> String {
    let (ms, s) = (time.as_millis(), time.as_secs());
    match s {
        _ if ms < 1000 => format!("{ms} ms"),
        0..60 => format!("{}.{} s", s, time.subsec_millis() / 100),
        60..3600 => format!("{} min {} s", s / 60, s % 60),
        3600..86_400 => format!("{} h {} min", s / 3600, s / 60 % 60),
        _ => format!("{} d {} h", s / 86_400, s / 3600 % 24),
    }
}

/// The time between two moments in milliseconds since 1970; zero when clocks disagree.
pub fn between(from_ms: u64, to_ms: u64) -> String {
    duration(Duration::from_millis(to_ms.saturating_sub(from_ms)))
}

/// Milliseconds since 1970, to compare with the times that the master tells.
pub fn now_ms() -> u64 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    now.as_millis().try_into().unwrap_or(u64::MAX)
}

/// Whether hints recommend `firesteel` in the place of `submit`.
pub static HINTS_NAME_ONE_COMMAND: AtomicBool = AtomicBool::new(false);

/// As [`lines`], for a text that recommends commands: under the name that the user has typed.
pub fn hint(text: &str) -> String {
    match HINTS_NAME_ONE_COMMAND.load(Ordering::Relaxed) {
        true => lines(&crate::one_command::in_own_words(text)),
        false => lines(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_text_cannot_reach_the_terminal() {
        assert_eq!(one_line("a\x1b[31m\r\nb\u{9b}2Jc\t d"), "a [31m b 2Jc d");
        assert_eq!(lines("a\x1b]0;x\x07\n  b\n"), "a ]0;x \n  b");
    }

    #[test]
    fn times_have_two_units_at_most() {
        for (ms, text) in [
            (0, "0 ms"),
            (999, "999 ms"),
            (1_250, "1.2 s"),
            (59_999, "59.9 s"),
            (184_000, "3 min 4 s"),
            (7_500_000, "2 h 5 min"),
            (270_000_000, "3 d 3 h"),
        ] {
            assert_eq!(duration(Duration::from_millis(ms)), text);
        }
        assert_eq!(between(5, 3), "0 ms");
    }

    #[test]
    fn counts_are_grouped_and_texts_cut() {
        assert_eq!(count(0), "0");
        assert_eq!(count(999), "999");
        assert_eq!(count(1_234_567), "1,234,567");
        assert_eq!(plural(1, "row"), "1 row");
        assert_eq!(shorten("äöüß", 3), "äö…");
        assert_eq!(shorten("äöü", 3), "äöü");
    }
}
