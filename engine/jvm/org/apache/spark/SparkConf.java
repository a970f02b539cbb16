package org.apache.spark;

import firesteel.driver.Sessions;
import java.io.Serializable;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Collectors;
import scala.Option;
import scala.Tuple2;

/** The client has only an empty class of this name. */
public class SparkConf implements Cloneable, Serializable {
    private static final long serialVersionUID = 1;

    private final Map<String, String> settings = new ConcurrentSkipListMap<>();

    public SparkConf() {
        this(true);
    }

    public SparkConf(boolean loadDefaults) {
        if (!loadDefaults) {
            return;
        }

        settings.putAll(Sessions.submittedSettings());
        System.getProperties().stringPropertyNames().forEach(key -> settings.put(key, System.getProperty(key)));
        settings.keySet().removeIf(key -> !key.startsWith("spark.") || key.equals("spark.remote"));
    }

    public SparkConf set(String key, String value) {
        settings.put(key, value);
        return this;
    }

    public SparkConf setIfMissing(String key, String value) {
        settings.putIfAbsent(key, value);
        return this;
    }

    public SparkConf setAll(scala.collection.Iterable<Tuple2<String, String>> pairs) {
        pairs.foreach(pair -> set(pair._1(), pair._2()));
        return this;
    }

    public SparkConf setMaster(String master) {
        return set("spark.master", master);
    }

    public SparkConf setAppName(String name) {
        return set("spark.app.name", name);
    }

    public SparkConf setExecutorEnv(String name, String value) {
        return set("spark.executorEnv." + name, value);
    }

    /** Rows travel as Arrow, so this has nothing to tune. */
    public SparkConf registerKryoClasses(Class<?>[] classes) {
        return this;
    }

    public SparkConf remove(String key) {
        settings.remove(key);
        return this;
    }

    public boolean contains(String key) {
        return settings.containsKey(key);
    }

    public String get(String key) {
        if (!contains(key)) {
            throw new NoSuchElementException(key);
        }
        return settings.get(key);
    }

    public String get(String key, String otherwise) {
        return settings.getOrDefault(key, otherwise);
    }

    public Option<String> getOption(String key) {
        return Option.apply(settings.get(key));
    }

    public int getInt(String key, int otherwise) {
        return contains(key) ? Integer.parseInt(get(key).trim()) : otherwise;
    }

    public long getLong(String key, long otherwise) {
        return contains(key) ? Long.parseLong(get(key).trim()) : otherwise;
    }

    public double getDouble(String key, double otherwise) {
        return contains(key) ? Double.parseDouble(get(key).trim()) : otherwise;
    }

    public boolean getBoolean(String key, boolean otherwise) {
        return contains(key) ? Boolean.parseBoolean(get(key).trim()) : otherwise;
    }

    public String getAppId() {
        return get("spark.app.id");
    }

    public Tuple2<String, String>[] getAll() {
        return getAllWithPrefix("");
    }

    /** The keys lose the prefix. */
    @SuppressWarnings("unchecked")
    public Tuple2<String, String>[] getAllWithPrefix(String prefix) {
        return settings.keySet().stream()
                .filter(key -> key.startsWith(prefix))
                .map(key -> new Tuple2<>(key.substring(prefix.length()), get(key)))
                .toArray(Tuple2[]::new);
    }

    public String toDebugString() {
        return settings.entrySet().stream()
                .map(pair -> pair.toString().matches("(?is).*(secret|password|token|key).*") ? pair.getKey() + "=***" : pair.toString())
                .collect(Collectors.joining("\n"));
    }

    @Override
    public SparkConf clone() {
        var copy = new SparkConf(false);
        copy.settings.putAll(settings);
        return copy;
    }
}
