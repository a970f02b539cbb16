//! Arrays, maps, structs.

use super::{Built, all_to, constant, known_text, mode, own, to, wrong};
use crate::coerce::{common_type_without_text, is_integral, is_number, is_text};
use crate::operators::arithmetic::after_null;
use crate::operators::logic::{coalesce, together};
use crate::signature::{Bound, argument, unexpected};
use crate::{Session, Typed, table};
use datafusion::common::tree_node::TreeNode;
use firesteel_spark_tree::{Condition, DataType, Field};

/// The size of an array or a map; before ANSI mode, NULL had the size -1.
pub(crate) fn size(bound: Bound, session: &Session) -> Built {
    let value = super::first(bound)?;
    let value = match &value.data_type {
        DataType::Array { .. } | DataType::Map { .. } => value,
        DataType::Null => null_as_array(value, session)?,
        other => return Err(unexpected("size", 0, "(\"ARRAY\" or \"MAP\")", other)),
    };
    let size = own("size_of", vec![value], DataType::Integer, session)?;
    if session.ansi || !session.conf.flag("spark.sql.legacy.sizeOfNull", true) {
        Ok(size)
    } else {
        coalesce(vec![size, constant(-1i32)?], session)
    }
}

/// `array_insert`, and with a position of their own `array_append` and `array_prepend`.
pub(crate) fn insert(position: Option<i32>, bound: Bound, session: &Session) -> Built {
    let mut arguments = bound.arguments;
    if let Some(position) = position {
        arguments.insert(1, constant(position)?);
    }
    let nullable = arguments.iter().take(2).any(|argument| argument.nullable);
    let is_legacy = session.conf.flag("spark.sql.legacy.negativeIndexInArrayInsert", false);
    let function = if is_legacy { "legacy_array_insert" } else { "array_insert" };
    table::call(function, arguments, (bound.data_type, nullable), session)
}

/// A function of arrays that may give NULL where one of them holds a NULL.
pub(crate) fn null_with_elements(name: &str, bound: Bound, session: &Session) -> Built {
    let holds_null = |value: &Typed| matches!(value.data_type, DataType::Array { contains_null: true, .. });
    let nullable = bound.nullable || bound.arguments.iter().any(holds_null);
    table::call(name, bound.arguments, (bound.data_type, nullable), session)
}

/// `array_repeat(x, n)` is NULL only where `n` is.
pub(crate) fn repeat(bound: Bound, session: &Session) -> Built {
    let nullable = bound.arguments.last().is_some_and(|count| count.nullable);
    table::call("array_repeat", bound.arguments, (bound.data_type, nullable), session)
}

/// A bare NULL as a missing array of NULLs; other values as they are.
fn null_as_array(value: Typed, session: &Session) -> Built {
    match value.data_type {
        DataType::Null => {
            to(value, &DataType::Array { element: Box::new(DataType::Null), contains_null: true }, session)
        }
        _ => Ok(value),
    }
}

pub(crate) fn reverse(arguments: Vec<Typed>, session: &Session) -> Built {
    let value = crate::operators::one("reverse", arguments)?;
    let value = match value.data_type {
        DataType::Array { .. } | DataType::Binary => value,
        _ => to(value, &DataType::String, session)?,
    };
    let data_type = value.data_type.clone();
    own("reverse_of", vec![value], data_type, session)
}

