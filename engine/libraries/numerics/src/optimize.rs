//! L-BFGS, with an L1 penalty (OWL-QN) or with bounds.
//!
//! The constants and the line searches are those of Spark's optimizers, so that a fit that `maxIter` cuts short ends where Spark's does.

use crate::{add_scaled, dot, norm};
use std::collections::VecDeque;

const MEMORY: usize = 10;
const ARMIJO: f64 = 1e-4;
const WOLFE: f64 = 0.9;
/// The objective has converged when it has hardly changed over so many iterations.
const PLATEAU: usize = 20;

#[derive(Debug, Clone)]
pub enum Constraint {
    None,
    /// A weight for each coordinate.
    L1(Vec<f64>),
    Bounds {
        lower: Vec<f64>,
        upper: Vec<f64>,
    },
}

pub trait Objective {
    type Error;

    /// The value and the gradient.
    fn evaluate(&mut self, x: &[f64]) -> Result<(f64, Vec<f64>), Self::Error>;

    /// Called with the value at the start, and after each iteration.
    fn reached(&mut self, _iteration: usize, _value: f64) {}
}

#[derive(Debug, Clone)]
pub struct Minimum {
    pub x: Vec<f64>,
    /// The objective at the start and after each iteration.
    pub history: Vec<f64>,
}

#[derive(Debug, Clone)]
pub struct Lbfgs {
    pub iterations_max: usize,
    pub tolerance: f64,
    pub constraint: Constraint,
}

#[derive(Clone)]
struct Point {
    x: Vec<f64>,
    value: f64,
    gradient: Vec<f64>,
    /// With the penalty.
    total: f64,
    /// The direction of the steepest ascent that the constraint allows.
    pseudo_gradient: Vec<f64>,
}

/// A point of a line search.
#[derive(Clone, Copy)]
struct Probe {
    step: f64,
    value: f64,
    slope: f64,
}

impl Lbfgs {
    pub fn minimize<O: Objective>(&self, objective: &mut O, start: Vec<f64>) -> Result<Minimum, O::Error> {
        let mut point = self.point(objective, start)?;
        let (mut history, mut memory, mut has_failed) = (vec![point.total], VecDeque::new(), false);
        let scale = point.total.abs();
        objective.reached(0, point.total);
        while history.len() <= self.iterations_max && !self.has_converged(&point, &history, scale) {
            let is_first = history.len() == 1;
            let direction = self.direction(&point, &memory);
            let next = match (&self.constraint, direction) {
                (_, None) => None,
                (Constraint::None, Some(direction)) => {
                    self.strong_wolfe(objective, &point, &direction, is_first)?
                }
                (Constraint::L1(_), Some(direction)) => {
                    self.backtrack(objective, &point, &direction, is_first)?
                }
                (_, Some(direction)) => self.armijo(objective, &point, &direction, memory.is_empty())?,
            };
            let Some(next) = next else {
                if has_failed || memory.is_empty() {
                    break;
                }
                (memory, has_failed) = (VecDeque::new(), true);
                continue;
            };
            let (step, change) = (difference(&next.x, &point.x), difference(&next.gradient, &point.gradient));
            memory.truncate(MEMORY - 1);
            memory.push_front((step, change));
            (point, has_failed) = (next, false);
            history.push(point.total);
            objective.reached(history.len() - 1, point.total);
        }
        Ok(Minimum { x: point.x, history })
    }

    fn has_converged(&self, point: &Point, history: &[f64], scale: f64) -> bool {
        let recent = history.len().checked_sub(PLATEAU).filter(|from| *from > 0).map(|from| &history[from..]);
        let highest = recent.map(|recent| recent.iter().copied().fold(f64::MIN, f64::max));
        highest.is_some_and(|highest| (point.total - highest).abs() <= self.tolerance * scale)
            || norm(&point.pseudo_gradient) <= (self.tolerance * point.total.abs()).max(1e-8)
    }

