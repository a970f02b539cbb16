package firesteel;

import com.twitter.chill.KryoPool;
import com.twitter.chill.ScalaKryoInstantiator;
import org.apache.spark.sql.catalyst.encoders.Codec;
import org.apache.spark.sql.catalyst.encoders.JavaSerializationCodec;
import org.apache.spark.sql.catalyst.encoders.KryoSerializationCodec$;
import org.apache.spark.util.SparkSerDeUtils$;

/** For {@code Encoders.javaSerialization} and {@code Encoders.kryo}, with the classes of the user's jars. */
public final class Codecs {
    private Codecs() {}

    public static Object decode(JavaSerializationCodec<?> self, byte[] bytes) {
        return bytes == null ? null : SparkSerDeUtils$.MODULE$.deserialize(bytes, Thread.currentThread().getContextClassLoader());
    }

    public static Codec<Object, byte[]> apply(KryoSerializationCodec$ self) {
        var pool = KryoPool.withByteArrayOutputStream(1, new ScalaKryoInstantiator().setThreadContextClassLoader());
        return new Codec<>() {
            @Override
            public byte[] encode(Object value) {
                return value == null ? null : pool.toBytesWithClass(value);
            }

            @Override
            public Object decode(byte[] bytes) {
                return bytes == null ? null : pool.fromBytes(bytes);
            }
        };
    }
}
