//! Multilayer perceptrons: sigmoid layers, and softmax on top.

use super::linear::Gradient;
use super::{Instances, Pass};
use crate::vector::{sigmoid, softmax};
use crate::{Result, VectorRef, add_scaled, dot};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Network {
    pub layers: Vec<usize>,
    /// For each layer: the weights of each input, and then the biases.
    pub weights: Vec<f64>,
}

impl Network {
    pub fn weight_count(layers: &[usize]) -> usize {
        layers.windows(2).map(|pair| (pair[0] + 1) * pair[1]).sum()
    }

    /// The outputs of each layer; those of the last are margins.
    pub(crate) fn forward(&self, features: VectorRef<'_>, outputs: &mut Vec<Vec<f64>>) {
        outputs.resize(self.layers.len() - 1, Vec::new());
        let mut weights = self.weights.as_slice();
        for (layer, pair) in self.layers.windows(2).enumerate() {
            let (below, own) = outputs.split_at_mut(layer);
            let (input, output) =
                (below.last().map_or(features, |below| VectorRef::dense(below)), &mut own[0]);
            output.clear();
            output.extend(&weights[pair[0] * pair[1]..][..pair[1]]);
            input.nonzeros().for_each(|(at, value)| add_scaled(output, value, &weights[at * pair[1]..]));
            if layer + 2 < self.layers.len() {
                output.iter_mut().for_each(|value| *value = sigmoid(*value));
            }
            weights = &weights[(pair[0] + 1) * pair[1]..];
        }
    }
}

#[derive(Serialize, Deserialize)]
pub struct PerceptronLoss(pub Network);

impl Pass for PerceptronLoss {
    type State = Gradient;

    fn update(&self, state: &mut Gradient, rows: &Instances<'_>) -> Result<()> {
        let Network { layers, weights } = &self.0;
        let gradient = state.coefficients.sized(weights.len());
        let (mut outputs, mut delta, mut lower) = (Vec::new(), Vec::new(), Vec::new());
        for (row, vector) in rows.vectors_of(layers[0])?.into_iter().enumerate() {
            self.0.forward(vector, &mut outputs);
            let (label, mut end) = (rows.labels[row] as usize, weights.len());
            delta.clone_from(&outputs[layers.len() - 2]);
            let own = delta[label];
            state.loss += softmax(&mut delta) - own;
            state.weight += 1.0;
            delta[label] -= 1.0;
            for (layer, pair) in layers.windows(2).enumerate().rev() {
                let from = end - (pair[0] + 1) * pair[1];
                let input = layer.checked_sub(1).map_or(vector, |below| VectorRef::dense(&outputs[below]));
                for (at, value) in input.nonzeros().chain([(pair[0], 1.0)]) {
                    add_scaled(&mut gradient[from + at * pair[1]..], value, &delta);
                }
                if layer > 0 {
                    let back = |(at, value): (usize, f64)| {
                        dot(&weights[from + at * pair[1]..], &delta) * value * (1.0 - value)
                    };
                    lower.clear();
                    lower.extend(input.entries().map(back));
                    std::mem::swap(&mut delta, &mut lower);
                }
                end = from;
            }
        }
        Ok(())
    }
}
