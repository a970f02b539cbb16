package firesteel;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.Map;
import java.util.function.IntFunction;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoder;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoders;
import org.apache.spark.sql.catalyst.encoders.RowEncoder$;
import org.apache.spark.sql.connect.client.arrow.ArrowDeserializers$;
import org.apache.spark.sql.connect.client.arrow.ArrowDeserializers.Deserializer;
import org.apache.spark.sql.connect.client.arrow.ArrowSerializer$;
import org.apache.spark.sql.connect.client.arrow.ArrowSerializer.Serializer;
import org.apache.spark.sql.connect.client.arrow.ScalaCollectionUtils;
import org.apache.spark.sql.util.ArrowUtils;
import org.sparkproject.org.apache.arrow.vector.BaseIntVector;
import org.sparkproject.org.apache.arrow.vector.DecimalVector;
import org.sparkproject.org.apache.arrow.vector.FieldVector;
import scala.Option;
import scala.collection.immutable.ArraySeq;
import scala.collection.immutable.VectorMap;
import scala.jdk.javaapi.CollectionConverters;
import scala.reflect.ClassTag;

/** Where the client's conversions between Arrow and objects differ from classic Spark's. Each level of a value passes here. */
public final class Conversions {
    private Conversions() {}

    /** For an argument of a UDF that has no encoder. Unlike in a Dataset's rows, its arrays are immutable. */
    public static AgnosticEncoder<?> argumentEncoder(FieldVector vector) {
        return withImmutableArrays(encoderOf(vector));
    }

    private static AgnosticEncoder<?> withImmutableArrays(AgnosticEncoder<?> encoder) {
        if (encoder instanceof AgnosticEncoders.IterableEncoder<?, ?> list) {
            return list.copy(ClassTag.apply(ArraySeq.class), withImmutableArrays(list.element()), true, false);
        }
        if (encoder instanceof AgnosticEncoders.MapEncoder<?, ?, ?> map) {
            return map.copy(map.clsTag(), withImmutableArrays(map.keyEncoder()), withImmutableArrays(map.valueEncoder()), true);
        }
        if (encoder instanceof AgnosticEncoders.RowEncoder row) {
            return row.copy(row.fields().toList().map(field -> field.copy(
                    field.name(), withImmutableArrays(field.enc()), true, field.metadata(), Option.empty(), Option.empty())));
        }
        return encoder;
    }

    private static AgnosticEncoder<?> encoderOf(FieldVector vector) {
        return RowEncoder$.MODULE$.encoderForDataType(ArrowUtils.fromArrowField(vector.getField()), false);
    }

