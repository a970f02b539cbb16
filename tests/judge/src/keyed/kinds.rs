//! The types of keyed tables' columns: how each may be stored, its values, and how they are written in SQL.

use crate::choices::Random;
use crate::sql::{Sql, sql, sql_in};
use crate::types::Type;

#[derive(Debug, PartialEq, Eq)]
pub struct Kind {
    /// Of its column in every table.
    pub name: &'static str,
    pub class: Class,
    /// Types of Parquet that hold it, with `{}` for the column's name.
    pub storages: &'static [&'static str],
}

/// A cell holds a text, a floating-point number, or a whole number: the digits of a decimal, days, milliseconds, 0 or 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Signed {
        bits: u32,
    },
    Unsigned {
        bits: u32,
    },
    Decimal {
        digits: u32,
        scale: u32,
    },
    /// Multiples of a quarter, so that sums do not depend on their order.
    Float,
    Bool,
    Date,
    Timestamp,
    Instant,
    Text {
        is_long: bool,
    },
    /// Each character of a cell is a byte.
    Binary {
        is_fixed: bool,
    },
}

const fn kind(name: &'static str, class: Class, storages: &'static [&'static str]) -> Kind {
    Kind { name, class, storages }
}

pub const KEY: Kind = kind("key", Class::Signed { bits: 32 }, &["int64 {}", "int32 {}"]);

pub const KINDS: &[Kind] = &[
    kind("i8", Class::Signed { bits: 8 }, &["int32 {} (INTEGER(8,true))", "int32 {} (INT_8)"]),
    kind("i16", Class::Signed { bits: 16 }, &["int32 {} (INTEGER(16,true))"]),
    kind("i32", Class::Signed { bits: 32 }, &["int32 {}", "int32 {} (INTEGER(32,true))"]),
    kind("i64", Class::Signed { bits: 64 }, &["int64 {}"]),
    kind("u8", Class::Unsigned { bits: 8 }, &["int32 {} (INTEGER(8,false))"]),
    kind("u16", Class::Unsigned { bits: 16 }, &["int32 {} (INTEGER(16,false))"]),
    kind("u32", Class::Unsigned { bits: 32 }, &["int32 {} (INTEGER(32,false))", "int32 {} (UINT_32)"]),
    kind("u64", Class::Unsigned { bits: 64 }, &["int64 {} (INTEGER(64,false))"]),
    kind(
        "m4",
        Class::Decimal { digits: 4, scale: 2 },
        &["int32 {} (DECIMAL(4,2))", "fixed_len_byte_array(2) {} (DECIMAL(4,2))"],
    ),
    kind(
        "m9",
        Class::Decimal { digits: 9, scale: 2 },
        &["int32 {} (DECIMAL(9,2))", "int64 {} (DECIMAL(9,2))", "fixed_len_byte_array(4) {} (DECIMAL(9,2))"],
    ),
    kind(
        "m15",
        Class::Decimal { digits: 15, scale: 2 },
        &[
            "int64 {} (DECIMAL(15,2))",
            "fixed_len_byte_array(7) {} (DECIMAL(15,2))",
            "binary {} (DECIMAL(15,2))",
        ],
    ),
    kind(
        "m18",
        Class::Decimal { digits: 18, scale: 4 },
        &["int64 {} (DECIMAL(18,4))", "fixed_len_byte_array(8) {} (DECIMAL(18,4))"],
    ),
    kind("m20", Class::Decimal { digits: 20, scale: 0 }, &["fixed_len_byte_array(9) {} (DECIMAL(20,0))"]),
    kind("m38", Class::Decimal { digits: 38, scale: 6 }, &["fixed_len_byte_array(16) {} (DECIMAL(38,6))"]),
    kind("f32", Class::Float, &["float {}"]),
    kind("f64", Class::Float, &["double {}"]),
    kind("b", Class::Bool, &["boolean {}"]),
    kind("d", Class::Date, &["int32 {} (DATE)"]),
    kind(
        "t",
        Class::Timestamp,
        &[
            "int64 {} (TIMESTAMP(MICROS,false))",
            "int64 {} (TIMESTAMP(MILLIS,false))",
            "int64 {} (TIMESTAMP(NANOS,false))",
            "int96 {}",
        ],
    ),
    kind("z", Class::Instant, &["int64 {} (TIMESTAMP(MICROS,true))", "int64 {} (TIMESTAMP(MILLIS,true))"]),
    kind("s", Class::Text { is_long: false }, &["binary {} (STRING)", "binary {} (UTF8)"]),
    kind("w", Class::Text { is_long: true }, &["binary {} (STRING)"]),
    kind("y", Class::Binary { is_fixed: false }, &["binary {}"]),
    kind("y3", Class::Binary { is_fixed: true }, &["fixed_len_byte_array(3) {}"]),
];

const DAY_MILLIS: i128 = 86_400_000;
/// Views hold 12 bytes in themselves and 4 as a prefix; statistics are cut after 64.
const LENGTHS: [u32; 12] = [12, 13, 11, 4, 5, 20, 20, 33, 63, 64, 65, 300];

impl Kind {
    /// The value of this number, the same in every table. With `has_limits`, the first numbers are the type's limits.
    pub fn value(&self, number: u32, has_limits: bool) -> String {
        let mut random = Random(number.into());
        let mut within = |least: i128, most: i128| match number {
            0 if has_limits => most,
            1 if has_limits => least,
            // Of any width, those of 32 and 64 bits among them.
            _ if has_limits && number.is_multiple_of(3) => {
                let edge = (1 << random.below(most.ilog2() + 1)) - i128::from(random.below(2));
                if least < 0 && random.below(3) == 0 { -edge } else { edge }
            }
            _ => i128::from(number) * 7 % (most + 1) + least.max(-20),
        };
        let number = i128::from(number);
        match self.class {
            Class::Signed { bits } => within(-1 << (bits - 1), (1 << (bits - 1)) - 1).to_string(),
            Class::Unsigned { bits } => within(0, (1 << bits) - 1).to_string(),
            Class::Decimal { digits, .. } => {
                within(1 - 10_i128.pow(digits), 10_i128.pow(digits) - 1).to_string()
            }
            Class::Float => ((number * 37 % 4001 - 60) as f64 / 4.0).to_string(),
            Class::Bool => (number % 2).to_string(),
            Class::Date => (number * 11 % 20_000 - 30).to_string(),
            Class::Timestamp | Class::Instant => ((number - 2) * 123_456_789).to_string(),
            Class::Text { is_long: false } => {
                letters(&["a", "b", "B", " ", "é", "'", "%", "0"], random.below(6), &mut random)
            }
            Class::Text { is_long: true } => {
                let start = ["", "same start, ", "same"][random.below(3) as usize];
                let length = LENGTHS[random.below(12) as usize].saturating_sub(start.len() as u32);
                start.to_owned()
                    + &letters(
                        &["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "语"],
                        length,
                        &mut random,
                    )
            }
            Class::Binary { is_fixed } => letters(
                &["\0", "a", "\u{80}", "\u{ff}", "\u{7f}"],
                if is_fixed { 3 } else { random.below(16) },
                &mut random,
            ),
        }
    }

    /// In the order of the values.
    pub fn sort(&self, cells: &mut [String]) {
        match self.class {
            Class::Text { .. } | Class::Binary { .. } => cells.sort(),
            Class::Float => {
                cells.sort_by_cached_key(|cell| (cell.parse::<f64>().unwrap_or_default() * 4.0) as i64)
            }
            _ => cells.sort_by_cached_key(|cell| cell.parse::<i128>().ok()),
        }
    }

    pub fn literal(&self, cell: &str) -> Sql {
        let number = cell.parse::<i128>().unwrap_or_default();
        match self.class {
            Class::Signed { .. } | Class::Unsigned { .. } | Class::Float => cell.into(),
            Class::Decimal { digits, scale } => {
                let (sign, unit) = (if number < 0 { "-" } else { "" }, 10_i128.pow(scale));
                let (whole, part, width) = (number.abs() / unit, number.abs() % unit, scale as usize);
                format!("CAST('{sign}{whole}.{part:0width$}' AS DECIMAL({digits},{scale}))").into()
            }
            Class::Bool => (number == 1).to_string().into(),
            Class::Date => format!("DATE '{}'", date(number)).into(),
            Class::Timestamp => Type::Timestamp.literal(&time(number)),
            Class::Instant => Type::Instant.literal(&(time(number) + "Z")),
            Class::Text { .. } => Type::Text.literal(cell),
            Class::Binary { .. } => {
                let hex: String = cell.chars().map(|byte| format!("{:02x}", byte as u32)).collect();
                sql_in("X'{}'", "from_hex('{}')", &[hex.into()])
            }
        }
    }

    /// A value of this kind as both engines write it alike, and as what it is compared.
    pub fn shown(&self, value: Sql) -> (Sql, Type) {
        match self.class {
            Class::Signed { .. } | Class::Unsigned { .. } => (value, Type::Int),
            Class::Decimal { .. } => (value, Type::Decimal),
            Class::Float => (sql("CAST({} AS DOUBLE)", &[value]), Type::Double),
            Class::Bool => (value, Type::Bool),
            Class::Date => (value, Type::Date),
            Class::Timestamp | Class::Instant => {
                (sql_in("unix_micros(CAST({} AS TIMESTAMP))", "epoch_us({})", &[value]), Type::Int)
            }
            Class::Text { .. } => (value, Type::Text),
            Class::Binary { .. } => (sql("lower(hex({}))", &[value]), Type::Text),
        }
    }
}

fn letters(alphabet: &[&str], length: u32, random: &mut Random) -> String {
    (0..length).map(|_| alphabet[random.below(alphabet.len() as u32) as usize]).collect()
}

/// Of a day from 1969 to 2099, counted from 1970.
fn date(days: i128) -> String {
    let (mut year, mut month, mut day) = (1969, 0, days + 365);
    loop {
        let length = [31, if year % 4 == 0 { 29 } else { 28 }, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31][month];
        if day < length {
            return format!("{year}-{:02}-{:02}", month + 1, day + 1);
        }
        (year, month, day) = (year + month / 11, (month + 1) % 12, day - length);
    }
}

fn time(millis: i128) -> String {
    let (day, rest) = (date(millis.div_euclid(DAY_MILLIS)), millis.rem_euclid(DAY_MILLIS));
    format!(
        "{day} {:02}:{:02}:{:02}.{:03}",
        rest / 3_600_000,
        rest / 60_000 % 60,
        rest / 1000 % 60,
        rest % 1000
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_say_what_cells_hold() {
        let literal =
            |name, cell| KINDS.iter().find(|kind| kind.name == name).unwrap().literal(cell).firesteel;
        assert_eq!(literal("d", "19782"), "DATE '2024-02-29'");
        assert_eq!(literal("t", "-1"), "TIMESTAMP_NTZ '1969-12-31 23:59:59.999'");
        assert_eq!(literal("m18", "-50"), "CAST('-0.0050' AS DECIMAL(18,4))");
        assert_eq!(literal("y", "\0\u{ff}"), "X'00ff'");
    }
}
