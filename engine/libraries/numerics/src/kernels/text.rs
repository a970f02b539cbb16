//! Kernels of a text, or of an array of words.

use super::{Unseen, summed};
use crate::columns::{VectorsBuilder, elements, lists, numbers, plain_texts};
use crate::random::murmur3;
use crate::{Matrix, Result, add_scaled, invalid};
use arrow::array::{Array, ArrayRef, Float64Array, ListBuilder, StringBuilder};
use arrow::datatypes::DataType;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

const HASH_SEED: u32 = 42;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum TextKernel {
    /// Of a text: the index of its label.
    Index(HashMap<String, usize>, Unseen),
    /// Keeps the words with so many UTF-16 units. After a split, empty words at the end are dropped, as in Java.
    Tokens {
        length_min: usize,
        is_split: bool,
    },
    NGrams(usize),
    /// Without `is_case_sensitive` the words are in lower case.
    Without {
        words: HashSet<String>,
        is_case_sensitive: bool,
    },
    Hash {
        size: usize,
        is_binary: bool,
    },
    /// A `count_min` below 1 is a part of the row's words.
    Count {
        vocabulary: HashMap<String, usize>,
        count_min: f64,
        is_binary: bool,
    },
    /// The mean of the words' vectors.
    Average(HashMap<String, usize>, Matrix),
    /// Of rules of an antecedent and a consequent: the consequents that apply and are new.
    Consequents(Vec<(Vec<String>, String)>),
}

fn term_index(term: &[u8], size: usize) -> usize {
    i64::from(murmur3(term, HASH_SEED).cast_signed()).rem_euclid(size as i64) as usize
}

impl TextKernel {
    pub(super) fn apply(&self, column: &ArrayRef) -> Result<ArrayRef> {
        let mut entries = Vec::new();
        match self {
            Self::Index(labels, unseen) => {
                let index = |text: Option<&str>| match (text.and_then(|text| labels.get(text)), text) {
                    (Some(at), _) => Ok(Some(*at as f64)),
                    (None, None) => {
                        unseen.handle(labels.len() as f64, || "a value for StringIndexer is NULL".to_owned())
                    }
                    (None, Some(text)) => {
                        unseen.handle(labels.len() as f64, || format!("Unseen label: {text}"))
                    }
                };
                Ok(Arc::new(plain_texts(column)?.iter().map(index).collect::<Result<Float64Array>>()?))
            }
            Self::Tokens { length_min, is_split } => words_of_each(column, |mut words, built| {
                while *is_split && words != [Some("")] && words.last() == Some(&Some("")) {
                    words = &words[..words.len() - 1];
                }
                built.extend(
                    words
                        .iter()
                        .flatten()
                        .filter(|word| word.encode_utf16().count() >= *length_min)
                        .map(Some),
                );
            }),
            Self::NGrams(size) => words_of_each(column, |words, built| {
                let words: Vec<&str> = words.iter().map(|word| word.unwrap_or("null")).collect();
                built.extend(words.windows(*size).map(|gram| Some(gram.join(" "))));
            }),
            Self::Without { words: stop, is_case_sensitive } => words_of_each(column, |words, built| {
                let is_stop = |word: &str| {
                    if *is_case_sensitive { stop.contains(word) } else { stop.contains(&word.to_lowercase()) }
                };
                built.extend(words.iter().copied().filter(|word| !word.is_some_and(is_stop)));
            }),
            Self::Hash { size, is_binary } => {
                let lists = present(column)?;
                let (indices, mut built) = (term_indices(lists.values(), *size)?, VectorsBuilder::default());
                for row in 0..lists.len() {
                    entries.clear();
                    entries.extend(indices[elements(lists, row)].iter().map(|at| (*at, 1.0)));
                    summed(&mut entries);
                    built.sparse(
                        *size,
                        entries.iter().map(|(at, count)| (*at, if *is_binary { 1.0 } else { *count })),
                    );
                }
                built.finish()
            }
            Self::Count { vocabulary, count_min, is_binary } => vector_of_each(column, |words, built| {
                entries.clear();
                entries
                    .extend(words.iter().flatten().filter_map(|word| Some((*vocabulary.get(*word)?, 1.0))));
                summed(&mut entries);
                entries.retain(|(_, count)| {
                    *count >= if *count_min < 1.0 { count_min * words.len() as f64 } else { *count_min }
                });
                built.sparse(
                    vocabulary.len(),
                    entries.iter().map(|(at, count)| (*at, if *is_binary { 1.0 } else { *count })),
                );
            }),
            Self::Average(indices, vectors) => vector_of_each(column, |words, built| {
                if words.is_empty() {
                    return built.sparse(vectors.columns, []);
                }
                let mut sum = vec![0.0; vectors.columns];
                words
                    .iter()
                    .flatten()
                    .filter_map(|word| indices.get(*word))
                    .for_each(|at| add_scaled(&mut sum, 1.0, vectors.row(*at)));
                built.dense(sum.into_iter().map(|value| value * (1.0 / words.len() as f64)));
            }),
            Self::Consequents(rules) => words_of_each(column, |words, built| {
                let (items, mut given) =
                    (words.iter().flatten().copied().collect::<HashSet<_>>(), HashSet::new());
                for (antecedent, consequent) in
                    rules.iter().filter(|(_, item)| !items.contains(item.as_str()))
                {
                    if antecedent.iter().all(|item| items.contains(item.as_str())) && given.insert(consequent)
                    {
                        built.append_value(consequent);
                    }
                }
            }),
        }
    }
}

