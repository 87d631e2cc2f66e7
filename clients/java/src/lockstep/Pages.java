package lockstep;

import java.util.function.Consumer;
import java.util.function.Function;
import lockstep.web.ApiException;
import lockstep.web.ApiResponse;

/** Reads all pages of a list. */
public final class Pages {
    private Pages() {}

    public interface Fetch<Page> {
        /**
         * Reads one page. Both arguments are null for the first.
         *
         * @param next pass it as {@code before}, or as {@code after} in a list that runs forward
         * @param bookmark pass it as Lockstep-Bookmark. The web node then rejects a cursor that a restore has invalidated
         */
        ApiResponse<Page> page(String next, String bookmark) throws ApiException;
    }

    /** Visits the pages until one has no {@code next}. A page of a search can be empty although more follow. */
    public static <Page> void forEach(Fetch<Page> fetch, Function<Page, String> nextOf, Consumer<Page> visit) throws ApiException {
        String next = null, bookmark = null;
        do {
            ApiResponse<Page> response = fetch.page(next, bookmark);
            visit.accept(response.getData());
            next = nextOf.apply(response.getData());
            bookmark = response.getHeaders().entrySet().stream().filter(header -> header.getKey().equalsIgnoreCase("Lockstep-Bookmark"))
                    .map(header -> header.getValue().get(0)).findFirst().orElse(null);
        } while (next != null);
    }
}
