//! How two series of measurements relate that were taken in pairs.

use std::fmt;

/// Student's t for 95 %, by degrees of freedom from 1; beyond them it is nearly 2.
const STUDENT: [f64; 12] = [12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23, 2.20, 2.18];

/// The geometric mean of the pairs' ratios.
pub struct Ratio {
    mean: f64,
    /// Half the width of its 95 % confidence interval; one pair has none.
    margin: Option<f64>,
}

impl Ratio {
    pub fn of(values: &[f64], references: &[f64]) -> Self {
        let logs: Vec<f64> = values.iter().zip(references).map(|(a, b)| (a / b).ln()).collect();
        let count = logs.len() as f64;
        let mean = logs.iter().sum::<f64>() / count;
        let variance = logs.iter().map(|log| (log - mean).powi(2)).sum::<f64>() / (count - 1.0);
        let student =
            logs.len().checked_sub(2).map(|at| STUDENT.get(at).copied().unwrap_or(2.0 + 2.0 / count));
        Self { mean: mean.exp(), margin: student.map(|t| mean.exp() * t * (variance / count).sqrt()) }
    }
}

impl fmt::Display for Ratio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3}", self.mean)?;
        self.margin.map_or(Ok(()), |margin| write!(f, " ± {margin:.3}"))
    }
}