    fn point<O: Objective>(&self, objective: &mut O, mut x: Vec<f64>) -> Result<Point, O::Error> {
        if let Constraint::Bounds { lower, upper } = &self.constraint {
            x.iter_mut().enumerate().for_each(|(at, x)| *x = x.max(lower[at]).min(upper[at]));
        }
        let (value, gradient) = objective.evaluate(&x)?;
        let (mut total, mut pseudo_gradient) = (value, gradient.clone());
        for (at, slope) in pseudo_gradient.iter_mut().enumerate() {
            match &self.constraint {
                Constraint::L1(weights) if x[at] == 0.0 => *slope -= slope.max(-weights[at]).min(weights[at]),
                Constraint::L1(weights) => {
                    total += weights[at] * x[at].abs();
                    *slope += weights[at].copysign(x[at]);
                }
                Constraint::Bounds { lower, upper }
                    if (x[at] <= lower[at] && *slope > 0.0) || (x[at] >= upper[at] && *slope < 0.0) =>
                {
                    *slope = 0.0;
                }
                _ => {}
            }
        }
        Ok(Point { x, value, gradient, total, pseudo_gradient })
    }

    /// The two-loop recursion. `None` if the memory does not describe a convex function.
    fn direction(&self, point: &Point, memory: &VecDeque<(Vec<f64>, Vec<f64>)>) -> Option<Vec<f64>> {
        let mut memory = std::borrow::Cow::Borrowed(memory);
        if let Constraint::Bounds { .. } = self.constraint {
            // Coordinates that a bound holds are left out.
            let is_held = |at: &usize| point.pseudo_gradient[*at] != point.gradient[*at];
            for at in (0..point.x.len()).filter(is_held) {
                memory.to_mut().iter_mut().for_each(|(step, change)| (step[at], change[at]) = (0.0, 0.0));
            }
            memory.to_mut().retain(|(step, change)| dot(step, change) > 0.0);
        }
        let mut direction: Vec<f64> = point.pseudo_gradient.iter().map(|slope| -slope).collect();
        let mut factors = Vec::new();
        for (step, change) in memory.iter() {
            let factor = dot(step, &direction) / dot(step, change);
            add_scaled(&mut direction, -factor, change);
            factors.push(factor);
        }
        let diagonal = memory.front().map_or(1.0, |(step, change)| dot(step, change) / dot(change, change));
        direction.iter_mut().for_each(|value| *value *= diagonal);
        for ((step, change), factor) in memory.iter().zip(factors).rev() {
            let correction = dot(change, &direction) / dot(step, change);
            add_scaled(&mut direction, factor - correction, step);
        }
        let is_usable = diagonal >= 0.0 && direction.iter().all(|value| value.is_finite());
        if let Constraint::L1(_) = self.constraint {
            let ascending =
                direction.iter_mut().zip(&point.pseudo_gradient).filter(|(d, g)| **d * **g >= 0.0);
            ascending.for_each(|(value, _)| *value = 0.0);
        }
        is_usable.then_some(direction)
    }

    fn probe<O: Objective>(
        &self,
        objective: &mut O,
        from: &Point,
        direction: &[f64],
        step: f64,
    ) -> Result<(Probe, Point), O::Error> {
        let mut x = from.x.clone();
        add_scaled(&mut x, step, direction);
        if let Constraint::L1(_) = self.constraint {
            // A step stays in its orthant.
            for (at, x) in x.iter_mut().enumerate() {
                let orthant = if from.x[at] == 0.0 { -from.pseudo_gradient[at] } else { from.x[at] };
                *x = if *x * orthant > 0.0 { *x } else { 0.0 };
            }
        }
        let point = self.point(objective, x)?;
        Ok((Probe { step, value: point.total, slope: dot(&point.pseudo_gradient, direction) }, point))
    }

