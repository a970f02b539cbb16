//! Strings with a collation. No kernel knows of one: a function gets their keys, gets them as plain strings, or is refused.

use crate::coerce::is_text;
use crate::{Session, Typed, build, repeats, scalar, table, udf};
use arrow::array::{AsArray, StringArray};
use arrow::datatypes::{DataType as Arrow, Field, FieldRef};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::utils::take_function_args;
use datafusion::error::Result as EngineResult;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use firesteel_expressions::LazyKind;
use firesteel_spark_tree::{Collation, Condition, DataType, Literal};
use std::sync::Arc;

type Built = Result<Typed, Condition>;

/// These compare whole strings.
const COMPARISONS: &str = "== = != <> < <= > >= <=> equal_null in nullif";
/// These look for one string in another.
const SEARCHES: &str = "contains startswith endswith like ilike";
/// These give the place of one string in another.
const PLACES: &str = "instr locate position";
/// The second argument of these is a regular expression.
const OF_PATTERNS: &str = "rlike regexp regexp_like regexp_replace regexp_extract regexp_substr regexp_count";
/// These compare nothing. A string that they give has the collation of their arguments.
const INDIFFERENT: &str = "when case if coalesce nvl nvl2 ifnull concat concat_ws || upper ucase lower lcase initcap substring substr left right \
                           lpad rpad repeat reverse length len char_length character_length octet_length bit_length isnull isnotnull";
/// So do these, unless they get the letters to remove.
const TRIMS: &str = "trim ltrim rtrim btrim";
/// These read a string's bytes. What they give has no collation.
const OF_BYTES: &str = "md5 sha sha1 sha2 crc32 base64 ascii";
/// Aggregates and window functions that choose a value by its place, or count values.
const BY_PLACE: &str = "count first first_value last last_value any_value lag lead nth_value";

fn is_among(names: &str, name: &str) -> bool {
    names.split_whitespace().any(|known| known == name)
}

pub(crate) fn has_collation(arguments: &[Typed]) -> bool {
    arguments.iter().any(|argument| argument.data_type.collation().is_some())
}

pub fn without_collation(value: Typed) -> Typed {
    Typed { data_type: value.data_type.without_collation(), ..value }
}

pub fn collation_refused(what: &str) -> Condition {
    Condition::unsupported(format!("{what} of a string with a collation"))
        .instead("COLLATE UTF8_BINARY on that string, if it may be compared by its bytes")
}

/// A plain string that compares by its bytes as the value does under the collation.
pub(crate) fn key(value: Expr, collation: Collation) -> Expr {
    function(Some(collation)).call(vec![value])
}

/// Any other value stays as it is.
pub fn collation_key(value: Typed) -> Typed {
    match value.data_type.collation() {
        Some(collation) => Typed { expr: key(value.expr, collation), data_type: DataType::String, ..value },
        None => value,
    }
}

/// `value COLLATE name`
pub(crate) fn collate(arguments: Vec<Typed>, _: &Session) -> Built {
    let [value, name] = crate::operators::two("collate", arguments)?;
    if !is_text(&value.data_type.clone().without_collation()) && value.data_type != DataType::Null {
        let message = format!("COLLATE needs a string, and gets \"{}\"", value.data_type.sql());
        return Err(Condition::new("DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09", message));
    }

    let name = build::known_value(&name).and_then(|name| Some(name.try_as_str()??.to_owned()));
    let name = name.ok_or_else(|| Condition::unsupported("a collation whose name is no constant"))?;
    let value = crate::cast(
        value,
        &DataType::string_with_collation(&name)?,
        firesteel_spark_tree::CastMode::Session,
        &Session::default(),
    )?;
    Ok(Typed { expr: function(None).call(vec![value.expr]), ..value })
}

pub(crate) fn collation(arguments: Vec<Typed>, _: &Session) -> Built {
    match &arguments[..] {
        [value] if is_text(&value.data_type.clone().without_collation()) => {
            build::constant(format!("SYSTEM.BUILTIN.{}", value.data_type.collation_name()))
        }
        _ => Err(Condition::new(
            "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE",
            "42K09",
            "`collation` takes one string",
        )),
    }
}

