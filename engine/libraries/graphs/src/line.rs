//! k-means of points on a line, where clusters are intervals.

const ITERATIONS_MAX: usize = 100;

/// The largest point of each cluster but the last, ascending. There are at most `clusters`, and fewer if the points have fewer values.
pub fn cluster_bounds(mut points: Vec<f64>, clusters: usize) -> Vec<f64> {
    points.sort_unstable_by(f64::total_cmp);
    let Some(middle) = points.get(points.len() / 2).copied() else { return Vec::new() };
    // Points may differ in their last digits only.
    let mut sums = vec![0.0];
    points.iter().for_each(|point| sums.push(sums[sums.len() - 1] + (point - middle)));
    let mean = |start: usize, end: usize| (sums[end] - sums[start]) / (end - start) as f64;

    // Splits where that removes most variance, and then moves the bounds as Lloyd's algorithm does.
    let mut ends = vec![0, points.len()];
    while ends.len() <= clusters {
        let cuts =
            ends.windows(2).flat_map(|ends| (ends[0] + 1..ends[1]).map(move |cut| (ends[0], cut, ends[1])));
        let gains = cuts.filter(|(_, cut, _)| points[cut - 1] < points[*cut]).map(|(start, cut, end)| {
            let weight = (cut - start) as f64 * (end - cut) as f64 / (end - start) as f64;
            (weight * (mean(cut, end) - mean(start, cut)).powi(2), cut)
        });
        let Some((_, cut)) = gains.max_by(|one, other| one.0.total_cmp(&other.0)) else { break };
        ends.insert(ends.partition_point(|end| *end < cut), cut);
    }
    for _ in 0..ITERATIONS_MAX {
        let bounds = ends.windows(3).map(|ends| (mean(ends[0], ends[1]) + mean(ends[1], ends[2])) / 2.0);
        let cuts = bounds.map(|bound| points.partition_point(|point| point - middle <= bound));
        let moved: Vec<_> = [0].into_iter().chain(cuts).chain([points.len()]).collect();
        if moved == ends || !moved.is_sorted_by(|one, other| one < other) {
            break;
        }
        ends = moved;
    }
    ends[1..ends.len() - 1].iter().map(|end| points[end - 1]).collect()
}
