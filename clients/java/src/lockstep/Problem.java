package lockstep;

import com.fasterxml.jackson.databind.JsonNode;

/** Why an attempt failed: the body of an error response, or its equivalent if there was no response. */
record Problem(int status, String code, String detail, String field) {
    /** Returns null if the JSON is not an error of a web node. */
    static Problem of(JsonNode json) {
        if (!json.path("status").isInt() || !json.path("code").isTextual()) {
            return null;
        }
        return new Problem(json.get("status").asInt(), json.get("code").asText(), json.path("detail").asText(), json.path("field").textValue());
    }

    static Problem unknown(String detail) {
        return new Problem(504, "outcomeUnknown", detail, null);
    }

    static Problem notSent(String detail) {
        return new Problem(503, "exchangeUnreachable", detail, null);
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
