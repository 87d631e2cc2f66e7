package lockstep;

import com.fasterxml.jackson.databind.JsonNode;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Pattern;
import javax.net.ssl.SSLHandshakeException;
import lockstep.web.ApiClient;

/**
 * Adds the rules for retries to the generated client of the web API, as in {@code new WalletApi(lockstep)}. It is safe for
 * concurrent use.
 *
 * <p>A call is repeated with the same ids, at one web node after the other, until it has an outcome or throws a
 * {@link LockstepException}. Any other exception from a write, as after an interrupt, leaves its outcome unknown.
 *
 * <p>The response to a batch has the header First-Attempt-Day if its orders carried one. Pass it on when you repeat those whose
 * status is 504.
 */
public final class Lockstep extends ApiClient {
    /** An outdated trading day is safe, but would turn the first lost response into an unknown outcome. */
    private static final Duration DAY_CACHE_TIME = Duration.ofMinutes(10);

    /** The addresses that hide a token from the network. Names are not looked up, since the answer can change. */
    private static final Pattern SAFE_ADDRESS = Pattern.compile(
            "https://.+|http://((?i:localhost)|127(\\.(25[0-5]|2[0-4]\\d|1?\\d?\\d)){3}|\\[(::|(0:){7})1])(:\\d+)?(/.*)?");

    private record TradingDay(String value, long expiryNanos) {}

    private final List<String> addresses;
    private final String token;
    private final Duration patience, timeout;
    private final HttpClient base;
    private volatile boolean allowsUnencrypted;
    private volatile int currentNode;
    private volatile TradingDay day;

    /** Repeats a call for 30 seconds, and gives each attempt 10. An address looks like {@code https://web-1:8080}. */
    public Lockstep(List<String> addresses, String token) {
        this(addresses, token, Duration.ofSeconds(30), Duration.ofSeconds(10), HttpClient.newBuilder());
    }

    /** Repeats a call for {@code patience}, and gives each attempt {@code timeout}. {@code http} sets TLS and proxies. */
    public Lockstep(List<String> addresses, String token, Duration patience, Duration timeout, HttpClient.Builder http) {
        if (addresses.isEmpty() || !addresses.stream().allMatch(address -> address.matches("https?://.+"))) {
            throw new IllegalArgumentException(addresses + " are not addresses of web nodes: write them as in http://127.0.0.1:8080");
        }
        this.addresses = addresses.stream().map(address -> address.replaceAll("/+$", "")).toList();
        this.token = token;
        this.patience = patience;
        this.timeout = timeout;
        // A redirect could lead the token to an address without TLS.
        http.followRedirects(HttpClient.Redirect.NEVER);
        // Connecting times out first, because only that timeout proves that nothing was sent.
        base = http.version(HttpClient.Version.HTTP_1_1).connectTimeout(timeout.dividedBy(2)).build();
        if (base.authenticator().isPresent() && Runtime.version().feature() < 24) {
            throw new IllegalArgumentException("before Java 24, an HttpClient with an Authenticator drops the token from its requests: "
                    + "upgrade Java, or let the proxy admit this host without a password");
        }
        updateBaseUri("http://lockstep");
    }

    /**
     * Sends the token to {@code http://} addresses beyond loopback, where anybody on the path can read it. Without this, a call to
     * such an address throws an {@link IllegalStateException} and sends nothing.
     */
    public Lockstep allowUnencrypted() {
        allowsUnencrypted = true;
        return this;
    }

    private void checkEncryption(HttpRequest request) {
        boolean hasToken = token != null || request.headers().firstValue("Authorization").isPresent();
        for (String address : addresses) {
            if (hasToken && !allowsUnencrypted && !SAFE_ADDRESS.matcher(address).matches()) {
                throw new IllegalStateException("nothing was sent, since the token would cross the network to " + address
                        + " unencrypted: use the web node's https:// address. On a private link, allowUnencrypted() sends it anyway");
            }
        }
    }

    @Override
    public HttpClient getHttpClient() {
        return new InterceptingHttpClient(base, (request, body) -> new Attempts().run(request, body));
    }

    /** The attempts of one call. */
    private final class Attempts {
        private final long deadlineNanos = System.nanoTime() + patience.toNanos();
        private int node = currentNode, failures;
        /** The latest response, if the latest attempt got one. */
        private HttpResponse<byte[]> response;
        private JsonNode json;

