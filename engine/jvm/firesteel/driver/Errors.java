package firesteel.driver;

import org.apache.spark.SparkThrowableHelper$;
import org.apache.spark.connect.proto.FetchErrorDetailsResponse;
import org.apache.spark.sql.connect.client.GrpcExceptionConverter$;
import scala.collection.immutable.Map;
import scala.collection.immutable.Seq;

/** Gives exceptions the driver's text. The client would fill a template of its own, and fail where it has none. */
public final class Errors {
    private static final ThreadLocal<String> MESSAGE = new ThreadLocal<>();

    private Errors() {}

    public static Throwable errorsToThrowable(GrpcExceptionConverter$ self, int index, Seq<FetchErrorDetailsResponse.Error> errors) {
        String outer = MESSAGE.get();
        MESSAGE.set(errors.apply(index).getMessage());
        try {
            return self.errorsToThrowableOriginal(index, errors);
        } finally {
            MESSAGE.set(outer);
        }
    }

    public static String getMessage(SparkThrowableHelper$ self, String condition, Map<String, String> parameters, String context) {
        String message = MESSAGE.get();
        return message != null ? message : self.getMessageOriginal(condition, parameters, context);
    }
}
