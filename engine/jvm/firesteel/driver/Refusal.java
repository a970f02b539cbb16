package firesteel.driver;

/** Why a jar does not start. */
final class Refusal extends Exception {
    private static final long serialVersionUID = 1;

    Refusal(String cause, String hint) {
        super(cause + "\nhint: " + hint);
    }
}
