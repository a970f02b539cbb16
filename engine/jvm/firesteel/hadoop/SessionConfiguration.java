package firesteel.hadoop;

import java.io.InputStream;
import java.net.URL;
import java.util.Properties;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;
import org.apache.spark.sql.connect.SparkSession;
import scala.jdk.javaapi.CollectionConverters;

/** Hadoop's own Configuration, with a session's {@code spark.hadoop.*}. Its changes go to that session, so queries follow them. */
final class SessionConfiguration extends Configuration {
    private static final String PREFIX = "spark.hadoop.";

    /** As in Spark, all sessions have the same, until they are stopped. */
    private static SessionConfiguration shared;

    /** The last that has asked for it. */
    private volatile SparkSession session;

    private SessionConfiguration(SparkSession session) {
        CollectionConverters.asJava(session.conf().getAll()).forEach((key, value) -> {
            if (key.startsWith(PREFIX)) {
                super.set(key.substring(PREFIX.length()), value, "the session");
            }
        });
        this.session = session;
    }

    static synchronized Configuration of(SparkSession session) {
        if (shared == null || !shared.session.isUsable()) {
            shared = new SessionConfiguration(session);
        }

        shared.session = session;
        return shared;
    }

    /** Every setter ends here. The session comes first, because it may refuse. */
    @Override
    public void set(String name, String value, String source) {
        if (name != null && value != null) {
            session.conf().set(PREFIX + name.trim(), value);
        }
        super.set(name, value, source);
    }

    @Override
    public synchronized void unset(String name) {
        session.conf().unset(PREFIX + name);
        super.unset(name);
    }

    private synchronized void load(Runnable addResource) {
        var before = (Properties) getProps().clone();
        addResource.run();

        Properties after = getProps();
        for (String name : after.stringPropertyNames()) {
            if (!after.get(name).equals(before.get(name))) {
                session.conf().set(PREFIX + name, get(name));
            }
        }
    }

    @Override
    public void addResource(String name) {
        load(() -> super.addResource(name));
    }

    @Override
    public void addResource(String name, boolean isRestricted) {
        load(() -> super.addResource(name, isRestricted));
    }

    @Override
    public void addResource(URL url) {
        load(() -> super.addResource(url));
    }

    @Override
    public void addResource(URL url, boolean isRestricted) {
        load(() -> super.addResource(url, isRestricted));
    }

    @Override
    public void addResource(Path file) {
        load(() -> super.addResource(file));
    }

    @Override
    public void addResource(Path file, boolean isRestricted) {
        load(() -> super.addResource(file, isRestricted));
    }

    @Override
    public void addResource(InputStream in) {
        load(() -> super.addResource(in));
    }

    @Override
    public void addResource(InputStream in, boolean isRestricted) {
        load(() -> super.addResource(in, isRestricted));
    }

    @Override
    public void addResource(InputStream in, String name) {
        load(() -> super.addResource(in, name));
    }

    @Override
    public void addResource(InputStream in, String name, boolean isRestricted) {
        load(() -> super.addResource(in, name, isRestricted));
    }

    @Override
    public void addResource(Configuration other) {
        load(() -> super.addResource(other));
    }
}
