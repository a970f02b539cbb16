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

/// Levenshtein's distance, one row at a time.
pub fn edit_distance(a: &str, b: &str) -> usize {
    let b: Vec<char> = b.chars().collect();
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, x) in a.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, y) in b.iter().enumerate() {
            let substituted = diagonal + usize::from(x != *y);
            diagonal = row[j + 1];
            row[j + 1] = substituted.min(diagonal + 1).min(row[j] + 1);
        }
    }
    row[b.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distances_are_levenshteins() {
        for (a, b, d) in
            [("", "abc", 3), ("kitten", "sitting", 3), ("report.sql", "reprot.sql", 2), ("a", "a", 0)]
        {
            assert_eq!(edit_distance(a, b), d, "{a} {b}");
            assert_eq!(edit_distance(b, a), d, "{b} {a}");
        }
    }

    #[test]
    fn only_a_likely_misspelling_is_suggested() {
        let names = || ["report.sql", "other.sql"].into_iter();
        assert_eq!(nearest("reprot.sql", names()), Some("report.sql"));
        assert_eq!(nearest("xyz.sql", names()), None);
    }
}
