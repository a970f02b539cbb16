//! Functions of regular expressions and LIKE patterns.

use crate::call::{Call, Prepared, rows};
use crate::error::{Result, invalid_parameter, runtime};
use crate::java_regex::{JavaRegex, Replacement};
use arrow::array::ArrayRef;
use firesteel_spark_tree::Condition;
use std::rc::Rc;

/// `function` is for the error.
pub(super) fn compiled<'a>(
    function: &'static str,
) -> Prepared<'a, Rc<JavaRegex>, impl Fn(&'a str) -> Result<Rc<JavaRegex>>> {
    Prepared::by(move |pattern| JavaRegex::cached(function, pattern))
}

pub(crate) fn rlike(call: &Call<'_>) -> Result<ArrayRef> {
    let mut regexes = compiled("rlike");
    rows!(call.booleans, |s: text, pattern: text| Ok(Some(regexes.get(pattern)?.is_match(s)?)))
}

pub(crate) fn regexp_replace(call: &Call<'_>) -> Result<ArrayRef> {
    let (mut regexes, mut known, mut replacement) = (compiled("regexp_replace"), None, None);
    rows!(call.written(out), |s: text, pattern: text, by: text, position: int| {
        if position < 1 {
            let condition = runtime("DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09", "positions begin at 1");
            return Err(condition
                .with("exprName", "position")
                .with("currentValue", position.to_string())
                .into());
        }
        let regex = regexes.get(pattern)?;
        if known != Some((pattern, by)) {
            (known, replacement) = (Some((pattern, by)), Replacement::parse(by, regex));
        }
        let start = s.char_indices().nth(position as usize - 1).map(|(at, _)| at);
        let Some(start) = start.or((position == 1).then_some(0)) else {
            out.push_str(s);
            return Ok(Some(()));
        };
        let (rest, mut copied) = (&s[start..], 0);
        out.push_str(&s[..start]);
        let mut matches = regex.matches(rest, replacement.as_ref().is_some_and(Replacement::has_groups))?;
        while let Some(found) = matches.find()? {
            let replacement = replacement.as_ref().ok_or_else(|| {
                let message = format!(
                    "the replacement '{by}' names no group of '{pattern}'; a backslash escapes $ and \\"
                );
                runtime("INVALID_REGEXP_REPLACE", "22023", message)
                    .with("pattern", pattern)
                    .with("replacement", by)
            })?;
            out.push_str(&rest[copied..found.range.start]);
            replacement.write(&found, out);
            copied = found.range.end;
        }
        out.push_str(&rest[copied..]);
        Ok(Some(()))
    })
}

/// Hands on one group of the first matches, at most `limit`. Spark checks the index only when something matches.
fn groups<'a>(
    function: &str,
    text: &'a str,
    regex: &JavaRegex,
    (index, limit): (i32, usize),
    mut each: impl FnMut(&'a str),
) -> Result<()> {
    let mut matches = regex.matches(text, index > 0)?;
    for _ in 0..limit {
        let Some(found) = &matches.find()? else { break };
        let group =
            usize::try_from(index).ok().filter(|index| *index <= regex.group_count()).ok_or_else(|| {
                invalid_parameter("REGEX_GROUP_INDEX", function, "idx", &index.to_string())
                    .with("groupCount", regex.group_count().to_string())
                    .with("groupIndex", index.to_string())
            })?;
        each(found.group(group));
    }
    Ok(())
}

pub(crate) fn regexp_extract(call: &Call<'_>) -> Result<ArrayRef> {
    let mut regexes = compiled("regexp_extract");
    rows!(call.texts, |s: text, pattern: text, index: int| {
        let mut first = "";
        groups("regexp_extract", s, regexes.get(pattern)?, (index, 1), |found| first = found)?;
        Ok(Some(first))
    })
}

pub(crate) fn regexp_extract_all(call: &Call<'_>) -> Result<ArrayRef> {
    let mut regexes = compiled("regexp_extract_all");
    rows!(call.text_lists(out), |s: text, pattern: text, index: int| {
        groups("regexp_extract_all", s, regexes.get(pattern)?, (index, usize::MAX), |found| {
            out.append_value(found)
        })
        .map(Some)
    })
}

pub(crate) fn regexp_count(call: &Call<'_>) -> Result<ArrayRef> {
    let mut regexes = compiled("regexp_count");
    rows!(call.ints, |s: text, pattern: text| {
        let mut count = 0;
        groups("regexp_count", s, regexes.get(pattern)?, (0, usize::MAX), |_| count += 1)?;
        Ok(Some(count))
    })
}

pub(crate) fn regexp_instr(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.ints, |s: text, pattern: text, _index: int| {
        let found = JavaRegex::cached("regexp_instr", pattern)?.matches(s, false)?.find()?;
        Ok(Some(found.map_or(0, |found| s[..found.range.start].chars().count() as i32 + 1)))
    })
}

pub(crate) fn regexp_substr(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |s: text, pattern: text| {
        let found = JavaRegex::cached("regexp_substr", pattern)?.matches(s, false)?.find()?;
        Ok(found.map(|found| found.group(0)).filter(|found| !found.is_empty()))
    })
}

pub(crate) fn split(call: &Call<'_>) -> Result<ArrayRef> {
    let mut regexes = compiled("split");
    rows!(call.text_lists(out), |s: text, pattern: text, limit: int| {
        let limit = usize::try_from(limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        // The legacy split into characters drops those beyond the limit.
        let drops = pattern.is_empty() && call.is_on("spark.sql.legacy.truncateForEmptyRegexSplit");
        let end = drops.then(|| s.char_indices().nth(limit)).flatten().map_or(s.len(), |(at, _)| at);
        regexes.get(pattern)?.split(&s[..end], limit, |part| out.append_value(part)).map(Some)
    })
}

/// A pattern of LIKE with another escape, written with the backslash.
pub(crate) fn like_pattern(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |pattern: text, escape: text| {
        Ok(escape.chars().next().map(|escape| with_backslash(pattern, escape)).transpose()?)
    })
}

/// Fails for an escape that stands before anything but a wildcard or itself.
pub(crate) fn with_backslash(pattern: &str, escape: char) -> std::result::Result<String, Condition> {
    let invalid = |kind: &str, place: String| {
        let message = format!(
            "in the pattern '{pattern}' of LIKE, {escape} stands {place}; write it twice to match it"
        );
        Condition::new(format!("INVALID_FORMAT.{kind}"), "42601", message)
            .with("format", format!("'{pattern}'"))
    };

    let mut out = String::new();
    let mut letters = pattern.chars();
    while let Some(c) = letters.next() {
        match c {
            c if c == escape => match letters.next() {
                Some(next @ ('_' | '%' | '\\')) if next != '\\' || escape == next => out.extend(['\\', next]),
                Some(next) if next == escape => out.push(next),
                Some(next) => return Err(invalid("ESC_IN_THE_MIDDLE", format!("before {next}"))),
                None => return Err(invalid("ESC_AT_THE_END", "at the end".to_owned())),
            },
            '\\' => out.push_str("\\\\"),
            c => out.push(c),
        }
    }
    Ok(out)
}
