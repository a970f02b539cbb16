//! Means, variances and extremes of each feature, by Welford's method.

use super::{Instances, Pass, State};
use crate::{Result, VectorRef, invalid, same_size};
use serde::{Deserialize, Serialize};

/// Over the values of one feature that are neither 0 nor, for the extremes, NaN.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Nonzeros {
    count: u64,
    weight: f64,
    mean: f64,
    deviations: f64,
    squares: f64,
    magnitudes: f64,
    min: f64,
    max: f64,
}

impl Nonzeros {
    const NONE: Self = Self {
        count: 0,
        weight: 0.0,
        mean: 0.0,
        deviations: 0.0,
        squares: 0.0,
        magnitudes: 0.0,
        min: f64::MAX,
        max: f64::MIN,
    };

    #[inline]
    fn add(&mut self, value: f64, weight: f64) {
        let distance = value - self.mean;
        self.count += 1;
        self.weight += weight;
        // The first distance is the whole value, and would magnify a rounded mean in the deviations.
        self.mean += if self.count == 1 { distance } else { weight * distance / self.weight };
        self.deviations += weight * (value - self.mean) * distance;
        self.squares += weight * value * value;
        self.magnitudes += weight * value.abs();
        self.min = if value < self.min { value } else { self.min };
        self.max = if value > self.max { value } else { self.max };
    }

    fn merge(&mut self, other: &Self) {
        let (weight, distance) = (self.weight + other.weight, other.mean - self.mean);
        if other.count > 0 {
            self.mean += distance * (other.weight / weight);
            self.deviations += other.deviations + distance * distance * self.weight * other.weight / weight;
            (self.count, self.weight) = (self.count + other.count, weight);
            (self.squares, self.magnitudes) =
                (self.squares + other.squares, self.magnitudes + other.magnitudes);
            (self.min, self.max) = (self.min.min(other.min), self.max.max(other.max));
        }
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Summary {
    /// Of the rows with a weight above 0.
    pub count: u64,
    pub weight: f64,
    squared_weights: f64,
    features: Vec<Nonzeros>,
}

impl Summary {
    pub fn add(&mut self, vector: VectorRef<'_>, weight: f64) -> Result<()> {
        if weight <= 0.0 {
            return if weight == 0.0 { Ok(()) } else { invalid(format!("a weight is {weight}, below 0")) };
        }
        if self.count == 0 {
            self.features = vec![Nonzeros::NONE; vector.size];
        }
        same_size(self.size(), vector.size)?;
        vector.nonzeros().for_each(|(at, value)| self.features[at].add(value, weight));
        self.count += 1;
        self.weight += weight;
        self.squared_weights += weight * weight;
        Ok(())
    }

    pub fn size(&self) -> usize {
        self.features.len()
    }

    fn each(&self, value: impl Fn(&Nonzeros) -> f64) -> Vec<f64> {
        self.features.iter().map(value).collect()
    }

    pub fn mean(&self) -> Vec<f64> {
        self.each(|own| own.mean * (own.weight / self.weight))
    }

    pub fn sum(&self) -> Vec<f64> {
        self.each(|own| own.mean * own.weight)
    }

    /// The weighted sum of squared distances from the mean.
    pub fn deviations(&self) -> Vec<f64> {
        let zeros = |own: &Nonzeros| if own.count == self.count { 0.0 } else { self.weight - own.weight };
        self.each(|own| own.deviations + own.mean * own.mean * own.weight * zeros(own) / self.weight)
    }

    /// Of a sample; 0 for one row.
    pub fn variance(&self) -> Vec<f64> {
        let degrees = self.weight - self.squared_weights / self.weight;
        let variance = |sum: f64| {
            if degrees > 0.0 && self.count > 1 { (sum / degrees).clamp(0.0, f64::INFINITY) } else { 0.0 }
        };
        self.deviations().into_iter().map(variance).collect()
    }

    pub fn std(&self) -> Vec<f64> {
        self.variance().into_iter().map(f64::sqrt).collect()
    }

    pub fn min(&self) -> Vec<f64> {
        self.each(|own| if own.count < self.count { own.min.min(0.0) } else { own.min })
    }

    pub fn max(&self) -> Vec<f64> {
        self.each(|own| if own.count < self.count { own.max.max(0.0) } else { own.max })
    }

    pub fn nonzeros(&self) -> Vec<f64> {
        self.each(|own| own.count as f64)
    }

    pub fn squares(&self) -> Vec<f64> {
        self.each(|own| own.squares)
    }

    pub fn magnitudes(&self) -> Vec<f64> {
        self.each(|own| own.magnitudes)
    }
}

impl State for Summary {
    fn merge(&mut self, other: Self) -> Result<()> {
        if self.count == 0 {
            *self = other;
        } else if other.count > 0 {
            same_size(self.size(), other.size())?;
            self.features.iter_mut().zip(&other.features).for_each(|(own, other)| own.merge(other));
            self.count += other.count;
            self.weight += other.weight;
            self.squared_weights += other.squared_weights;
        }
        Ok(())
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Overview {
    pub features: Summary,
    /// Of the label, the extra, and the label minus the extra.
    pub labels: Summary,
    /// The weight of each class, if they were asked for.
    pub classes: super::Sums,
}

impl State for Overview {
    fn merge(&mut self, other: Self) -> Result<()> {
        self.features.merge(other.features)?;
        self.labels.merge(other.labels)?;
        self.classes.merge(other.classes)
    }
}

#[derive(Serialize, Deserialize)]
pub struct Moments {
    /// The labels have been checked to be classes.
    pub counts_classes: bool,
}

impl Pass for Moments {
    type State = Overview;

    fn update(&self, state: &mut Overview, rows: &Instances<'_>) -> Result<()> {
        for (row, vector) in rows.vectors()?.into_iter().enumerate() {
            let (label, extra, weight) = (rows.labels[row], rows.extras[row], rows.weights[row]);
            state.features.add(vector, weight)?;
            state.labels.add(VectorRef::dense(&[label, extra, label - extra]), weight)?;
            if self.counts_classes && weight > 0.0 {
                let classes = state.classes.0.len().max(label as usize + 1);
                state.classes.sized(classes)[label as usize] += weight;
            }
        }
        Ok(())
    }
}

/// A summary for each label, in the labels' order.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ByClass(pub Vec<(f64, Summary)>);

impl ByClass {
    fn of(&mut self, label: f64) -> &mut Summary {
        let at = self.0.binary_search_by(|(own, _)| own.total_cmp(&label)).unwrap_or_else(|at| {
            self.0.insert(at, (label, Summary::default()));
            at
        });
        &mut self.0[at].1
    }

    /// Fails if the classes' vectors differ in size.
    pub fn total(&self) -> Result<Summary> {
        let mut total = Summary::default();
        self.0.iter().try_for_each(|(_, summary)| total.merge(summary.clone()))?;
        Ok(total)
    }
}

impl State for ByClass {
    fn merge(&mut self, other: Self) -> Result<()> {
        other.0.into_iter().try_for_each(|(label, summary)| self.of(label).merge(summary))
    }
}

#[derive(Serialize, Deserialize)]
pub struct ClassMoments;

impl Pass for ClassMoments {
    type State = ByClass;

    fn update(&self, state: &mut ByClass, rows: &Instances<'_>) -> Result<()> {
        for (row, vector) in rows.vectors()?.into_iter().enumerate() {
            if rows.weights[row] > 0.0 {
                state.of(rows.labels[row] + 0.0).add(vector, rows.weights[row])?;
            }
        }
        Ok(())
    }
}
