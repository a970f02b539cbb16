package org.apache.spark;

/** Tells a function its partition. */
public final class TaskContext {
    private static final ThreadLocal<TaskContext> CURRENT = new ThreadLocal<>();

    private final int partition;

    private TaskContext(int partition) {
        this.partition = partition;
    }

    public static void begin(int partition) {
        CURRENT.set(new TaskContext(partition));
    }

    /** Null in the driver. */
    public static TaskContext get() {
        return CURRENT.get();
    }

    public static int getPartitionId() {
        return get() == null ? 0 : get().partition;
    }

    public int partitionId() {
        return partition;
    }
}