/// Which string's collation counts where several meet.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Strength {
    /// Of a constant, or of what has become a string.
    Default,
    Implicit,
    /// By `COLLATE`.
    Explicit,
}

pub(crate) fn is_explicit(value: &Typed) -> bool {
    matches!(&value.expr, Expr::ScalarFunction(call) if call.name() == EXPLICIT)
}

fn strength(value: &Typed) -> Strength {
    if is_explicit(value) {
        Strength::Explicit
    } else if value.data_type.collation().is_some() || may_be_of_a_string_column(&value.expr) {
        Strength::Implicit
    } else {
        Strength::Default
    }
}

/// Whether a column's string may flow into this one. Columns have no types here, so in doubt it does.
fn may_be_of_a_string_column(string: &Expr) -> bool {
    let mut open = vec![string];
    while let Some(part) = open.pop() {
        let mut operands = Vec::new();
        let _never_fails = part.apply_children(|operand| {
            operands.push(operand);
            Ok(TreeNodeRecursion::Continue)
        });

        let count = operands.len();
        let is_value = |index: &usize| !LazyKind::Case.is_condition(*index, count);
        match part {
            Expr::Column(_)
            | Expr::OuterReferenceColumn(..)
            | Expr::ScalarSubquery(_)
            | Expr::LambdaVariable(_) => return true,
            // A string is never cast to a string.
            Expr::Cast(cast) if cast.expr.try_as_col().is_some() => {}
            _ if udf::own_arguments(part, "cast").is_some() => {}
            _ if LazyKind::of(part) == Some(LazyKind::Case) => {
                open.extend((0..count).filter(is_value).map(|index| operands[index]));
            }
            _ => open.extend(operands),
        }
    }
    false
}

/// The type of the strongest strings among the arguments.
fn strongest(name: &str, arguments: &[Typed]) -> Result<(DataType, Strength), Condition> {
    let strings = || arguments.iter().filter(|value| is_text(&value.data_type.clone().without_collation()));
    let most = strings().map(strength).max().unwrap_or(Strength::Default);
    let mut types = strings().filter(|value| strength(value) == most).map(|value| &value.data_type);

    let first = types.next().unwrap_or(&DataType::String);
    let Some(other) = types.find(|other| other.collation() != first.collation()) else {
        return Ok((first.clone(), most));
    };
    let message = format!(
        "`{name}` gets strings of the collations {} and {}; say which one counts, with COLLATE on one of them",
        first.collation_name(),
        other.collation_name()
    );
    Err(match most {
        Strength::Explicit => Condition::new("COLLATION_MISMATCH.EXPLICIT", "42P21", message),
        _ => Condition::new("INDETERMINATE_COLLATION_IN_EXPRESSION", "42P22", message),
    })
}

/// A scalar function of which an argument has a collation, or `COLLATE UTF8_BINARY`.
pub(crate) fn call(name: &str, arguments: Vec<Typed>, session: &Session) -> Built {
    if is_among("collate collation typeof", name) {
        return table::scalar(name, arguments, session);
    }
    if is_among(OF_BYTES, name) {
        return table::scalar(name, arguments.into_iter().map(without_collation).collect(), session);
    }
    if let ("between", [value, low, high]) = (name, &arguments[..]) {
        let compared =
            |operator, bound: &Typed| scalar(operator, vec![value.clone(), bound.clone()], session);
        return scalar("and", vec![compared(">=", low)?, compared("<=", high)?], session);
    }

    let tested = usize::from(name == "nvl2").min(arguments.len());
    let (data_type, strength) = strongest(name, &arguments[tested..])?;
    let plain = Vec::from_iter(arguments.into_iter().map(without_collation));
    let is_indifferent = is_among(INDIFFERENT, name) || is_among(TRIMS, name) && plain.len() == 1;

    let compares = is_among(COMPARISONS, name) && name != "nullif" || is_among(SEARCHES, name);
    let result = match data_type.collation().filter(|_| !is_indifferent) {
        None if compares && strength == Strength::Explicit => {
            let plain = plain.into_iter().map(by_its_bytes).collect();
            repeats::once_each(plain, &|plain| table::scalar(name, plain, session))?
        }
        None if name == "initcap" && data_type.collation().is_some_and(Collation::ignores_case) => {
            crate::helper("title_case", plain, session)?
        }
        Some(collation) => repeats::once_each(plain, &|plain| by_keys(name, plain, collation, session))?,
        None => repeats::once_each(plain, &|plain| table::scalar(name, plain, session))?,
    };
    Ok(match strength {
        _ if result.data_type != DataType::String => result,
        Strength::Explicit => Typed { expr: function(None).call(vec![result.expr]), data_type, ..result },
        _ => Typed { data_type, ..result },
    })
}