        InterceptingHttpClient.Reply run(HttpRequest request, byte[] body) throws InterruptedException {
            checkEncryption(request);
            Call call = new Call(request, body);
            URI uri = request.uri();
            String target = uri.getRawPath() + (uri.getRawQuery() == null ? "" : "?" + uri.getRawQuery());
            if (call.needsDay) {
                learnDay();
            }
            Problem problem;
            do {
                // While no earlier attempt is in doubt, the call can start afresh on a new day.
                if (call.needsDay && !call.inDoubt() && day.value() != null) {
                    call.headers.put(Call.DAY, day.value());
                }
                problem = send(request.method(), target, call.headers, call.nextBody());
                problem = call.record(json, problem);
            } while (problem != null && pause(problem));
            call.throwIfFailed();
            if (!call.isBatch) {
                return new InterceptingHttpClient.Reply(response.statusCode(), response.headers(), response.body());
            }
            var headers = new HashMap<>(Map.of("Content-Type", List.of("application/json")));
            if (call.headers.containsKey(Call.DAY)) {
                headers.put(Call.DAY, List.of(call.headers.get(Call.DAY)));
            }
            return new InterceptingHttpClient.Reply(200, HttpHeaders.of(headers, (name, value) -> true), call.batchResults());
        }

        private boolean knowsDay() {
            TradingDay known = day;
            return known != null && System.nanoTime() - known.expiryNanos() < 0;
        }

        private void learnDay() throws InterruptedException {
            while (!knowsDay()) {
                Problem problem = send("GET", "/v1/time", Map.of(), new byte[0]);
                if (problem != null && !knowsDay() && !pause(problem)) {
                    throw new LockstepException.Unavailable(problem);
                }
            }
        }

        /** Makes one attempt, and returns its problem or null. */
        private Problem send(String method, String target, Map<String, String> headers, byte[] body) throws InterruptedException {
            String address = addresses.get(node);
            var request = HttpRequest.newBuilder(URI.create(address + target)).method(method, HttpRequest.BodyPublishers.ofByteArray(body));
            headers.forEach(request::header);
            if (token != null) {
                request.setHeader("Authorization", "Bearer " + token);
            }
            response = null;
            // A request's own timeout would not cover a body that stalls.
            var pending = base.sendAsync(request.build(), HttpResponse.BodyHandlers.ofByteArray());
            try {
                response = pending.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
            } catch (TimeoutException late) {
                return Problem.unknown(address + ": no response within " + timeout);
            } catch (ExecutionException failed) {
                Throwable cause = failed.getCause();
                boolean isUnsent = cause instanceof ConnectException || cause instanceof HttpConnectTimeoutException
                        || cause instanceof SSLHandshakeException;
                return isUnsent ? Problem.notSent(address + ": " + cause) : Problem.unknown(address + ": " + cause);
            } finally {
                pending.cancel(true);
            }
            json = Call.parse(response.body());
            boolean isTable = method.equals("GET") && header("Content-Type").startsWith("text/csv");
            boolean isSuccess = response.statusCode() < 300 && (isTable || json.isObject());
            String reportedDay = response.headers().firstValue("Trading-Day").orElse(null);
            if (reportedDay != null || isSuccess) {
                day = new TradingDay(reportedDay, System.nanoTime() + DAY_CACHE_TIME.toNanos());
            }
            if (isSuccess) {
                return null;
            }
            Problem problem = Problem.of(json, response.headers().firstValue("X-Request-Id").orElse(null));
            // A proxy may have passed the request on, whatever its own status says.
            return problem != null ? problem : Problem.unknown(address + ": the response with status " + response.statusCode() + " is not from a web node");
        }

        private String header(String name) {
            return response == null ? "" : response.headers().firstValue(name).orElse("");
        }

        /** Chooses the next web node and waits. Returns false if there is no time for another attempt. */
        private boolean pause(Problem problem) throws InterruptedException {
            failures++;
            // A key's rate limit is no reason to leave a web node.
            boolean isLimited = problem.code().equals("tooManyRequests");
            if (!isLimited) {
                currentNode = node = (node + 1) % addresses.size();
            }
            // The jitter keeps clients from returning all at once.
            long longest = Math.min(10L << Math.min(failures, 10), 1000);
            long millis = ThreadLocalRandom.current().nextLong(longest / 2, longest);
            if ((isLimited || failures % addresses.size() == 0) && header("Retry-After").matches("\\d{1,6}")) {
                millis = Math.max(millis, 1000 * Long.parseLong(header("Retry-After")));
            }
            if (TimeUnit.MILLISECONDS.toNanos(millis) >= deadlineNanos - System.nanoTime()) {
                return false;
            }
            Thread.sleep(millis);
            return true;
        }
    }
}
