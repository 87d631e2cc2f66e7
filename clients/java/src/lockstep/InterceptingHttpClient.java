package lockstep;

import java.io.IOException;
import java.net.Authenticator;
import java.net.CookieHandler;
import java.net.ProxySelector;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Flow;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSession;

/** Hands the requests of generated code to a function. The JDK's client has no interceptors that could repeat a request. */
final class InterceptingHttpClient extends HttpClient {
    interface Interceptor {
        Reply send(HttpRequest request, byte[] body) throws InterruptedException;
    }

    record Reply(int statusCode, HttpHeaders headers, byte[] body) implements HttpResponse.ResponseInfo {
        @Override public Version version() { return Version.HTTP_1_1; }
    }

    private record Response<T>(HttpRequest request, int statusCode, HttpHeaders headers, T body) implements HttpResponse<T> {
        @Override public Optional<HttpResponse<T>> previousResponse() { return Optional.empty(); }
        @Override public Optional<SSLSession> sslSession() { return Optional.empty(); }
        @Override public URI uri() { return request.uri(); }
        @Override public Version version() { return Version.HTTP_1_1; }
    }

    private final HttpClient base;
    private final Interceptor interceptor;

    InterceptingHttpClient(HttpClient base, Interceptor interceptor) {
        this.base = base;
        this.interceptor = interceptor;
    }

    @Override
    public <T> HttpResponse<T> send(HttpRequest request, HttpResponse.BodyHandler<T> handler) throws IOException, InterruptedException {
        var body = request.bodyPublisher().orElseGet(HttpRequest.BodyPublishers::noBody);
        Reply reply = interceptor.send(request, read(body, HttpResponse.BodySubscribers.ofByteArray()));
        T converted = read(HttpRequest.BodyPublishers.ofByteArray(reply.body()), handler.apply(reply));
        return new Response<>(request, reply.statusCode(), reply.headers(), converted);
    }

    private static <T> T read(Flow.Publisher<ByteBuffer> source, HttpResponse.BodySubscriber<T> reader) {
        source.subscribe(new Flow.Subscriber<>() {
            @Override public void onSubscribe(Flow.Subscription subscription) { reader.onSubscribe(subscription); }
            @Override public void onNext(ByteBuffer bytes) { reader.onNext(List.of(bytes)); }
            @Override public void onError(Throwable error) { reader.onError(error); }
            @Override public void onComplete() { reader.onComplete(); }
        });
        return reader.getBody().toCompletableFuture().join();
    }

    @Override
    public <T> CompletableFuture<HttpResponse<T>> sendAsync(HttpRequest request, HttpResponse.BodyHandler<T> handler) {
        throw new UnsupportedOperationException("generate the client without the option asyncNative");
    }

    @Override
    public <T> CompletableFuture<HttpResponse<T>> sendAsync(
            HttpRequest request, HttpResponse.BodyHandler<T> handler, HttpResponse.PushPromiseHandler<T> pushes) {
        return sendAsync(request, handler);
    }

    @Override public Optional<Authenticator> authenticator() { return base.authenticator(); }
    @Override public Optional<Duration> connectTimeout() { return base.connectTimeout(); }
    @Override public Optional<CookieHandler> cookieHandler() { return base.cookieHandler(); }
    @Override public Optional<Executor> executor() { return base.executor(); }
    @Override public Redirect followRedirects() { return base.followRedirects(); }
    @Override public Optional<ProxySelector> proxy() { return base.proxy(); }
    @Override public SSLContext sslContext() { return base.sslContext(); }
    @Override public SSLParameters sslParameters() { return base.sslParameters(); }
    @Override public Version version() { return base.version(); }
}
