import java.util.List;
import lockstep.Lockstep;
import lockstep.LockstepException;
import lockstep.web.ApiException;
import lockstep.web.api.OrdersApi;
import lockstep.web.api.WalletApi;
import lockstep.web.model.AccountInput;
import lockstep.web.model.BalanceTransfer;
import lockstep.web.model.OrderInput;
import lockstep.web.model.Side;

/**
 * Moves money, reads a past balance, and places and cancels an order. After {@code lockstep up} and its export line, run it with the
 * arguments {@code 3 AMZN}.
 */
public final class Example {
    public static void main(String[] arguments) throws ApiException {
        if (arguments.length != 2 || System.getenv("API") == null) {
            System.err.println("usage: Example ACCOUNT SYMBOL, with the variables API and TOKEN");
            System.exit(2);
        }
        try {
            run(new Lockstep(List.of(System.getenv("API").split(" ")), System.getenv("TOKEN")), arguments[0], arguments[1]);
        } catch (LockstepException.OutcomeUnknown unknown) {
            System.err.println("repeat the request with the id " + unknown.id + " later");
            System.exit(1);
        }
    }

    private static void run(Lockstep client, String account, String symbol) throws ApiException {
        var wallet = new WalletApi(client);
        String savings = account + ":java";
        wallet.openWalletAccount(new AccountInput().account(savings));

        // The id makes the transfer execute once, even if this program runs again.
        var transfer = new BalanceTransfer().transactionId("java-example").fromAccount(account).toAccount(savings).amount("9.99").currency("USD");
        long seq = wallet.transferBalance(transfer, null).getSeq();
        var then = wallet.getWalletAccount(WalletApi.APIGetWalletAccountRequest.newBuilder().account(savings).seq(Long.toString(seq)).build());
        System.out.println("after the transfer: " + then.getBalances().get(0).getAvailable());

        var orders = new OrdersApi(client);
        var placed = orders.placeOrder(new OrderInput().symbol(symbol).side(Side.BUY).price("200").quantity("1"), null, null);
        System.out.println("the order is " + placed.getStatus());
        orders.cancelOrder(OrdersApi.APICancelOrderRequest.newBuilder().id(placed.getId()).build());
    }
}
