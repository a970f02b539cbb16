//! Patterns in paths, as Hadoop reads them: `*`, `?`, `[a-c]`, `[^a]`, `{one,two}`, and `\` before what stands for itself.

use std::collections::HashSet;

/// Whether a name has anything of a pattern in it.
pub fn is_pattern(name: &str) -> bool {
    name.contains(['*', '?', '[', '{', '\\'])
}

/// Only braces with a slash in them make several paths: `{a/b,c}` is `a/b` and `c`. Others are one pattern, which matches a name once.
pub fn expand(path: &str) -> Vec<String> {
    alternatives(path, |group| group.contains('/'))
}

fn alternatives(path: &str, is_expanded: fn(&str) -> bool) -> Vec<String> {
    let Some((open, close, commas)) = braces(path, is_expanded) else { return vec![path.to_owned()] };
    let mut from = open + 1;
    let mut all = Vec::new();
    for to in commas.into_iter().chain([close]) {
        let one = format!("{}{}{}", &path[..open], &path[from..to], &path[close + 1..]);
        all.extend(alternatives(&one, is_expanded));
        from = to + 1;
    }
    all
}

/// The first pair of braces that is expanded, and the commas between its choices.
fn braces(path: &str, is_expanded: fn(&str) -> bool) -> Option<(usize, usize, Vec<usize>)> {
    let (mut open, mut depth, mut commas, mut escaped) = (None, 0, Vec::new(), false);
    for (at, c) in path.char_indices() {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '{' => {
                open.get_or_insert(at);
                depth += 1;
            }
            ',' if depth == 1 => commas.push(at),
            '}' if depth == 1 => {
                let open = open.take()?;
                if is_expanded(&path[open..at]) {
                    return Some((open, at, commas));
                }
                depth = 0;
                commas.clear();
            }
            '}' if depth > 1 => depth -= 1,
            _ => {}
        }
    }
    None
}

/// A pattern for one name. Its braces may list thousands of names.
pub struct Pattern {
    literals: HashSet<String>,
    others: Vec<String>,
}

impl Pattern {
    pub fn new(pattern: &str) -> Self {
        let (others, literals): (Vec<_>, Vec<_>) =
            alternatives(pattern, |_| true).into_iter().partition(|one| is_pattern(one));
        Self { literals: HashSet::from_iter(literals), others }
    }

    pub fn matches(&self, name: &str) -> bool {
        self.literals.contains(name)
            || self.others.iter().any(|pattern| matches_without_braces(pattern, name))
    }
}

fn matches_without_braces(pattern: &str, name: &str) -> bool {
    let pattern: Vec<char> = pattern.chars().collect();
    let name: Vec<char> = name.chars().collect();
    // The last star, and where the name goes on if that takes one more character.
    let (mut p, mut n, mut star) = (0, 0, None);
    while n < name.len() {
        if pattern.get(p) == Some(&'*') {
            p += 1;
            star = Some((p, n));
            continue;
        }
        match one(&pattern[p..], name[n]) {
            Some(length) => (p, n) = (p + length, n + 1),
            None => match &mut star {
                Some((after, taken)) => {
                    *taken += 1;
                    (p, n) = (*after, *taken);
                }
                None => return false,
            },
        }
    }
    pattern[p..].iter().all(|c| *c == '*')
}

/// How long the part of the pattern is that stands for this character.
fn one(pattern: &[char], c: char) -> Option<usize> {
    match pattern {
        ['?', ..] => Some(1),
        ['\\', escaped, ..] => (*escaped == c).then_some(2),
        ['[', rest @ ..] => {
            let is_negated = matches!(rest, ['^' | '!', ..]);
            let start = usize::from(is_negated);
            let length = rest.get(start..)?.iter().position(|c| *c == ']')?;
            let set = &rest[start..start + length];
            let (mut at, mut found) = (0, false);
            while let Some(&from) = set.get(at) {
                match set.get(at + 1..at + 3) {
                    Some(&['-', to]) => {
                        found |= (from..=to).contains(&c);
                        at += 3;
                    }
                    _ => {
                        found |= from == c;
                        at += 1;
                    }
                }
            }
            (found != is_negated).then_some(start + length + 2)
        }
        [exact, ..] => (*exact == c).then_some(1),
        [] => None,
    }
}