/// `element_at(a, 1)`, `element_at(m, 'key')`
pub(crate) fn element_at(arguments: Vec<Typed>, try_: bool, session: &Session) -> Built {
    let [container, key] = crate::operators::two("element_at", arguments)?;
    match &container.data_type {
        DataType::Array { element, contains_null } => {
            if !is_integral(&key.data_type) && key.data_type != DataType::Null {
                return Err(unexpected("element_at", 1, "\"INT\"", &key.data_type));
            }
            let data_type = (**element).clone();
            let key = to(key, &DataType::Integer, session)?;
            let nullable = try_ || *contains_null || may_lack_element(&container, &key, session);
            table::call("element_at", vec![container, key, mode(try_)], (data_type, nullable), session)
        }
        // Unlike `map[key]`, it widens the map's keys and does not narrow the one that is asked for.
        DataType::Map { key: own, value, value_contains_null }
            if is_number(own) && is_number(&key.data_type) =>
        {
            let both = [(**own).clone(), key.data_type.clone()];
            let common = Box::new(common_type_without_text(&both, session).unwrap_or(DataType::Double));
            let wider = DataType::Map {
                key: common,
                value: value.clone(),
                value_contains_null: *value_contains_null,
            };
            value_of(to(container, &wider, session)?, key, session)
        }
        DataType::Map { .. } => value_of(container, key, session),
        other => Err(unexpected("element_at", 0, "(\"ARRAY\" or \"MAP\")", other)),
    }
}

/// In ANSI mode an index out of bounds is an error. Spark relies on that only if the index is no constant.
fn may_lack_element(array: &Typed, index: &Typed, session: &Session) -> bool {
    let varies = index.expr.any_column_refs()
        || index.expr.exists(|part| Ok(crate::Position::of(part).is_some())).unwrap_or(false);
    !session.ansi || !varies || array.nullable || index.nullable
}

fn value_of(map: Typed, key: Typed, session: &Session) -> Built {
    let DataType::Map { key: wanted, value, .. } = &map.data_type else {
        return Err(unexpected("element_at", 0, "\"MAP\"", &map.data_type));
    };
    let (wanted, data_type) = ((**wanted).clone(), (**value).clone());
    let key = to(key, &wanted, session)?;
    table::call("map_value", vec![map, key], (data_type, true), session)
}

/// `child[extraction]`: an element, a value of a map, a field of a struct (by a constant text), or that field of every element.
pub fn extract(child: Typed, extraction: Typed, session: &Session) -> Built {
    if extraction.data_type.collation().is_some() {
        return Err(crate::collation_refused("a map's key"));
    }
    let by_name = is_text(&extraction.data_type);
    match child.data_type.clone() {
        DataType::Array { element, contains_null }
            if !by_name || !matches!(*element, DataType::Struct(_)) && is_index(&extraction) =>
        {
            let index = argument("[]", 1, extraction, &DataType::Integer, session)?;
            let nullable = contains_null || may_lack_element(&child, &index, session);
            table::call("get_item", vec![child, index], (*element, nullable), session)
        }
        DataType::Array { element, contains_null } if by_name => match *element {
            DataType::Struct(fields) => {
                let (index, field) = find(&fields, &known_text("[]", "name", &extraction)?, session)?;
                let element = Box::new(field.data_type.clone());
                let contains_null = contains_null || field.nullable;
                let data_type = DataType::Array { element, contains_null };
                let nullable = child.nullable;
                table::call("field_of_each", vec![child, constant(index)?], (data_type, nullable), session)
            }
            other => Err(cannot_extract(&other)),
        },
        DataType::Map { .. } => value_of(child, extraction, session),
        DataType::Struct(fields) if by_name => {
            let (index, field) = find(&fields, &known_text("[]", "name", &extraction)?, session)?;
            let nullable = child.nullable || field.nullable;
            table::call("field", vec![child, constant(index)?], (field.data_type.clone(), nullable), session)
        }
        other => Err(cannot_extract(&other)),
    }
}

/// Whether a text may be the index of an element; a name is none.
fn is_index(text: &Typed) -> bool {
    known_text("[]", "index", text).map_or(true, |known| known.trim().parse::<i32>().is_ok())
}

fn cannot_extract(found: &DataType) -> Condition {
    let message = match found {
        DataType::UserDefined(_) => {
            format!("a {} has no parts in a query; a Python function gets it as an object", found.type_name())
        }
        _ => format!("\"{}\" has no parts; arrays, maps and structs have", found.sql()),
    };
    Condition::new("INVALID_EXTRACT_BASE_FIELD_TYPE", "42000", message)
        .with("other", format!("\"{}\"", found.sql()))
}

