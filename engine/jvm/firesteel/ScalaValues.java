package firesteel;

import java.lang.invoke.MethodType;
import java.lang.reflect.Method;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoders.ProductEncoder;
import org.apache.spark.sql.connect.client.arrow.ArrowSerializer.Serializer;
import scala.Enumeration;
import scala.Product;
import scala.reflect.NameTransformer;

/** Enumerations and value classes, which the client's conversions fail at. */
final class ScalaValues {
    private ScalaValues() {}

    static Enumeration enumeration(Class<?> module) {
        try {
            return (Enumeration) module.getField("MODULE$").get(null);
        } catch (ReflectiveOperationException error) {
            throw new IllegalArgumentException("the enumeration " + module.getName() + " is not a top-level object, or one inside such", error);
        }
    }

    /** The column of a field that extends AnyVal has the type inside. Its getter gives that, and {@code productElement} a box. */
    static Serializer unboxing(ProductEncoder<?> encoder, Serializer plain) {
        return new Serializer() {
            private Method[] getters;
            private boolean hasValueClass;

            @Override
            public void write(int index, Object value) {
                if (getters == null && value instanceof Product first) {
                    getters = new Method[encoder.fields().size()];
                    for (int at = 0; at < getters.length; at++) {
                        getters[at] = getterOfValueClass(first, at, encoder.fields().apply(at).name());
                        hasValueClass |= getters[at] != null;
                    }
                }
                plain.write(index, hasValueClass && value != null ? new Unboxed((Product) value, getters) : value);
            }
        };
    }

    /** Null for any other field. A box is never null. */
    private static Method getterOfValueClass(Product product, int at, String name) {
        try {
            Method getter = product.getClass().getMethod(NameTransformer.encode(name));
            Object element = product.productElement(at);
            Class<?> declared = MethodType.methodType(getter.getReturnType()).wrap().returnType();
            return element == null || declared.isInstance(element) ? null : getter;
        } catch (NoSuchMethodException isPrivate) {
            return null;
        }
    }

    private record Unboxed(Product product, Method[] getters) implements Product {
        @Override
        public Object productElement(int at) {
            try {
                return getters[at] == null ? product.productElement(at) : getters[at].invoke(product);
            } catch (ReflectiveOperationException error) {
                throw new IllegalArgumentException("cannot read " + getters[at], error);
            }
        }

        @Override
        public int productArity() {
            return product.productArity();
        }

        @Override
        public boolean canEqual(Object other) {
            return false;
        }
    }
}
