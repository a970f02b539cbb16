//! PostgreSQL's types as Spark's.

use crate::Dialect;
use crate::column::{Column, Comparison, TypeOptions, decimal, is_text};
use crate::error::Result;
use firesteel_sources::SourceError;
use firesteel_types::DataType;
use tokio_postgres::types::{Kind, Type};

pub fn is_array(column: &tokio_postgres::Column) -> bool {
    matches!(column.type_().kind(), Kind::Array(_))
}

pub fn column(
    column: &tokio_postgres::Column,
    dimensions: i64,
    is_utf8: bool,
    types: TypeOptions,
    custom: Option<&DataType>,
) -> Result<Column> {
    let (name, quoted) = (column.name().to_owned(), Dialect::Postgres.quote(column.name()));
    let (own, brackets, dimensions) = match column.type_().kind() {
        Kind::Array(element) => (element, "[]", dimensions),
        _ => (column.type_(), "", 0),
    };
    let (element, mut comparison, wire) = spark_type(own, column.type_modifier(), types);
    if dimensions > 0 {
        comparison = Comparison::NullsOnly;
    } else if is_text(&element) && !is_utf8 && comparison == Comparison::Same {
        comparison = Comparison::Collated;
    }
    let array = |element, _| DataType::Array { element: Box::new(element), contains_null: true };
    let data_type = (0..dimensions).fold(element, array);
    let cast = |value: &str, to: &str| format!("CAST({value} AS {to})");
    let Some(custom) = custom.filter(|custom| **custom != data_type) else {
        let select = match own {
            _ if *own == wire => quoted,
            // A cast would print the netmask of a single address.
            _ if *own == Type::INET && dimensions == 0 => format!("textin(inet_out({quoted}))"),
            _ => cast(&quoted, &format!("{}{brackets}", wire.name())),
        };
        return Ok(Column { name, data_type, select, wire_type: wire.oid(), comparison });
    };
    let mut element = custom;
    while let DataType::Array { element: inner, .. } = element {
        element = inner;
    }
    if is_text(&data_type) && element == custom {
        // Parsed here, where an error can name the column.
        let (select, wire_type) = (cast(&quoted, "text"), oid::TEXT);
        return Ok(Column {
            name,
            data_type: custom.clone(),
            select,
            wire_type,
            comparison: Comparison::NullsOnly,
        });
    }
    let wire = wire_type(element);
    let is_whole = [Type::INT2, Type::INT4, Type::INT8].contains(&wire);
    // JDBC's getInt cuts a fraction off, where a cast would round.
    let has_fraction = dimensions == 0 && [Type::NUMERIC, Type::FLOAT4, Type::FLOAT8].contains(own);
    let value = if is_whole && has_fraction { format!("trunc({quoted})") } else { quoted };
    Dialect::Postgres.column_type(&name, custom)?;
    let select = cast(&value, &format!("{}{}", wire.name(), if element == custom { "" } else { "[]" }));
    Ok(Column {
        name,
        data_type: custom.clone(),
        select,
        wire_type: wire.oid(),
        comparison: Comparison::NullsOnly,
    })
}

/// The table may have been replaced since its columns were read, and binary values do not say their types.
pub fn follow(column: &mut Column, now: &tokio_postgres::Column) -> Result<()> {
    let own = if let Kind::Array(element) = now.type_().kind() { element.oid() } else { now.type_().oid() };
    let families = [[Type::INT2, Type::INT4, Type::INT8], [Type::TEXT, Type::VARCHAR, Type::BPCHAR]];
    let is_alike = |family: &[Type; 3]| {
        [own, column.wire_type].iter().all(|oid| family.iter().any(|one| one.oid() == *oid))
    };
    if is_array(now) != matches!(column.data_type, DataType::Array { .. })
        || (own != column.wire_type && !families.iter().any(is_alike))
    {
        let message = format!(
            "the column {} has become {} since the DataFrame was made; read the table again",
            column.name,
            now.type_()
        );
        return Err(SourceError::new("42K09", message));
    }
    column.wire_type = own;
    Ok(())
}

