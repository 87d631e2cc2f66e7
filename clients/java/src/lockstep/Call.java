package lockstep;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.MissingNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.net.http.HttpRequest;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Decides, without I/O, which requests are sent again and what the caller is told. */
final class Call {
    static final String DAY = "First-Attempt-Day";
    private static final String KEY = "Idempotency-Key";
    private static final ObjectMapper JSON = new ObjectMapper();
    /** These writes take no id, so a repetition would act again. */
    private static final Pattern NOT_REPEATABLE = Pattern.compile("/v1/(keys|participant/order(/.+)?)");
    /** The field that makes each kind of request in a batch repeatable, where that field is optional. */
    private static final Map<String, String> ID_FIELDS = Map.of(
            "place", "clientOrderId", "change", "idempotencyKey", "cancel", "idempotencyKey", "cancelAll", "idempotencyKey",
            "status", "transaction_id", "limits", "transaction_id", "metadata", "transaction_id",
            "transfer", "transaction_id", "legs", "transaction_id");

    /** A single request, or one request of a batch. */
    private static final class Item {
        JsonNode request;
        /** The latest attempt's problem. */
        Problem problem;
        /** The latest attempt's entry in the results of a batch. */
        JsonNode result;
        /** Whether an attempt may have been executed. */
        boolean inDoubt;
    }

    final Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    final boolean isBatch;
    /** The ids of orders expire with the trading day. Each attempt therefore names the day of the first. */
    final boolean needsDay;
    /** The caller has named that day, so an earlier call may have executed the request. */
    private final boolean isResumed;
    private final boolean isWrite, isLedger, isRepeatable;
    private final byte[] body;
    private final List<Item> items = new ArrayList<>(), waiting = new ArrayList<>();
    private String id;
    /** Whether a web node has given a result for each request of the batch. */
    private boolean isAnswered;

    /** Gives an id to each request that lacks one. All attempts then use the same ids. */
    Call(HttpRequest request, byte[] body) {
        request.headers().map().forEach((name, values) -> headers.put(name, String.join(", ", values)));
        String path = request.uri().getRawPath();
        JsonNode fields = parse(body);
        this.body = body;
        isWrite = !request.method().equals("GET");
        isLedger = path.startsWith("/v1/wallet/");
        isRepeatable = !isWrite || !NOT_REPEATABLE.matcher(path).matches();
        isResumed = headers.containsKey(DAY);
        needsDay = isWrite && !isResumed && path.startsWith("/v1/order") && !path.equals("/v1/order/cancelAllAfter");
        // The web node explains what is wrong with an empty batch.
        isBatch = (path.equals("/v1/order/batch") || path.equals("/v1/wallet/bulk")) && !fields.path("requests").isEmpty();
        for (JsonNode each : isBatch ? fields.get("requests") : List.of(fields)) {
            Item item = new Item();
            item.request = each;
            items.add(item);
        }
        waiting.addAll(items);
        if (isBatch) {
            items.forEach(item -> ID_FIELDS.forEach((kind, field) -> {
                if (item.request.get(kind) instanceof ObjectNode terms && !terms.hasNonNull(field)) {
                    terms.put(field, UUID.randomUUID().toString());
                }
            }));
            return;
        }
        Stream<String> ownIds = Stream.of("clientOrderId", "transaction_id", "id").map(field -> fields.path(field).textValue());
        id = headers.getOrDefault(KEY, ownIds.filter(Objects::nonNull).findFirst().orElse(null));
        if (id == null && Routes.TAKES_KEY.matcher(request.method() + " " + path).matches()) {
            id = UUID.randomUUID().toString();
            headers.put(KEY, id);
        }
    }

    /** Returns a missing node for anything but JSON. */
    static JsonNode parse(byte[] body) {
        try {
            return JSON.readTree(body);
        } catch (IOException invalid) {
            return MissingNode.getInstance();
        }
    }

    /** The body of the next attempt. For a batch, it has only the requests that still lack an outcome. */
    byte[] nextBody() {
        return isBatch ? listAs("requests", waiting.stream().map(item -> item.request)) : body;
    }

    /** Notes the response to an attempt, or its problem. Returns the problem that calls for another attempt, or null. */
    Problem record(JsonNode response, Problem problem) {
        if (isBatch && problem == null && response.path("results").size() != waiting.size()) {
            problem = Problem.unknown("the response lacks results");
        }
        isAnswered |= problem == null;
        for (int nth = 0; nth < waiting.size(); nth++) {
            Item item = waiting.get(nth);
            item.result = isBatch && problem == null ? response.get("results").get(nth) : null;
            item.problem = item.result == null ? problem : Problem.of(item.result.path("error"), null);
        }
        waiting.removeIf(this::isOver);
        if (inDoubt()) {
            // A batch has one day, which must not advance while any of its requests is in doubt.
            waiting.removeIf(item -> item.problem.dayHasEnded());
        }
        // Resending only a part of the batch could put an order on the wrong side of the cancelAll.
        if (waiting.size() < items.size() && items.stream().anyMatch(item -> item.request.hasNonNull("cancelAll"))) {
            waiting.clear();
        }
        return waiting.isEmpty() ? null : waiting.get(0).problem;
    }

    private boolean isOver(Item item) {
        Problem problem = item.problem;
        if (problem == null) {
            item.inDoubt = false;
            return true;
        }
        if (problem.dayHasEnded()) {
            item.inDoubt |= isResumed;
            return item.inDoubt;
        }
        if (problem.leavesOpen()) {
            item.inDoubt = isWrite;
            return !isRepeatable;
        }
        // The ledger remembers a rejection under its id. A rejected order leaves its id free, so an earlier attempt can still succeed.
        if (isLedger && (problem.status() == 409 || problem.status() == 422)) {
            item.inDoubt = false;
        }
        return !problem.isRetryable();
    }

    boolean inDoubt() {
        return items.stream().anyMatch(item -> item.inDoubt);
    }

    /** Throws if the whole call has failed. A batch that may have had an effect has a result for each request instead. */
    void throwIfFailed() {
        Problem problem = items.get(0).problem;
        if (problem == null || isBatch && (isAnswered || inDoubt())) {
            return;
        }
        if (inDoubt()) {
            throw new LockstepException.OutcomeUnknown(id, headers.get(DAY), problem);
        }
        boolean isTransient = problem.isRetryable() || problem.status() >= 500 || problem.dayHasEnded();
        throw isTransient ? new LockstepException.Unavailable(problem) : new LockstepException.Rejected(problem);
    }

    /** Merges the results of all attempts. A request whose outcome is unknown has the status 504. */
    byte[] batchResults() {
        return listAs("results", items.stream().map(item -> {
            if (item.inDoubt) {
                return failure(Problem.unknown(item.request + " may have been executed: " + item.problem.detail()));
            }
            return item.result == null ? failure(item.problem) : item.result;
        }));
    }

    private static JsonNode failure(Problem problem) {
        ObjectNode result = JSON.createObjectNode().put("status", problem.status());
        result.putObject("error").put("status", problem.status()).put("code", problem.code()).put("detail", problem.detail())
                .put("field", problem.field()).put("operation", problem.operation());
        return result;
    }

    private static byte[] listAs(String name, Stream<JsonNode> entries) {
        ObjectNode object = JSON.createObjectNode();
        entries.forEach(object.putArray(name)::add);
        return object.toString().getBytes(StandardCharsets.UTF_8);
    }
}