fn has_name(field: &Field, name: &str, session: &Session) -> bool {
    field.name == name || !session.case_sensitive && field.name.to_lowercase() == name.to_lowercase()
}

/// A field by its name, and where it stands.
fn find<'a>(fields: &'a [Field], name: &str, session: &Session) -> Result<(i32, &'a Field), Condition> {
    let same = |field: &Field| has_name(field, name, session);
    let mut found = fields.iter().enumerate().filter(|(_, field)| same(field));
    match (found.next(), found.next()) {
        (Some((at, field)), None) => Ok((at as i32, field)),
        (Some(_), Some(_)) => {
            let count = fields.iter().filter(|field| same(field)).count();
            let message = format!("`{name}` is the name of {count} fields");
            Err(Condition::new("AMBIGUOUS_REFERENCE_TO_FIELDS", "42000", message)
                .with("field", format!("`{name}`"))
                .with("count", count.to_string()))
        }
        _ => {
            let all = fields.iter().map(|field| format!("`{}`", field.name)).collect::<Vec<_>>().join(", ");
            let message = format!("there is no field `{name}` among {all}");
            Err(Condition::new("FIELD_NOT_FOUND", "42704", message)
                .with("fieldName", format!("`{name}`"))
                .with("fields", all))
        }
    }
}

/// A struct with a field set (`withField`) or dropped. `a.b` is the field `b` inside the field `a`.
///
/// The struct stands once in the result, so that a chain of these calls grows evenly.
pub fn update_field(child: Typed, name: &str, value: Option<Typed>, session: &Session) -> Built {
    let whole = Field::new("", child.data_type.clone(), child.nullable);
    let update = FieldUpdate::of(&whole, name, value.as_ref(), session)?;

    let kernel = if value.is_some() { "with_field" } else { "drop_fields" };
    let value = value.map(|value| Typed { expr: after_null(&child, value.expr), ..value });
    let mut arguments = Vec::from_iter([child].into_iter().chain(value));
    for number in [update.path.len()].into_iter().chain(update.path).chain(update.indexes) {
        arguments.push(constant(number as i32)?);
    }
    table::call(kernel, arguments, (update.data_type, whole.nullable), session)
}

struct FieldUpdate {
    data_type: DataType,
    /// The indexes of the fields that lead to the struct which changes.
    path: Vec<usize>,
    /// Its fields of that name. A new one has the index after the last.
    indexes: Vec<usize>,
}

impl FieldUpdate {
    fn of(whole: &Field, path: &str, value: Option<&Typed>, session: &Session) -> Result<Self, Condition> {
        let DataType::Struct(fields) = &whole.data_type else {
            return Err(unexpected("update_fields", 0, "\"STRUCT\"", &whole.data_type));
        };
        let read = |field: &Field| {
            Field::new(field.name.clone(), field.data_type.clone(), whole.nullable || field.nullable)
        };
        let mut fields = Vec::from_iter(fields.iter().map(read));

        let (name, rest) = first_name(path);
        let name = name.as_str();
        if let Some(rest) = rest {
            let index = find(&fields, name, session)?.0 as usize;
            let mut inner = Self::of(&fields[index], rest, value, session)?;
            fields[index] = Field::new(name, inner.data_type, fields[index].nullable);
            inner.path.insert(0, index);
            return Ok(Self { data_type: DataType::Struct(fields), ..inner });
        }

        let mut indexes =
            Vec::from_iter((0..fields.len()).filter(|&at| has_name(&fields[at], name, session)));
        match value.map(|value| Field::new(name, value.data_type.clone(), value.nullable)) {
            Some(new) if indexes.is_empty() => {
                indexes.push(fields.len());
                fields.push(new);
            }
            Some(new) => indexes.iter().for_each(|&at| fields[at] = new.clone()),
            None => fields.retain(|field| !has_name(field, name, session)),
        }

        if fields.is_empty() {
            let message = "a struct needs a field; this drops the last one";
            return Err(Condition::new("DATATYPE_MISMATCH.CANNOT_DROP_ALL_FIELDS", "42K09", message));
        }
        Ok(Self { data_type: DataType::Struct(fields), path: Vec::new(), indexes })
    }
}