/// With the type in which the values are sent: text, unless `decode` knows theirs.
fn spark_type(own: &Type, modifier: i32, types: TypeOptions) -> (DataType, Comparison, Type) {
    use Comparison::{NullsOnly, Same};
    let length = u32::try_from(modifier - 4).ok();
    let (data_type, comparison) = match *own {
        Type::BOOL => (DataType::Boolean, Same),
        Type::INT2 => (DataType::Short, Same),
        Type::INT4 => (DataType::Integer, Same),
        Type::INT8 => (DataType::Long, Same),
        Type::OID => return (decimal(20, 0), NullsOnly, Type::TEXT),
        Type::FLOAT4 => (DataType::Float, Same),
        Type::FLOAT8 => (DataType::Double, Same),
        // It is rounded on the way.
        Type::NUMERIC if length.is_none() => (decimal(38, 18), NullsOnly),
        Type::NUMERIC => {
            // The scale has 11 bits and a sign.
            let (precision, scale) = ((modifier - 4) >> 16, (((modifier - 4) & 0x7ff) ^ 1024) - 1024);
            (decimal(precision, scale), if precision.max(scale) <= 38 { Same } else { NullsOnly })
        }
        Type::TEXT => (DataType::String, Same),
        Type::VARCHAR => (length.map_or(DataType::String, DataType::VarChar), Same),
        Type::BPCHAR => (length.map_or(DataType::String, DataType::Char), Comparison::Collated),
        Type::BYTEA => (DataType::Binary, NullsOnly),
        Type::BIT if modifier == 1 => return (DataType::Boolean, NullsOnly, Type::TEXT),
        Type::BIT => return (DataType::Binary, NullsOnly, Type::TEXT),
        Type::DATE => (DataType::Date, Same),
        Type::TIME => (types.time(u8::try_from(modifier).unwrap_or(6)), NullsOnly),
        Type::TIMETZ => (DataType::Timestamp, NullsOnly),
        Type::TIMESTAMP => types.timestamp(),
        Type::TIMESTAMPTZ => (DataType::Timestamp, Same),
        _ if own.name() == "citext" => return (DataType::String, Comparison::Collated, Type::TEXT),
        _ if matches!(own.kind(), Kind::Enum(_))
            || [Type::UUID, Type::INET, Type::CIDR, Type::MACADDR, Type::JSONB, Type::INTERVAL]
                .contains(own) =>
        {
            return (DataType::String, Comparison::Parsed, Type::TEXT);
        }
        _ => return (DataType::String, NullsOnly, Type::TEXT),
    };
    (data_type, comparison, own.clone())
}

/// In which values of this type are sent, both ways.
fn wire_type(data_type: &DataType) -> Type {
    match data_type {
        DataType::Boolean => Type::BOOL,
        DataType::Byte | DataType::Short => Type::INT2,
        DataType::Integer => Type::INT4,
        DataType::Long => Type::INT8,
        DataType::Float => Type::FLOAT4,
        DataType::Double => Type::FLOAT8,
        DataType::Decimal { .. } => Type::NUMERIC,
        DataType::Binary => Type::BYTEA,
        DataType::Date => Type::DATE,
        DataType::Time { .. } => Type::TIME,
        DataType::Timestamp => Type::TIMESTAMPTZ,
        DataType::TimestampNtz => Type::TIMESTAMP,
        _ => Type::TEXT,
    }
}

/// The OIDs that the binary format knows, as patterns.
pub mod oid {
    pub const BOOL: u32 = 16;
    pub const BYTEA: u32 = 17;
    pub const INT8: u32 = 20;
    pub const INT2: u32 = 21;
    pub const INT4: u32 = 23;
    pub const TEXT: u32 = 25;
    pub const FLOAT4: u32 = 700;
    pub const FLOAT8: u32 = 701;
    pub const DATE: u32 = 1082;
    pub const TIME: u32 = 1083;
    pub const TIMESTAMP: u32 = 1114;
    pub const TIMESTAMPTZ: u32 = 1184;
    pub const TIMETZ: u32 = 1266;
    pub const NUMERIC: u32 = 1700;
}