/// Numbers are hashed by their bits.
fn term_indices(terms: &ArrayRef, size: usize) -> Result<Vec<usize>> {
    let of_null = HASH_SEED as usize % size;
    let terms = match terms.data_type() {
        DataType::Boolean | DataType::Int8 | DataType::Int16 => {
            arrow::compute::cast(terms, &DataType::Int32)?
        }
        _ => Arc::clone(terms),
    };
    let Some(width) = terms.data_type().primitive_width() else {
        return Ok(plain_texts(&terms)?
            .iter()
            .map(|term| term.map_or(of_null, |term| term_index(term.as_bytes(), size)))
            .collect());
    };
    let data = terms.to_data();
    let bytes = |at: usize| &data.buffers()[0][(data.offset() + at) * width..][..width];
    Ok((0..data.len())
        .map(|at| if data.is_null(at) { of_null } else { term_index(bytes(at), size) })
        .collect())
}

fn present(column: &ArrayRef) -> Result<&arrow::array::ListArray> {
    if column.null_count() > 0 {
        invalid("a text or an array of words is NULL; drop such rows, or fill them in")
    } else {
        lists(column)
    }
}

fn each_row(column: &ArrayRef, mut row: impl FnMut(&[Option<&str>])) -> Result<()> {
    let lists = present(column)?;
    let texts = plain_texts(lists.values())?;
    let words: Vec<Option<&str>> = texts.iter().collect();
    (0..lists.len()).for_each(|at| row(&words[elements(lists, at)]));
    Ok(())
}

fn words_of_each(column: &ArrayRef, row: impl Fn(&[Option<&str>], &mut StringBuilder)) -> Result<ArrayRef> {
    let mut built = ListBuilder::new(StringBuilder::new());
    each_row(column, |words| {
        row(words, built.values());
        built.append(true);
    })?;
    Ok(Arc::new(built.finish()))
}

fn vector_of_each(
    column: &ArrayRef,
    mut row: impl FnMut(&[Option<&str>], &mut VectorsBuilder),
) -> Result<ArrayRef> {
    let mut built = VectorsBuilder::default();
    each_row(column, |words| row(words, &mut built))?;
    built.finish()
}

pub(super) fn hash_features(columns: &[ArrayRef], names: &[String], size: usize) -> Result<ArrayRef> {
    let entries_of = |(column, name): (&ArrayRef, &String)| -> Result<Vec<Option<(usize, f64)>>> {
        let own = term_index(name.as_bytes(), size);
        let of_text = |text: &str| (term_index(format!("{name}={text}").as_bytes(), size), 1.0);
        Ok(match numbers(column) {
            Ok(numbers) => numbers.iter().map(|number| number.map(|number| (own, number))).collect(),
            Err(_) => plain_texts(column)?.iter().map(|text| text.map(of_text)).collect(),
        })
    };
    let all: Vec<_> = columns.iter().zip(names).map(entries_of).collect::<Result<_>>()?;
    let (mut built, mut entries) = (VectorsBuilder::default(), Vec::new());
    for row in 0..columns[0].len() {
        entries.extend(all.iter().filter_map(|column| column[row]));
        summed(&mut entries);
        built.sparse(size, entries.drain(..));
    }
    built.finish()
}