/// The first name of a path such as `` `a.b`.c ``, and the rest.
fn first_name(path: &str) -> (String, Option<&str>) {
    let mut is_quoted = false;
    let split = path.split_once(|letter| {
        is_quoted ^= letter == '`';
        letter == '.' && !is_quoted
    });

    let (name, rest) = split.map_or((path, None), |(name, rest)| (name, Some(rest)));
    let quoted = name.strip_prefix('`').and_then(|name| name.strip_suffix('`'));
    (quoted.map_or(name.to_owned(), |name| name.replace("``", "`")), rest)
}

fn of_parts(parts: Vec<(String, Typed)>, session: &Session) -> Built {
    let field =
        |(name, part): &(String, Typed)| Field::new(name.clone(), part.data_type.clone(), part.nullable);
    let data_type = DataType::Struct(parts.iter().map(field).collect());
    let values = parts.into_iter().map(|(_, part)| part).collect();
    table::call("struct", values, (data_type, false), session)
}

/// `struct(a, b)`: fields `col1`, `col2`. Where arguments have names, the plan says `named_struct`.
pub(crate) fn structure(arguments: Vec<Typed>, session: &Session) -> Built {
    let named = arguments.into_iter().enumerate().map(|(at, value)| (format!("col{}", at + 1), value));
    of_parts(named.collect(), session)
}

pub(crate) fn named_struct(arguments: Vec<Typed>, session: &Session) -> Built {
    if arguments.len() % 2 == 1 {
        return Err(wrong("named_struct", "2n (n > 0)", &arguments));
    }
    let mut parts = Vec::with_capacity(arguments.len() / 2);
    let mut arguments = arguments.into_iter();
    while let Some((name, value)) = arguments.next().zip(arguments.next()) {
        parts.push((known_text("named_struct", "name", &name)?, value));
    }
    of_parts(parts, session)
}

/// Arrays side by side. The plan gives the names of the fields as a constant text each, in front, where it knows them.
pub fn arrays_zip(names: Vec<String>, arguments: Vec<Typed>, session: &Session) -> Built {
    let arguments =
        arguments.into_iter().map(|value| null_as_array(value, session)).collect::<Result<Vec<_>, _>>()?;
    let mut fields = Vec::with_capacity(arguments.len());
    for (at, (argument, name)) in arguments.iter().zip(names).enumerate() {
        match &argument.data_type {
            DataType::Array { element, .. } => fields.push(Field::new(name, (**element).clone(), true)),
            other => return Err(unexpected("arrays_zip", at, "\"ARRAY\"", other)),
        }
    }
    let element = Box::new(DataType::Struct(fields));
    own("arrays_zip", arguments, DataType::Array { element, contains_null: false }, session)
}

/// The type of what `array()` and `map()` hold.
fn nothing(session: &Session) -> DataType {
    match session.conf.flag("spark.sql.legacy.createEmptyCollectionUsingStringType", false) {
        true => DataType::String,
        false => DataType::Null,
    }
}

pub(crate) fn array(bound: Bound, session: &Session) -> Built {
    let data_type = match bound.arguments.is_empty() {
        true => DataType::Array { element: Box::new(nothing(session)), contains_null: false },
        false => bound.data_type,
    };
    table::call("array", bound.arguments, (data_type, false), session)
}

