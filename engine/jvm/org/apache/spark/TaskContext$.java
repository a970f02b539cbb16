package org.apache.spark;

/** The companion object, which Scala code calls. */
public final class TaskContext$ {
    public static final TaskContext$ MODULE$ = new TaskContext$();

    public TaskContext get() {
        return TaskContext.get();
    }

    public int getPartitionId() {
        return TaskContext.getPartitionId();
    }
}
