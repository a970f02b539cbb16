//! Times of queries over several rounds, and tables that compare them.

use crate::median;
use crate::ratio::Ratio;

/// Milliseconds by round and query.
#[derive(Default)]
pub struct Times(Vec<Vec<f64>>);

impl Times {
    /// The first round warms the page cache and is not counted.
    pub fn note(&mut self, round: usize, millis: Vec<f64>) {
        self.0.extend((round > 0).then_some(millis));
    }

    fn median(&self, query: usize) -> f64 {
        median(&mut self.0.iter().map(|round| round[query]).collect::<Vec<_>>())
    }

    fn sums(&self) -> Vec<f64> {
        self.0.iter().map(|round| round.iter().sum()).collect()
    }
}

/// What was measured, and what it is compared with.
pub struct Comparison<'a> {
    pub name: &'a str,
    pub times: &'a Times,
    pub reference_name: &'a str,
    pub reference: &'a Times,
}

/// The medians of each query, their sums, and the ratio of whole rounds.
pub fn print_table(numbers: &[u32], comparisons: &[Comparison]) {
    let heads: String = comparisons
        .iter()
        .map(|each| format!(" | {:>8} {:>9}  ratio", each.reference_name, each.name))
        .collect();
    println!("  query{heads}");
    let line = |name: &str, millis: &dyn Fn(&Times) -> f64| {
        let cells = comparisons.iter().map(|each| {
            let (a, b) = (millis(each.times), millis(each.reference));
            format!(" | {b:8.1} {a:9.1} {:6.2}", a / b)
        });
        println!("  {name:<5}{}", cells.collect::<String>());
    };
    for (at, number) in numbers.iter().enumerate() {
        line(&format!("q{number}"), &|times| times.median(at));
    }
    line("sum", &|times| (0..numbers.len()).map(|at| times.median(at)).sum());
    let ratio = |each: &Comparison| Ratio::of(&each.times.sums(), &each.reference.sums()).to_string();
    let ratios: String = comparisons.iter().map(|each| format!(" | {:>25}", ratio(each))).collect();
    println!("  mean {ratios}");
}