    public static Deserializer<Object> deserializerFor(ArrowDeserializers$ self, AgnosticEncoder<?> encoder, Object data, String zone) {
        if (encoder instanceof AgnosticEncoders.JavaBeanEncoder<?> bean) {
            return Beans.deserializer(bean, data, zone);
        }
        if (!(data instanceof FieldVector vector)) {
            return self.deserializerForOriginal(encoder, data, zone);
        }
        if (encoder instanceof AgnosticEncoders.UnboundRowEncoder$) {
            return self.deserializerForOriginal(encoderOf(vector), vector, zone);
        }
        if (encoder instanceof AgnosticEncoders.OptionEncoder<?> option) {
            var element = deserializerFor(self, option.elementEncoder(), vector, zone);
            return deserializer(row -> Option.apply(vector.isNull(row) ? null : element.get(row)));
        }

        // The client looks for the enumeration without the user's jars.
        if (encoder instanceof AgnosticEncoders.ScalaEnumEncoder<?, ?> named) {
            var values = ScalaValues.enumeration(named.parent());
            return deserializer(row -> vector.isNull(row) ? null : values.withName(vector.getObject(row).toString()));
        }

        // The client casts each map to an immutable one.
        if (encoder instanceof AgnosticEncoders.MapEncoder<?, ?, ?> map
                && scala.collection.mutable.Map.class.isAssignableFrom(map.clsTag().runtimeClass())) {
            var immutable = map.copy(ClassTag.apply(VectorMap.class), map.keyEncoder(), map.valueEncoder(), true);
            var entries = deserializerFor(self, immutable, vector, zone);
            scala.collection.MapFactory<?> factory = ScalaCollectionUtils.getMapCompanion(map.clsTag());
            return deserializer(row -> vector.isNull(row) ? null : factory.from((VectorMap<?, ?>) entries.get(row)));
        }

        // Spark casts a whole number to the encoder's DECIMAL, whose scale shows.
        if (encoder instanceof AgnosticEncoders.ScalaDecimalEncoder decimal && vector instanceof BaseIntVector) {
            var inJava = deserializerFor(self, new AgnosticEncoders.JavaDecimalEncoder(decimal.dt(), false), vector, zone);
            return deserializer(row -> vector.isNull(row) ? null : scala.math.BigDecimal.exact((BigDecimal) inJava.get(row)));
        }
        if (encoder instanceof AgnosticEncoders.JavaDecimalEncoder decimal && vector instanceof BaseIntVector numbers) {
            int scale = decimal.dt().scale();
            return deserializer(row -> vector.isNull(row) ? null : BigDecimal.valueOf(numbers.getValueAsLong(row)).setScale(scale));
        }

        var plain = self.deserializerForOriginal(encoder, vector, zone);
        if (!encoder.isPrimitive()) {
            return plain;
        }
        return deserializer(row -> {
            // Scala would unbox it to 0.
            if (vector.isNull(row)) {
                throw new NullPointerException("[NOT_NULL_ASSERT_VIOLATION] `" + vector.getName()
                        + "` is NULL, which a primitive type cannot hold; use an Option or a boxed type");
            }
            return plain.get(row);
        });
    }

    static Deserializer<Object> deserializer(IntFunction<Object> read) {
        return new Deserializer<>() {
            @Override
            public Object get(int row) {
                return read.apply(row);
            }
        };
    }

    /** A Row may hold Java's maps and either kind of dates and decimals. */
    public static Serializer serializerFor(ArrowSerializer$ self, AgnosticEncoder<?> encoder, Object vector) {
        if (encoder instanceof AgnosticEncoders.JavaBeanEncoder<?> bean) {
            return Beans.serializer(bean, vector);
        }
        if (encoder instanceof AgnosticEncoders.ProductEncoder<?> product) {
            return ScalaValues.unboxing(product, self.serializerForOriginal(encoder, vector));
        }

        boolean hasLenientKind = encoder instanceof AgnosticEncoders.DateEncoder
                || encoder instanceof AgnosticEncoders.TimestampEncoder
                || encoder instanceof AgnosticEncoders.LocalDateEncoder
                || encoder instanceof AgnosticEncoders.InstantEncoder
                || encoder instanceof AgnosticEncoders.JavaDecimalEncoder;
        AgnosticEncoder<?> lenient = hasLenientKind ? RowEncoder$.MODULE$.encoderForDataType(encoder.dataType(), true) : encoder;

        if (!(encoder instanceof AgnosticEncoders.MapEncoder<?, ?, ?> maps) || Map.class.isAssignableFrom(maps.clsTag().runtimeClass())) {
            return self.serializerForOriginal(lenient, vector);
        }

        // The client casts each map to an immutable one.
        Serializer plain = self.serializerForOriginal(encoder, vector);
        return new Serializer() {
            @Override
            public void write(int row, Object value) {
                var entries = value instanceof Map<?, ?> map ? CollectionConverters.asScala(map) : (scala.collection.Map<?, ?>) value;
                boolean fits = entries == null || entries instanceof scala.collection.immutable.Map;
                plain.write(row, fits ? entries : VectorMap.from(entries));
            }
        };
    }

    public static void setDecimal(ArrowSerializer$ self, DecimalVector vector, int row, BigDecimal value) {
        BigDecimal rounded = value.setScale(vector.getScale(), RoundingMode.HALF_UP);
        if (rounded.precision() > vector.getPrecision()) {
            throw new ArithmeticException("[NUMERIC_VALUE_OUT_OF_RANGE] %s does not fit DECIMAL(%d, %d); declare a wider type"
                    .formatted(value, vector.getPrecision(), vector.getScale()));
        }
        self.setDecimalOriginal(vector, row, rounded);
    }
}
