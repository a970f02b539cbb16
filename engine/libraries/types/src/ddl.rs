//! Types as people write them: `array<int>`, `a INT NOT NULL, b STRING COMMENT 'x'`.

use crate::syntax::Reader;
use crate::tokens::Kind;
use crate::{Condition, DataType, Field, IntervalUnit, SqlConf};

const DECIMAL_PRECISION_MAX: u8 = 38;
/// Microseconds; an instant has no more digits either.
const TIME_PRECISION: u8 = 6;

/// Types in types.
const DEPTH_MAX: usize = 200;

impl DataType {
    /// What `TIMESTAMP` means.
    pub fn default_timestamp(conf: &SqlConf) -> Self {
        if conf.is("spark.sql.timestampType", "TIMESTAMP_NTZ") { Self::TimestampNtz } else { Self::Timestamp }
    }

    /// A type, or the columns of a table, which are a struct.
    pub fn from_ddl(text: &str) -> Result<Self, Condition> {
        Self::from_ddl_with(text, &SqlConf::default())
    }

    /// The same for a text that a user has written in a session.
    pub fn from_ddl_with(text: &str, conf: &SqlConf) -> Result<Self, Condition> {
        let mut reader = Reader::new(text)?.with_conf(conf);
        let alone = data_type(&mut reader, 0).and_then(|read| reader.expect_end().map(|()| read));
        let alone_reached = reader.position();
        alone.or_else(|fault| {
            let mut reader = Reader::new(text)?.with_conf(conf);
            let columns = columns(&mut reader).and_then(|read| reader.expect_end().map(|()| read));
            // The reading that came further is what was meant; one word alone is a type.
            let columns_meant = reader.position() > alone_reached.max(1);
            columns.map_err(|other| if columns_meant { other } else { fault })
        })
    }
}

fn columns(reader: &mut Reader) -> Result<DataType, Condition> {
    Ok(DataType::Struct(reader.list(|reader| field(reader, 0))?))
}

/// `a INT`, `a: INT NOT NULL COMMENT 'x'`.
fn field(reader: &mut Reader, level: usize) -> Result<Field, Condition> {
    let name = reader.name()?;
    reader.take(":");
    let data_type = data_type(reader, level + 1)?;
    let nullable = !reader.take_all(&["NOT", "NULL"]);
    let field = Field::new(name, data_type, nullable).with_collation_in_metadata();
    Ok(if reader.take("COMMENT") { field.with_comment(&reader.string()?) } else { field })
}

/// `level` is how many types it stands in.
pub(crate) fn data_type(reader: &mut Reader, level: usize) -> Result<DataType, Condition> {
    if level == DEPTH_MAX {
        return Err(reader.too_deep());
    }
    let at = reader.position();
    let token = reader.token();
    if token.kind != Kind::Word {
        return Err(reader.unexpected());
    }
    let token = reader.advance();
    let word = reader.text_of(token).to_ascii_uppercase();
    match word.as_str() {
        "ARRAY" | "MAP" | "STRUCT" if !reader.sees_any(&["<", "<>"]) => {
            reader.back_to(at);
            let message = format!(
                "{word} needs the types inside it, as in ARRAY<INT>, MAP<STRING, INT>, STRUCT<a: INT>."
            );
            Err(reader.fault(&format!("INCOMPLETE_TYPE_DEFINITION.{word}"), "42K01", message))
        }
        "ARRAY" => {
            reader.expect("<")?;
            let element = Box::new(data_type(reader, level + 1)?.check_nestable()?);
            reader.expect(">")?;
            Ok(DataType::Array { element, contains_null: true })
        }
        "MAP" => {
            reader.expect("<")?;
            let key = Box::new(data_type(reader, level + 1)?.check_nestable()?);
            reader.expect(",")?;
            let value = Box::new(data_type(reader, level + 1)?.check_nestable()?);
            reader.expect(">")?;
            Ok(DataType::Map { key, value, value_contains_null: true })
        }
        "STRUCT" => {
            if reader.take("<>") || reader.take_all(&["<", ">"]) {
                return Ok(DataType::Struct(Vec::new()));
            }
            reader.expect("<")?;
            let fields = reader.list(|reader| field(reader, level))?;
            reader.expect(">")?;
            DataType::Struct(fields).check_nestable()
        }
        "INTERVAL" => interval(reader),
        "TIMESTAMP" if reader.take_all(&["WITHOUT", "TIME", "ZONE"]) => Ok(DataType::TimestampNtz),
        "TIMESTAMP" if reader.take_all(&["WITH", "LOCAL", "TIME", "ZONE"]) => Ok(DataType::Timestamp),
        _ => primitive(reader, &word, at),
    }
}

