package org.apache.spark.util;

public class LongAccumulator extends AccumulatorV2<Long, Long> {
    private static final long serialVersionUID = 1;

    private long sum;
    private long count;
    private transient long sentSum;
    private transient long sentCount;

    @Override
    public boolean isZero() {
        return count == 0;
    }

    @Override
    public LongAccumulator copy() {
        var copy = new LongAccumulator();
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
    public void add(Long value) {
        add(value.longValue());
    }

    public void add(long value) {
        sum += value;
        count++;
    }

    @Override
    public void merge(AccumulatorV2<Long, Long> other) {
        var part = (LongAccumulator) other;
        sum += part.sum;
        count += part.count;
    }

    @Override
    public Long value() {
        return sum();
    }

    public long sum() {
        return sentSum + sum;
    }

    public long count() {
        return sentCount + count;
    }

    public double avg() {
        return (double) sum() / count();
    }
}