/// Hides a column from a database, which would compare it by its own collation.
fn by_its_bytes(value: Typed) -> Typed {
    if !is_text(&value.data_type) || !value.expr.any_column_refs() {
        return value;
    }
    Typed { expr: bytes_function().call(vec![value.expr]), ..value }
}

/// A function that compares its arguments.
fn by_keys(name: &str, mut plain: Vec<Typed>, collation: Collation, session: &Session) -> Built {
    // Beside a number or a date, a string becomes that.
    let is_all_text =
        plain.iter().all(|value| is_text(&value.data_type) || value.data_type == DataType::Null);
    let keyed = |value: Typed| match is_all_text && is_text(&value.data_type) {
        true => collation_key(Typed { data_type: DataType::Collated(collation), ..value }),
        false => value,
    };
    // The key of `İ` has two letters, and a search must not find one of them.
    let searched = |value: Typed| {
        table::scalar(
            "replace",
            vec![keyed(value), build::constant("i\u{307}")?, build::constant("İ")?],
            session,
        )
    };
    let is_no_letter = |escape: &Typed| {
        build::known_value(escape).is_some_and(|escape| !escape.to_string().contains(char::is_alphabetic))
    };

    let arguments = match (name, &plain[..]) {
        ("nullif", [value, _]) => {
            let null = crate::literal(&Literal::Null(DataType::Null))?;
            let is_equal = by_keys("==", plain.clone(), collation, session)?;
            return table::scalar("if", vec![is_equal, null, value.clone()], session);
        }
        // Of equal strings the first counts, and NULLs are left out.
        ("greatest" | "least", [first, rest @ ..]) if is_all_text && (1..=3).contains(&rest.len()) => {
            return rest.iter().try_fold(first.clone(), |best, next| {
                let operator = if name == "greatest" { "<" } else { ">" };
                let is_beaten = by_keys(operator, vec![best.clone(), next.clone()], collation, session)?;
                let kept = table::scalar("coalesce", vec![best, next.clone()], session)?;
                table::scalar("if", vec![is_beaten, next.clone(), kept], session)
            });
        }
        ("replace", [_, _] | [_, _, _]) if collation == Collation::Lcase => {
            return crate::helper("replace_in_any_case", plain, session);
        }
        (_, [_, pattern, ..]) if is_among(OF_PATTERNS, name) && collation == Collation::Lcase => {
            plain[1] = table::scalar("concat", vec![build::constant("(?iu)")?, pattern.clone()], session)?;
            plain
        }
        (_, [_, _, ..]) if is_among(PLACES, name) && collation == Collation::Lcase => {
            let key = |value: Typed| match is_text(&value.data_type) {
                true => crate::helper("letter_keys", vec![value], session),
                false => Ok(value),
            };
            plain.into_iter().map(key).collect::<Result<_, _>>()?
        }
        _ if is_among(COMPARISONS, name) => plain.into_iter().map(keyed).collect(),
        (_, [_, _, escape @ ..])
            if is_among(SEARCHES, name)
                && collation == Collation::Lcase
                && escape.iter().all(is_no_letter) =>
        {
            let escape = plain.split_off(2).into_iter().map(Ok);
            let text = |value: Typed| if is_all_text { searched(value) } else { Ok(value) };
            plain.into_iter().map(text).chain(escape).collect::<Result<_, _>>()?
        }
        _ => return Err(collation_refused(&format!("`{name}`"))),
    };
    table::scalar(name, arguments, session)
}

