package lockstep;

/** A call that did not succeed. It is unchecked so that it passes through the generated code unchanged. */
public abstract sealed class LockstepException extends RuntimeException {
    private LockstepException(String message) {
        super(message);
    }

    /** The request was not executed, and repeating it will not help. */
    public static final class Rejected extends LockstepException {
        public final int status;
        public final String code;
        /** The field at fault, or null. */
        public final String field;

        Rejected(Problem problem) {
            super(problem.code() + ": " + problem.detail());
            status = problem.status();
            code = problem.code();
            field = problem.field();
        }
    }

    /** The request was not executed, because no web node could serve it in time. */
    public static final class Unavailable extends LockstepException {
        Unavailable(Problem problem) {
            super(problem.detail());
        }
    }

    /**
     * The request may have been executed, or may still be. Repeat it with the same {@link #id} and, for an order, with
     * {@link #firstAttemptDay}. A lookup that finds nothing is not final.
     */
    public static final class OutcomeUnknown extends LockstepException {
        public final String id;
        public final String firstAttemptDay;

        OutcomeUnknown(String id, String firstAttemptDay, Problem problem) {
            super("the request " + id + " may have been executed: " + problem.detail());
            this.id = id;
            this.firstAttemptDay = firstAttemptDay;
        }
    }
}