/// `map(k1, v1, k2, v2, …)`
pub(crate) fn map(arguments: Vec<Typed>, session: &Session) -> Built {
    if arguments.len() % 2 == 1 {
        return Err(wrong("map", "2n (n > 0)", &arguments));
    }
    let of = |from: usize| arguments.iter().skip(from).step_by(2).cloned().collect::<Vec<_>>();
    let side =
        |from: usize| if arguments.is_empty() { Ok(Vec::new()) } else { together("map", of(from), session) };
    let (keys, values) = (side(0)?, side(1)?);
    let of = |side: &[Typed]| {
        Box::new(side.first().map_or_else(|| nothing(session), |value| value.data_type.clone()))
    };
    let value_contains_null = values.iter().any(|value| value.nullable);
    let data_type = DataType::Map { key: of(&keys), value: of(&values), value_contains_null };
    let arguments = keys.into_iter().zip(values).flat_map(|(key, value)| [key, value]).collect();
    table::call("map_of", arguments, (data_type, false), session)
}

pub(crate) fn map_from_entries(arguments: Vec<Typed>, session: &Session) -> Built {
    let entries = crate::operators::one("map_from_entries", arguments)?;
    let data_type = match &entries.data_type {
        DataType::Array { element, .. } => match &**element {
            DataType::Struct(fields) if fields.len() == 2 => Some(DataType::Map {
                key: Box::new(fields[0].data_type.clone()),
                value: Box::new(fields[1].data_type.clone()),
                value_contains_null: fields[1].nullable,
            }),
            _ => None,
        },
        _ => None,
    };
    let wanted = "\"ARRAY\" of pair \"STRUCT\"";
    let data_type = data_type.ok_or_else(|| unexpected("map_from_entries", 0, wanted, &entries.data_type))?;
    null_with_elements(
        "map_from_entries_of",
        Bound { nullable: entries.nullable, arguments: vec![entries], data_type },
        session,
    )
}

pub(crate) fn map_entries(bound: Bound, session: &Session) -> Built {
    let map = super::first(bound)?;
    let DataType::Map { key, value, value_contains_null } = &map.data_type else {
        return Err(unexpected("map_entries", 0, "\"MAP\"", &map.data_type));
    };
    let key = Field::new("key", (**key).clone(), false);
    let value = Field::new("value", (**value).clone(), *value_contains_null);
    let element = Box::new(DataType::Struct(vec![key, value]));
    own("map_entries_of", vec![map], DataType::Array { element, contains_null: false }, session)
}

/// Whole numbers, or moments by an interval.
pub(crate) fn sequence(arguments: Vec<Typed>, session: &Session) -> Built {
    if !(2..=3).contains(&arguments.len()) {
        return Err(wrong("sequence", "[2, 3]", &arguments));
    }
    let is_moment = |t: &DataType| matches!(t, DataType::Date | DataType::Timestamp | DataType::TimestampNtz);
    if arguments.iter().any(|argument| is_moment(&argument.data_type)) {
        let mut arguments = arguments;
        let step = if arguments.len() == 3 { arguments.pop() } else { None };
        let mut ends = together("sequence", arguments, session)?;
        let element = Box::new(ends[0].data_type.clone());
        ends.extend(step);
        return own("sequence_of_moments", ends, DataType::Array { element, contains_null: false }, session);
    }
    let values = together("sequence", arguments, session)?;
    let found = values.first().map_or(DataType::Null, |value| value.data_type.clone());
    if !is_integral(&found) {
        return Err(unexpected("sequence", 0, "(\"INTEGRAL\" or \"TIMESTAMP\" or \"DATE\")", &found));
    }
    let values = all_to(values, &DataType::Long, session)?;
    own("sequence", values, DataType::Array { element: Box::new(found), contains_null: false }, session)
}

/// The field of a struct at this place.
pub fn field(whole: Typed, at: usize, session: &Session) -> Built {
    let like = match &whole.data_type {
        DataType::Struct(fields) if at < fields.len() => {
            (fields[at].data_type.clone(), whole.nullable || fields[at].nullable)
        }
        other => return Err(cannot_extract(other)),
    };
    table::call("field", vec![whole, constant(at as i32)?], like, session)
}
