package lockstep;

/** A call that did not succeed. It is unchecked so that it passes through the generated code unchanged. */
public abstract sealed class LockstepException extends RuntimeException {
    /** The last attempt's X-Request-Id, with which an operator finds it in the web node's log. It is null without a response. */
    public final String requestId;

    private LockstepException(String message, Problem problem) {
        super(message);
        requestId = problem.requestId();
    }

    /** The request was not executed, and repeating it will not help. */
    public static final class Rejected extends LockstepException {
        public final int status;
        public final String code;
        /** The field at fault, or null. */
        public final String field;
        /** The failed operation of a group, counted from 1, or null. */
        public final Integer operation;

        Rejected(Problem problem) {
            super(problem.code() + ": " + problem.detail(), problem);
            status = problem.status();
            code = problem.code();
            field = problem.field();
            operation = problem.operation();
        }
    }

    /** The request was not executed, because no web node could serve it in time. */
    public static final class Unavailable extends LockstepException {
        Unavailable(Problem problem) {
            super(problem.detail(), problem);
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
            super("the request " + id + " may have been executed: " + problem.detail(), problem);
            this.id = id;
            this.firstAttemptDay = firstAttemptDay;
        }
    }
}
