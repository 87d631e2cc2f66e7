import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Scanner;
import java.util.Set;
import java.util.stream.Collectors;
import lockstep.Amounts;
import lockstep.Lockstep;
import lockstep.LockstepException;
import lockstep.Pages;
import lockstep.web.ApiException;
import lockstep.web.api.AccountApi;
import lockstep.web.api.OrdersApi;
import lockstep.web.api.WalletApi;
import lockstep.web.model.*;

/** The Java side of the tests in testing/testbed/tests/suite/client_packages.rs. The argument is outcomes or failover. */
public final class Conformance {
    // These limits only end a test that hangs.
    private static final Duration PATIENCE = Duration.ofMinutes(2);
    private static final int MAX_TRANSFERS = 100_000;
    private static final Scanner INPUT = new Scanner(System.in);

    private final AccountApi account;
    private final OrdersApi orders;
    private final WalletApi wallet;
    private final Set<String> placed = new HashSet<>();
    private int count;

    private Conformance(List<String> addresses, Duration patience, boolean allowsUnencrypted) {
        var client = new Lockstep(addresses, System.getenv().getOrDefault("TOKEN", "secret"), patience, PATIENCE, HttpClient.newBuilder());
        if (allowsUnencrypted) {
            client.allowUnencrypted();
        }
        account = new AccountApi(client);
        orders = new OrdersApi(client);
        wallet = new WalletApi(client);
    }

    public static void main(String[] arguments) throws Exception {
        if (arguments[0].equals("failover")) {
            var addresses = List.of(System.getenv("API").split(" "));
            new Conformance(addresses, PATIENCE, false).failover(addresses);
            return;
        }
        while (INPUT.hasNextLine()) {
            String[] words = INPUT.nextLine().split(" ");
            try {
                var patience = Duration.ofMillis(Long.parseLong(words[2]));
                System.out.println(new Conformance(List.of(words[1]), patience, List.of(words).contains("allow-unencrypted")).call(words[0]));
            } catch (LockstepException failed) {
                System.out.println(failed.getClass().getSimpleName());
            } catch (IllegalStateException refused) {
                System.out.println(refused.getMessage().contains("unencrypted") ? "unencrypted" : refused);
            }
        }
    }

    private static OrderInput order(Side side, String price) {
        return new OrderInput().symbol("XBT").side(side).price(price).quantity("0.01");
    }

    private static BalanceTransfer transfer(String id) {
        return new BalanceTransfer().transactionId(id).fromAccount("me").toAccount("me:savings").amount("1").currency("USD");
    }

    private List<Executions> pagesOfExecutions() throws ApiException {
        var pages = new ArrayList<Executions>();
        Pages.forEach(
                (next, bookmark) -> account.listExecutionsWithHttpInfo(
                        AccountApi.APIListExecutionsRequest.newBuilder().before(next).lockstepBookmark(bookmark).build()),
                Executions::getNext, pages::add);
        return pages;
    }

    private String call(String name) throws ApiException {
        switch (name) {
            case "order" -> orders.placeOrder(order(Side.BUY, "1"), null, null);
            case "transfer" -> wallet.transferBalance(transfer("t"), null);
            case "key" -> account.createKey(new KeyInput().scopes(List.of()));
            case "read" -> account.getAccount();
            case "pages" -> {
                return Integer.toString(pagesOfExecutions().size());
            }
            default -> {
                var place = new BatchRequest().place(order(Side.BUY, "1"));
                var first = name.equals("requote") ? new BatchRequest().cancelAll(new CancelAllOf()) : place;
                var results = orders.batchOrders(new Batch().requests(List.of(first, place)), null).getResults();
                return results.stream().map(result -> result.getStatus().toString()).collect(Collectors.joining(" "));
            }
        }
        return "ok";
    }

    private static void expect(boolean holds, Object details) {
        if (!holds) {
            throw new AssertionError(details);
        }
    }

    private static boolean isListening(URI address) {
        try (var socket = new Socket(address.getHost(), address.getPort())) {
            return true;
        } catch (IOException refused) {
            return false;
        }
    }

    private void work() throws ApiException {
        expect(++count < MAX_TRANSFERS, "the web node is not killed");
        wallet.transferBalance(transfer("t" + count), null);
        for (Side side : List.of(Side.BUY, Side.SELL)) {
            placed.add(orders.placeOrder(order(side, "100"), null, null).getId());
        }
    }

    /** Transfers and trades while each web node in turn is killed. */
    private void failover(List<String> addresses) throws Exception {
        wallet.openWalletAccount(new AccountInput().account("me:savings"));
        for (String victim : addresses) {
            INPUT.nextLine();
            work();
            System.out.println("kill");
            while (isListening(URI.create(victim))) {
                work();
            }
            for (int more = 0; more < 30; more++) {
                work();
            }
            System.out.println("done");
        }

        var savings = WalletApi.APIGetWalletAccountRequest.newBuilder().account("me:savings");
        var present = wallet.getWalletAccount(savings.consistent(true).build());
        expect(present.getBalances().get(0).getAvailable().equals(count + ".000000"), present);
        var first = wallet.getTransfer(WalletApi.APIGetTransferRequest.newBuilder().transactionId("t1").build());
        var past = wallet.getWalletAccount(savings.at(first.getTime()).seq(first.getSeq().toString()).build());
        expect(past.getBalances().get(0).getAvailable().equals("1.000000"), past);
        var open = orders.listOrders(OrdersApi.APIListOrdersRequest.newBuilder().build()).getOrders();
        expect(placed.size() == 2 * count && open.isEmpty(), "orders are lost or repeated");
        pagesOfExecutions().forEach(page -> page.getExecutions().forEach(fill -> expect(placed.remove(fill.getOrderId()), fill)));
        expect(placed.isEmpty(), "orders have no execution");

        var requests = List.of(new BulkRequest().transfer(transfer("too much").amount("999999999")), new BulkRequest().transfer(transfer("t1")));
        var results = wallet.bulkTransfers(new Bulk().requests(requests)).getResults();
        expect(results.get(0).getError().getCode() == Code.INSUFFICIENT_FUNDS && results.get(1).getExecuted().getRepeated(), results);
        try {
            expect(false, orders.placeOrder(order(Side.BUY, "1000.01"), null, null));
        } catch (LockstepException.Rejected rejected) {
            expect(rejected.code.equals("offTick") && rejected.requestId != null, rejected);
        }
        expect(Amounts.format(Amounts.parse("-0.1", 8), 8).equals("-0.10000000"), "amounts");

        // The helper's client waits until the restarted web node is current.
        var operator = new lockstep.admin.ApiClient() {
            @Override
            public HttpClient getHttpClient() {
                return new Lockstep(List.of(System.getenv("ADMIN")), "test", PATIENCE, PATIENCE, HttpClient.newBuilder()).getHttpClient();
            }
        };
        var found = new lockstep.admin.api.DefaultApi(operator).listParticipants("me:savings", null, null);
        expect(found.getParticipants().size() == 1, found);
    }
}
