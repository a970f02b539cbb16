//! Lines of LIBSVM's format: `label index:value …`, with indices from 1.

use crate::columns::{VectorsBuilder, numbers, plain_texts, present_vectors, struct_of};
use crate::{Result, invalid};
use arrow::array::{ArrayRef, Float64Array, StringArray};
use std::fmt::Write;
use std::sync::Arc;

fn parsed(line: &str, entries: &mut Vec<(usize, f64)>) -> Option<f64> {
    let mut words = line.split_ascii_whitespace();
    let label = words.next()?.parse().ok()?;
    for word in words {
        let (index, value) = word.split_once(':')?;
        let index = usize::try_from(index.parse::<i32>().ok()?).ok()?.checked_sub(1)?;
        entries.last().is_none_or(|(last, _)| *last < index).then_some(())?;
        entries.push((index, value.parse().ok()?));
    }
    Some(label)
}

/// Structs of a label and a vector. Without a size each vector ends with its last entry.
pub(super) fn parse(lines: &ArrayRef, size: Option<usize>, is_dense: bool) -> Result<ArrayRef> {
    let (mut labels, mut built, mut entries) = (Vec::new(), VectorsBuilder::default(), Vec::new());
    for line in plain_texts(lines)?.iter().map(Option::unwrap_or_default) {
        entries.clear();
        let (label, shown) = (parsed(line, &mut entries), || line.chars().take(80).collect::<String>());
        let Some(label) = label else {
            return invalid(format!(
                "a line of LIBSVM is `label index:value …` with indices ascending from 1, not `{}`",
                shown()
            ));
        };
        let needed = entries.last().map_or(0, |(last, _)| last + 1);
        match size.unwrap_or(needed) {
            size if size < needed => {
                return invalid(format!(
                    "numFeatures is {size}, and a line has the index {needed}: `{}`",
                    shown()
                ));
            }
            size if is_dense => built.dense(crate::Vector::sparse(size, entries.iter().copied()).to_dense()),
            size => built.sparse(size, entries.iter().copied()),
        }
        labels.push(label);
    }
    struct_of(vec![("label", Arc::new(Float64Array::from(labels))), ("features", built.finish()?)], None)
}

pub(super) fn format(labels: &ArrayRef, vectors: &ArrayRef) -> Result<ArrayRef> {
    let line = |(label, vector): (&f64, crate::VectorRef<'_>)| {
        vector.entries().fold(format!("{label:?}"), |mut line, (at, value)| {
            let _ = write!(line, " {}:{value:?}", at + 1);
            line
        })
    };
    Ok(Arc::new(StringArray::from_iter_values(
        numbers(labels)?.values().iter().zip(present_vectors(vectors)?).map(line),
    )))
}
