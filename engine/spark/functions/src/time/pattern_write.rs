//! Formats dates and timestamps by a pattern.

use super::legacy_parse::FIRST_GREGORIAN_DAY;
use super::names::{ERAS, zone_name};
use super::pattern::{Item, ParserPolicy, Pattern};
use super::zone::Zone;
use super::{DAY, HOUR, MINUTE, SECOND, civil};
use crate::text::number::padded;
use std::fmt::Write;

struct Fields<'a> {
    days: i64,
    year: i64,
    month: i64,
    day: i64,
    /// Since midnight.
    micros: i64,
    zone: &'a Zone,
    zone_id: &'a str,
    offset: i64,
}

impl Pattern {
    /// Appends the text of an instant in a zone, which the user has called `zone_id`.
    pub fn write(&self, instant: i64, zone: &Zone, zone_id: &str, out: &mut String) {
        let offset = zone.offset(instant);
        let local = instant.saturating_add(offset);
        self.write_moment((local.div_euclid(DAY), local.rem_euclid(DAY)), zone, zone_id, offset, out);
    }

    /// Appends the text of a date, which may be beyond the range of timestamps.
    pub fn write_date(&self, days: i32, out: &mut String) {
        self.write_moment((days.into(), 0), &Zone::UTC, "UTC", 0, out);
    }

    fn write_moment(
        &self,
        (days, micros): (i64, i64),
        zone: &Zone,
        zone_id: &str,
        offset: i64,
        out: &mut String,
    ) {
        // The legacy calendar lacks the ten days before 15 October 1582.
        let is_skipped = self.policy == ParserPolicy::Legacy
            && (FIRST_GREGORIAN_DAY - 10..FIRST_GREGORIAN_DAY).contains(&days);
        let days = if is_skipped { FIRST_GREGORIAN_DAY } else { days };
        let (year, month, day) = civil::date(days);
        let fields = Fields { days, year, month, day, micros, zone, zone_id, offset };
        let mut items = self.used_items();
        if (1..=9999).contains(&year) {
            self.fixed.write((year, month, day), micros, out);
            items = &items[self.fixed.items..];
        }
        self.write_items(items, &fields, out);
    }

    /// Appends the text of a timestamp without a zone.
    pub fn write_local(&self, local: i64, out: &mut String) {
        self.write(local, &Zone::UTC, "UTC", out);
    }

    fn write_items(&self, items: &[Item], fields: &Fields<'_>, out: &mut String) {
        for item in items {
            match item {
                Item::Text(text) => out.push_str(text),
                Item::Field(letter, count) => self.write_field(*letter, *count, fields, out),
                Item::Optional(items) => self.write_items(items, fields, out),
            }
        }
    }

    fn write_field(&self, letter: char, count: usize, fields: &Fields<'_>, out: &mut String) {
        let is_legacy = self.policy == ParserPolicy::Legacy;
        if let Some(value) = self.number(letter, count, fields) {
            let is_wide = letter == 'y' && !is_legacy && count >= 4 && value >= 10i64.pow(count as u32);
            if value < 0 || is_wide {
                out.push(if is_wide { '+' } else { '-' });
            }
            return padded(value.unsigned_abs(), count, out);
        }
        let (long, month) = (usize::from(count >= 4), fields.month as usize - 1);
        match letter {
            'M' => out.push_str(self.names.months[long][month]),
            'L' => out.push_str(self.names.standalone_months[long][month]),
            'E' => out.push_str(self.names.weekdays[long][civil::weekday(fields.days) as usize - 1]),
            'a' => out.push_str(self.names.am_pm[usize::from(fields.micros >= 12 * HOUR)]),
            'G' => out.push_str(ERAS[if is_legacy { 0 } else { long }][usize::from(fields.year > 0)]),
            'S' => out.extend(format!("{:06}", fields.micros % SECOND).chars().chain(['0'; 3]).take(count)),
            'Q' | 'q' if count == 3 => out.push_str(["Q1", "Q2", "Q3", "Q4"][month / 3]),
            'Q' | 'q' => out.extend([["1st", "2nd", "3rd", "4th"][month / 3], " quarter"]),
            'V' => out.push_str(&fields.zone.id(fields.zone_id)),
            'z' => {
                let id = fields.zone.id(fields.zone_id);
                let is_summer = fields.offset > fields.zone.standard_offset(fields.year);
                match zone_name(if id == "Z" && is_legacy { "UTC" } else { &id }, count >= 4, is_summer) {
                    Some(name) => out.push_str(name),
                    None if matches!(fields.zone, Zone::Fixed(_)) && !is_legacy => out.push_str(&id),
                    None => write_offset('O', 4, fields.offset / SECOND, out),
                }
            }
            'Z' if is_legacy => write_offset('Z', 1, fields.offset / SECOND, out),
            'X' if is_legacy && count == 1 && fields.offset != 0 => {
                let _ = write!(out, "{:+03}", fields.offset / HOUR);
            }
            _ => write_offset(letter, count, fields.offset / SECOND, out),
        }
    }