fn interval(reader: &mut Reader) -> Result<DataType, Condition> {
    use IntervalUnit::{Day, Hour, Minute, Month, Second, Year};
    let unit = |reader: &Reader, n: usize| {
        [
            ("YEAR", Year),
            ("MONTH", Month),
            ("DAY", Day),
            ("HOUR", Hour),
            ("MINUTE", Minute),
            ("SECOND", Second),
        ]
        .into_iter()
        .find_map(|(word, unit)| reader.sees_at(n, word).then_some(unit))
    };
    let Some(from) = unit(reader, 0) else { return Ok(DataType::CalendarInterval) };
    reader.advance();
    let years = from <= Month;
    let mut to = from;
    if reader.sees("TO") {
        match unit(reader, 1).filter(|to| *to > from && (*to <= Month) == years) {
            Some(unit) => to = unit,
            None => return Err(reader.unexpected()),
        }
        reader.advance();
        reader.advance();
    }
    Ok(if years { DataType::YearMonthInterval { from, to } } else { DataType::DayTimeInterval { from, to } })
}

fn primitive(reader: &mut Reader, word: &str, at: usize) -> Result<DataType, Condition> {
    let mut sizes: Vec<u32> = Vec::new();
    if reader.take("(") {
        sizes = reader.list(Reader::integer)?;
        reader.expect(")")?;
    }
    let plain = match word {
        "VOID" => DataType::Null,
        "BOOLEAN" => DataType::Boolean,
        "TINYINT" | "BYTE" => DataType::Byte,
        "SMALLINT" | "SHORT" => DataType::Short,
        "INT" | "INTEGER" => DataType::Integer,
        "BIGINT" | "LONG" => DataType::Long,
        "FLOAT" | "REAL" => DataType::Float,
        "DOUBLE" => DataType::Double,
        "DATE" => DataType::Date,
        "TIMESTAMP" => DataType::default_timestamp(reader.conf()),
        "TIMESTAMP_LTZ" => DataType::Timestamp,
        "TIMESTAMP_NTZ" => DataType::TimestampNtz,
        "BINARY" => DataType::Binary,
        "VARIANT" => DataType::Variant,
        "STRING" => {
            if sizes.is_empty() && reader.take("COLLATE") {
                let mut name = reader.name()?;
                while reader.take(".") {
                    name = format!("{name}.{}", reader.name()?);
                }
                return DataType::string_with_collation(&name);
            }
            DataType::String
        }
        "DECIMAL" | "DEC" | "NUMERIC" => match sizes[..] {
            [] => return Ok(DataType::Decimal { precision: 10, scale: 0 }),
            [precision] => return decimal(precision, 0),
            [precision, scale] => return decimal(precision, scale),
            _ => return Err(unknown(reader, word, &sizes, at)),
        },
        "TIME" => match sizes[..] {
            [] => return Ok(DataType::Time { precision: TIME_PRECISION }),
            [precision @ 0..=9] => return Ok(DataType::Time { precision: precision as u8 }),
            _ => return Err(unknown(reader, word, &sizes, at)),
        },
        "CHAR" | "CHARACTER" | "VARCHAR" => match sizes[..] {
            [length] if word == "VARCHAR" => return Ok(DataType::VarChar(length)),
            [length] => return Ok(DataType::Char(length)),
            _ => {
                reader.back_to(at);
                let message = format!("{word} needs a length, as in {word}(10).");
                return Err(reader
                    .fault("DATATYPE_MISSING_SIZE", "42K01", message)
                    .with("type", format!("\"{word}\"")));
            }
        },
        _ => return Err(unknown(reader, word, &sizes, at)),
    };
    if sizes.is_empty() { Ok(plain) } else { Err(unknown(reader, word, &sizes, at)) }
}

pub(crate) fn decimal(precision: u32, scale: u32) -> Result<DataType, Condition> {
    let fits = u8::try_from(precision).ok().filter(|precision| *precision <= DECIMAL_PRECISION_MAX);
    let Some(fitting) = fits else {
        let message = format!("A decimal has at most {DECIMAL_PRECISION_MAX} digits, not {precision}.");
        return Err(Condition::new("DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION", "22003", message)
            .with("precision", precision.to_string())
            .with("maxPrecision", DECIMAL_PRECISION_MAX.to_string()));
    };
    match i8::try_from(scale) {
        Ok(scale) if scale <= fitting as i8 => Ok(DataType::Decimal { precision: fitting, scale }),
        _ => {
            let message = format!("A decimal of {precision} digits cannot have {scale} behind the point.");
            Err(Condition::new("DECIMAL_SCALE_EXCEEDS_PRECISION", "22003", message)
                .with("scale", scale.to_string())
                .with("precision", precision.to_string()))
        }
    }
}

fn unknown(reader: &mut Reader, word: &str, sizes: &[u32], at: usize) -> Condition {
    let sizes: Vec<String> = sizes.iter().map(u32::to_string).collect();
    let written = if sizes.is_empty() { word.to_owned() } else { format!("{word}({})", sizes.join(",")) };
    reader.back_to(at);
    let nearest = match word {
        "TEXT" | "NVARCHAR" | "CLOB" => " STRING is the type of texts.",
        "DATETIME" => " TIMESTAMP is the type of instants.",
        "BOOL" => " BOOLEAN is the type of true and false.",
        "BLOB" | "BYTEA" => " BINARY is the type of bytes.",
        _ => "",
    };
    reader
        .fault("UNSUPPORTED_DATATYPE", "0A000", format!("There is no data type \"{written}\".{nearest}"))
        .with("typeName", format!("\"{written}\""))
}
