package org.apache.spark.util;

public class DoubleAccumulator extends AccumulatorV2<Double, Double> {
    private static final long serialVersionUID = 1;

    private double sum;
    private long count;
    private transient double sentSum;
    private transient long sentCount;

    @Override
    public boolean isZero() {
        return count == 0;
    }

    @Override
    public DoubleAccumulator copy() {
        var copy = new DoubleAccumulator();
        copy.merge(this);
        return copy;
    }

    @Override
    public void reset() {
        sum = 0;
        count = 0;
    }

    @Override
    public void noteSent() {
        sentSum += sum;
        sentCount += count;
    }

    @Override
    public void add(Double value) {
        add(value.doubleValue());
    }

    public void add(double value) {
        sum += value;
        count++;
    }

    @Override
    public void merge(AccumulatorV2<Double, Double> other) {
        var part = (DoubleAccumulator) other;
        sum += part.sum;
        count += part.count;
    }

    @Override
    public Double value() {
        return sum();
    }

    public double sum() {
        return sentSum + sum;
    }

    public long count() {
        return sentCount + count;
    }

    public double avg() {
        return sum() / count();
    }
}
