/** Runs the programs that its arguments name, so that they share the start of a JVM. */
public class Several {
    public static void main(String[] names) throws Exception {
        for (String name : names) {
            System.out.println("== " + name);
            try {
                var main = Class.forName(name).getMethod("main", String[].class);
                main.invoke(null, (Object) new String[0]);
            } catch (java.lang.reflect.InvocationTargetException failed) {
                failed.getCause().printStackTrace(System.out);
            }
        }
    }
}
