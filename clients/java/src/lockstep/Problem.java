package lockstep;

import com.fasterxml.jackson.databind.JsonNode;

/** Why an attempt failed: the body of an error response, or its equivalent if there was no response. */
record Problem(int status, String code, String detail, String field, Integer operation, String requestId) {
    /** Returns null if the JSON is not an error of a web node. */
    static Problem of(JsonNode json, String requestId) {
        if (!json.path("status").isInt() || !json.path("code").isTextual()) {
            return null;
        }
        Integer operation = json.path("operation").isInt() ? Integer.valueOf(json.get("operation").asInt()) : null;
        return new Problem(json.get("status").asInt(), json.get("code").asText(), json.path("detail").asText(), json.path("field").textValue(),
                operation, requestId);
    }

    static Problem unknown(String detail) {
        return new Problem(504, "outcomeUnknown", detail, null, null, null);
    }

    static Problem notSent(String detail) {
        return new Problem(503, "exchangeUnreachable", detail, null, null, null);
    }

    /** Whether a web node responds with this status before it executes anything. */
    boolean isRetryable() {
        return status == 408 || status == 429 || status == 503;
    }

    /** Whether the attempt may have been executed. */
    boolean leavesOpen() {
        return !isRetryable() && (status >= 500 || code.equals("requestInProgress"));
    }

    boolean dayHasEnded() {
        return code.equals("tradingDayEnded");
    }
}