/// An aggregate or a window function. `build` gets a name and plain strings.
pub(crate) fn over_rows(
    name: &str,
    mut arguments: Vec<Typed>,
    distinct: bool,
    build: impl FnOnce(&str, Vec<Typed>) -> Built,
) -> Built {
    if !has_collation(&arguments) {
        return build(name, arguments);
    }

    let collated = match name {
        "lag" | "lead" => strongest(name, &arguments)?.0,
        _ => arguments[0].data_type.clone(),
    };
    let mut name = name;
    match (name, arguments.len()) {
        ("count", _) | ("approx_count_distinct", _) => {
            arguments = arguments.into_iter().map(collation_key).collect()
        }
        ("min" | "max", 1) if !distinct => {
            arguments.push(collation_key(arguments[0].clone()));
            name = if name == "min" { "min_by" } else { "max_by" };
        }
        ("min_by" | "max_by", 2) if !distinct => arguments[1] = collation_key(arguments[1].clone()),
        _ if is_among(BY_PLACE, name) && !distinct => {}
        _ => return Err(collation_refused(&format!("`{name}`"))),
    }

    let result = build(name, arguments.into_iter().map(without_collation).collect())?;
    let is_chosen = result.data_type == DataType::String && collated.collation().is_some();
    Ok(if is_chosen { Typed { data_type: collated, ..result } } else { result })
}

const EXPLICIT: &str = "spark_collate";

pub(crate) fn functions() -> impl Iterator<Item = Arc<ScalarUDF>> {
    Collation::ALL.map(Some).into_iter().chain([None]).map(function).chain([bytes_function()]).map(Arc::new)
}

fn bytes_function() -> ScalarUDF {
    let signature = Signature::any(1, Volatility::Immutable);
    let function = CollationKey { name: "utf8_binary_key".to_owned(), collation: None, signature };
    firesteel_expressions::Infallible(function.into()).into()
}

fn function(collation: Option<Collation>) -> ScalarUDF {
    let name =
        collation.map_or(EXPLICIT.to_owned(), |collation| format!("{}_key", collation.name().to_lowercase()));
    let function = CollationKey { name, collation, signature: Signature::any(1, Volatility::Immutable) };
    match collation {
        Some(_) => firesteel_expressions::Infallible(function.into()).into(),
        None => function.into(),
    }
}

/// Without a collation it gives its argument. Under the name [`EXPLICIT`] it only marks a `COLLATE` while a query is resolved.
#[derive(Debug, PartialEq, Eq, Hash)]
struct CollationKey {
    name: String,
    collation: Option<Collation>,
    signature: Signature,
}

impl ScalarUDFImpl for CollationKey {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[Arrow]) -> EngineResult<Arrow> {
        let [given] = take_function_args(&self.name, types)?;
        Ok(if self.collation.is_some() { Arrow::Utf8 } else { given.clone() })
    }

    fn return_field_from_args(&self, call: ReturnFieldArgs<'_>) -> EngineResult<FieldRef> {
        let [given] = take_function_args(&self.name, call.arg_fields)?;
        let data_type = self.return_type(std::slice::from_ref(given.data_type()))?;
        Ok(Arc::new(Field::new(&self.name, data_type, given.is_nullable())))
    }

    fn simplify(&self, mut arguments: Vec<Expr>, _: &SimplifyContext) -> EngineResult<ExprSimplifyResult> {
        Ok(match arguments.pop_if(|_| self.name == EXPLICIT) {
            Some(value) => ExprSimplifyResult::Simplified(value),
            None => ExprSimplifyResult::Original(arguments),
        })
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> EngineResult<ColumnarValue> {
        let [value] = take_function_args(&self.name, call.args)?;
        let Some(collation) = self.collation else { return Ok(value) };

        let texts = arrow::compute::cast(&value.into_array(call.number_rows)?, &Arrow::Utf8)?;
        let keys: StringArray =
            texts.as_string::<i32>().iter().map(|text| Some(collation.key(text?))).collect();
        Ok(ColumnarValue::Array(Arc::new(keys)))
    }
}