    /// The value of a field that is written as a number.
    fn number(&self, letter: char, count: usize, fields: &Fields<'_>) -> Option<i64> {
        let is_legacy = self.policy == ParserPolicy::Legacy;
        let hour = fields.micros / HOUR;
        Some(match letter {
            'y' | 'Y' => {
                let year = if letter == 'Y' { civil::us_week(fields.days).0 } else { fields.year };
                let year = if year < 1 && (is_legacy || self.has_era) { 1 - year } else { year };
                if count == 2 { year.abs() % 100 } else { year }
            }
            'M' | 'L' if count <= 2 => fields.month,
            'Q' | 'q' if count <= 2 => (fields.month + 2) / 3,
            'd' => fields.day,
            'D' => civil::day_of_year(fields.days),
            'F' if is_legacy => (fields.day - 1) / 7 + 1,
            'F' => (fields.day - 1) % 7 + 1,
            'w' => civil::us_week(fields.days).1,
            'W' => civil::us_week_of_month(fields.days),
            'u' => civil::weekday(fields.days),
            'H' => hour,
            'k' => (hour + 23) % 24 + 1,
            'K' => hour % 12,
            'h' => (hour + 11) % 12 + 1,
            'm' => fields.micros % HOUR / MINUTE,
            's' => fields.micros % MINUTE / SECOND,
            'S' if is_legacy && !self.is_lenient => fields.micros % SECOND / 1_000,
            _ => return None,
        })
    }
}

pub(super) fn write_offset(letter: char, count: usize, seconds: i64, out: &mut String) {
    let sign = if seconds < 0 { '-' } else { '+' };
    let size = seconds.abs();
    let (hours, minutes, rest) = (size / 3_600, size / 60 % 60, size % 60);
    let _ = match (letter, count) {
        ('X', _) | ('Z', 5) if seconds == 0 => write!(out, "Z"),
        ('X' | 'x', 1) if minutes == 0 => write!(out, "{sign}{hours:02}"),
        ('X' | 'x', 4) if rest != 0 => write!(out, "{sign}{hours:02}{minutes:02}{rest:02}"),
        ('X' | 'x', 1 | 2 | 4) | ('Z', 1..=3) => write!(out, "{sign}{hours:02}{minutes:02}"),
        ('X' | 'x' | 'Z', 5) if rest != 0 => write!(out, "{sign}{hours:02}:{minutes:02}:{rest:02}"),
        ('X' | 'x', _) | ('Z', 5) => write!(out, "{sign}{hours:02}:{minutes:02}"),
        _ if seconds == 0 => write!(out, "GMT"),
        ('O', 1) if rest != 0 => write!(out, "GMT{sign}{hours}:{minutes:02}:{rest:02}"),
        ('O', 1) if minutes == 0 => write!(out, "GMT{sign}{hours}"),
        ('O', 1) => write!(out, "GMT{sign}{hours}:{minutes:02}"),
        _ if rest != 0 => write!(out, "GMT{sign}{hours:02}:{minutes:02}:{rest:02}"),
        _ => write!(out, "GMT{sign}{hours:02}:{minutes:02}"),
    };
}
