//! Isotonic regression: pool adjacent violators.

#[derive(Debug, Clone, Copy)]
struct Pool {
    from: f64,
    to: f64,
    sum: f64,
    weight: f64,
}

/// The rising step function that is nearest to the points so far.
#[derive(Debug, Default)]
pub struct Pools(Vec<Pool>);

impl Pools {
    /// Points come in the order of `x`, each `x` once, with the weighted sum of its labels.
    pub fn push(&mut self, x: f64, sum: f64, weight: f64) {
        let mut pool = Pool { from: x, to: x, sum, weight };
        while let Some(last) = self.0.pop_if(|last| last.sum / last.weight >= pool.sum / pool.weight) {
            pool =
                Pool { from: last.from, to: x, sum: last.sum + pool.sum, weight: last.weight + pool.weight };
        }
        self.0.push(pool);
    }

    /// The boundaries, and the prediction at each.
    pub fn finish(self) -> (Vec<f64>, Vec<f64>) {
        let ends = |pool: Pool| [pool.from].into_iter().chain((pool.to > pool.from).then_some(pool.to));
        self.0.into_iter().flat_map(|pool| ends(pool).map(move |x| (x, pool.sum / pool.weight))).unzip()
    }
}

/// Linear between the boundaries, of which there is at least one.
pub fn interpolate(boundaries: &[f64], predictions: &[f64], x: f64) -> f64 {
    match boundaries.partition_point(|boundary| *boundary <= x || x.is_nan()) {
        0 => predictions[0],
        at if at == boundaries.len() => predictions[at - 1],
        at => {
            let rise = predictions[at] - predictions[at - 1];
            predictions[at - 1] + rise * (x - boundaries[at - 1]) / (boundaries[at] - boundaries[at - 1])
        }
    }
}
