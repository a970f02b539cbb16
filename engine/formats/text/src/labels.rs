//! Labels that people take for the same and `GROUP BY` does not: `Graz`, ` Graz`, `GRAZ`, `Graz.`

use icu_normalizer::ComposingNormalizerBorrowed;
use std::collections::BTreeMap;

/// A column with more different texts holds no labels.
const LABELS_MAX: usize = 100;

#[derive(Debug, Default)]
pub struct Labels {
    /// By what they have in common: the first one, and the line that it is in.
    known: BTreeMap<String, (String, u64)>,
    values: usize,
    are_texts: bool,
    twins: Option<[(String, u64); 2]>,
    /// With an accent that is a character by itself.
    decomposed: Option<(String, u64)>,
}

impl Labels {
    pub fn look_at(&mut self, value: &str, line: u64) {
        if self.decomposed.is_none() && !ComposingNormalizerBorrowed::new_nfc().is_normalized(value) {
            self.decomposed = Some((value.to_owned(), line));
        }
        if self.are_texts {
            return;
        }
        self.values += 1;
        let first = self.known.entry(common(value)).or_insert_with(|| (value.to_owned(), line));
        if first.0 != value && self.twins.is_none() {
            self.twins = Some([first.clone(), (value.to_owned(), line)]);
        }
        if self.known.len() > LABELS_MAX {
            (self.are_texts, self.known) = (true, BTreeMap::new());
        }
    }

    /// The first two that look alike, if others are repeated, too; or the first that looks like what keyboards type.
    pub fn note(&self, column: &str) -> Option<String> {
        let has_labels = !self.are_texts && self.values >= self.known.len() + 2;
        match (&self.twins, &self.decomposed) {
            (Some([(first, line), (second, other)]), _) if has_labels => Some(format!(
                "{column} has '{first}' in line {line} and '{second}' in line {other}, which are two values"
            )),
            (_, Some((value, line))) => Some(format!(
                "{column} has accents that are characters of their own, as '{value}' in line {line}: it does not equal what keyboards type"
            )),
            _ => None,
        }
    }
}

/// Without what the eye does not see, or takes for a slip.
fn common(value: &str) -> String {
    let text = ComposingNormalizerBorrowed::new_nfkc().normalize(value);
    text.trim().trim_end_matches('.').to_lowercase()
}
