//! "Did you mean …?"

/// The candidate that is a likely misspelling away from `wanted`, if there is one.
pub fn nearest<T: AsRef<str> + Ord>(wanted: &str, candidates: impl Iterator<Item = T>) -> Option<T> {
    let limit = (wanted.chars().count() / 3).clamp(1, 3);
    let wanted = wanted.to_lowercase();
    candidates
        .map(|candidate| (edit_distance(&wanted, &candidate.as_ref().to_lowercase()), candidate))
        .filter(|(distance, _)| *distance <= limit)
        .min()
        .map(|(_, candidate)| candidate)
}

/// Levenshtein's distance.
pub use strsim::levenshtein as edit_distance;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_likely_misspelling_is_suggested() {
        let names = || ["report.sql", "other.sql"].into_iter();
        assert_eq!(nearest("reprot.sql", names()), Some("report.sql"));
        assert_eq!(nearest("xyz.sql", names()), None);
    }
}