    fn strong_wolfe<O: Objective>(
        &self,
        objective: &mut O,
        from: &Point,
        direction: &[f64],
        is_first: bool,
    ) -> Result<Option<Point>, O::Error> {
        let start = Probe { step: 0.0, value: from.total, slope: dot(&from.gradient, direction) };
        if start.slope > 0.0 {
            return Ok(None);
        }
        let is_too_high = |probe: Probe| probe.value > start.value + ARMIJO * probe.step * start.slope;
        let is_flat = |probe: Probe| probe.slope.abs() <= WOLFE * start.slope.abs();
        let accept = |probe: Probe, point| Ok((probe.step * norm(&from.gradient) >= 1e-10).then_some(point));
        let (mut step, mut low, mut high) = (if is_first { 1.0 / norm(direction) } else { 1.0 }, start, None);
        for round in 0..10 {
            let (probe, point) = self.probe(objective, from, direction, step)?;
            if !probe.value.is_finite() {
                step /= 2.0;
            } else if is_too_high(probe) || (probe.value >= low.value && round > 0) {
                high = Some(probe);
            } else if is_flat(probe) {
                return accept(probe, point);
            } else if probe.slope >= 0.0 {
                (high, low) = (Some(low), probe);
            } else {
                (low, step) = (probe, step * 1.5);
            }
            if high.is_some() {
                break;
            }
        }
        let Some(mut high) = high else { return Ok(None) };
        for _ in 0..10 {
            let step = if low.step > high.step { cubic_minimum(high, low) } else { cubic_minimum(low, high) };
            let (probe, point) = self.probe(objective, from, direction, step)?;
            if is_too_high(probe) || probe.value >= low.value {
                high = probe;
            } else if is_flat(probe) {
                return accept(probe, point);
            } else {
                high = if probe.slope * (high.step - low.step) >= 0.0 { low } else { high };
                low = probe;
            }
        }
        Ok(None)
    }

    fn backtrack<O: Objective>(
        &self,
        objective: &mut O,
        from: &Point,
        direction: &[f64],
        is_first: bool,
    ) -> Result<Option<Point>, O::Error> {
        let (step, shrink) = if is_first { (0.5 / norm(&from.gradient), 0.1) } else { (1.0, 0.5) };
        let slope = dot(&from.pseudo_gradient, direction);
        let (mut probe, mut point) = self.probe(objective, from, direction, step)?;
        // Spark judges the first step by the value before it, without the penalty.
        probe.value = if probe.value.is_finite() { from.value } else { f64::INFINITY };
        for _ in 1..20 {
            let step = match probe.slope {
                _ if probe.value > from.total + probe.step * slope * ARMIJO => probe.step * shrink,
                steep if steep < WOLFE * slope => probe.step * 2.1,
                rising if rising > -WOLFE * slope => probe.step * shrink,
                _ => break,
            };
            if !(1e-10..=1e10).contains(&step) {
                return Ok(None);
            }
            (probe, point) = self.probe(objective, from, direction, step)?;
        }
        Ok(Some(point))
    }

    fn armijo<O: Objective>(
        &self,
        objective: &mut O,
        from: &Point,
        direction: &[f64],
        is_unscaled: bool,
    ) -> Result<Option<Point>, O::Error> {
        let mut step = if is_unscaled { (1.0 / norm(direction)).min(1.0) } else { 1.0 };
        for _ in 0..30 {
            let (_, point) = self.probe(objective, from, direction, step)?;
            let expected = dot(&from.gradient, &difference(&point.x, &from.x));
            if expected < 0.0 && point.value <= from.value + ARMIJO * expected {
                return Ok(Some(point));
            }
            step /= 2.0;
        }
        Ok(None)
    }
}

fn difference(one: &[f64], other: &[f64]) -> Vec<f64> {
    one.iter().zip(other).map(|(one, other)| one - other).collect()
}

/// Of the cubic through two probes, kept a tenth away from both.
fn cubic_minimum(left: Probe, right: Probe) -> f64 {
    let width = right.step - left.step;
    let first = left.slope + right.slope + 3.0 * (left.value - right.value) / width;
    let second = (first * first - left.slope * right.slope).sqrt();
    let step =
        right.step - width * (right.slope + second - first) / (right.slope - left.slope + 2.0 * second);
    step.max(left.step + 0.1 * width).min(left.step + 0.9 * width)
}
