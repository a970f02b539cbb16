package firesteel;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.apache.spark.sql.RowFactory;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoders.EncoderField;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoders.JavaBeanEncoder;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoders.RowEncoder;
import org.apache.spark.sql.connect.client.arrow.ArrowDeserializers$;
import org.apache.spark.sql.connect.client.arrow.ArrowDeserializers.Deserializer;
import org.apache.spark.sql.connect.client.arrow.ArrowSerializer$;
import org.apache.spark.sql.connect.client.arrow.ArrowSerializer.Serializer;
import org.sparkproject.org.apache.arrow.vector.FieldVector;
import org.sparkproject.org.apache.arrow.vector.VectorSchemaRoot;
import scala.jdk.javaapi.CollectionConverters;

/** The client's own conversion of beans finds no generic property, and calls setters with NULLs. */
final class Beans {
    private record Property(Method setter, Deserializer<Object> values) {}

    private Beans() {}

    static Serializer serializer(JavaBeanEncoder<?> encoder, Object vectors) {
        Class<?> type = encoder.clsTag().runtimeClass();
        List<Method> getters = CollectionConverters.asJava(encoder.fields().toList().map(field -> getter(type, field)));
        Serializer rows = ArrowSerializer$.MODULE$.serializerFor(new RowEncoder(encoder.fields()), vectors);

        return new Serializer() {
            @Override
            public void write(int index, Object bean) {
                var values = getters.stream().map(getter -> reflect(type, () -> getter.invoke(bean)));
                rows.write(index, bean == null ? null : RowFactory.create(values.toArray()));
            }
        };
    }

    static Deserializer<Object> deserializer(JavaBeanEncoder<?> encoder, Object vectors, String zone) {
        Class<?> type = encoder.clsTag().runtimeClass();
        var constructor = reflect(type, type::getConstructor);
        List<FieldVector> columns =
                vectors instanceof FieldVector struct ? struct.getChildrenFromFields() : ((VectorSchemaRoot) vectors).getFieldVectors();

        var properties = new ArrayList<Property>();
        for (EncoderField field : CollectionConverters.asJava(encoder.fields())) {
            if (field.writeMethod().isDefined()) {
                var values = ArrowDeserializers$.MODULE$.deserializerFor(field.enc(), column(columns, field.name()), zone);
                properties.add(new Property(setter(type, field), values));
            }
        }

        return Conversions.deserializer(row -> {
            boolean isNull = vectors instanceof FieldVector struct && struct.isNull(row);
            return isNull ? null : reflect(type, () -> filled(constructor.newInstance(), properties, row));
        });
    }

    private static FieldVector column(List<FieldVector> columns, String name) {
        var found = columns.stream().filter(column -> column.getName().equalsIgnoreCase(name)).toList();
        if (found.size() != 1) {
            throw new IllegalArgumentException("the bean needs one column `" + name + "`, and there are " + found.size());
        }
        return found.get(0);
    }

    /** For a NULL, a field keeps its initial value, as in classic Spark. */
    private static Object filled(Object bean, List<Property> properties, int row) throws ReflectiveOperationException {
        for (Property property : properties) {
            Object value = property.values.get(row);
            if (value != null) {
                property.setter.invoke(bean, value);
            }
        }
        return bean;
    }

    private static Method getter(Class<?> type, EncoderField field) {
        return reflect(type, () -> type.getMethod(field.readMethod().get()));
    }

    private static Method setter(Class<?> type, EncoderField field) {
        return reflect(type, () -> type.getMethod(field.writeMethod().get(), getter(type, field).getReturnType()));
    }

    private static <T> T reflect(Class<?> type, Callable<T> step) {
        try {
            return step.call();
        } catch (RuntimeException error) {
            throw error;
        } catch (Exception error) {
            throw new IllegalArgumentException("cannot convert the bean " + type.getName(), error);
        }
    }
}
