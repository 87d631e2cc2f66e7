// The Go side of the tests in testing/testbed/tests/suite/client_packages.rs. The argument is `outcomes` or `failover`.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"lockstep"
	"lockstep/generated/admin"
	"lockstep/generated/web"
)

// These limits only end a test that hangs.
const patience, maxTransfers = 2 * time.Minute, 100_000

var ctx, input = context.Background(), bufio.NewScanner(os.Stdin)

func main() {
	if os.Args[1] == "failover" {
		failover()
		return
	}
	for input.Scan() {
		words := strings.Fields(input.Text())
		millis, _ := strconv.Atoi(words[2])
		transport := &lockstep.Transport{Addresses: words[1:2], Patience: time.Duration(millis) * time.Millisecond, Timeout: patience}
		transport.Token, transport.AllowUnencrypted = "secret", slices.Contains(words, "allow-unencrypted")
		result, err := call(words[0], lockstep.NewClient(transport))
		if err != nil {
			result = strings.TrimPrefix(fmt.Sprintf("%T", errors.Unwrap(err)), "*lockstep.")
			if strings.Contains(err.Error(), "unencrypted") {
				result = "unencrypted"
			}
			log.Print(err)
		}
		fmt.Println(result)
	}
}

func order(side web.Side, price string) web.OrderInput {
	order := web.NewOrderInput(side, "XBT")
	order.SetPrice(price)
	order.SetQuantity("0.01")
	return *order
}

func transfer(id string) web.BalanceTransfer {
	return web.BalanceTransfer{TransactionId: id, FromAccount: "me", ToAccount: "me:savings", Amount: "1", Currency: "USD"}
}

func executions(client *web.APIClient) func(lockstep.Cursor) (*web.Executions, *http.Response, error) {
	return func(cursor lockstep.Cursor) (*web.Executions, *http.Response, error) {
		request := client.AccountAPI.ListExecutions(ctx)
		if cursor.Next != "" {
			request = request.Before(cursor.Next).LockstepBookmark(cursor.Bookmark)
		}
		return request.Execute()
	}
}

func call(name string, client *web.APIClient) (result string, err error) {
	switch name {
	case "order":
		_, _, err = client.OrdersAPI.PlaceOrder(ctx).OrderInput(order(web.SIDE_BUY, "1")).Execute()
	case "transfer":
		_, _, err = client.WalletAPI.TransferBalance(ctx).BalanceTransfer(transfer("t")).Execute()
	case "key":
		_, _, err = client.AccountAPI.CreateKey(ctx).KeyInput(web.KeyInput{Scopes: []string{}}).Execute()
	case "read":
		_, _, err = client.AccountAPI.GetAccount(ctx).Execute()
	case "pages":
		pages := 0
		for _, err = range lockstep.Pages(executions(client)) {
			pages++
		}
		return strconv.Itoa(pages), err
	default:
		requests := make([]web.BatchRequest, 2)
		requests[1].SetPlace(order(web.SIDE_BUY, "1"))
		if name == "requote" {
			requests[0].SetCancelAll(web.CancelAllOf{})
		} else {
			requests[0] = requests[1]
		}
		batch, _, err := client.OrdersAPI.BatchOrders(ctx).Batch(web.Batch{Requests: requests}).Execute()
		var statuses []string
		for _, each := range batch.GetResults() {
			statuses = append(statuses, fmt.Sprint(each.Status))
		}
		return strings.Join(statuses, " "), err
	}
	return "ok", err
}

func must[T any](result T, _ *http.Response, err error) T {
	expect(err == nil, err)
	return result
}

func expect(holds bool, details ...any) {
	if !holds {
		log.Panicln(details...)
	}
}

func isListening(address string) bool {
	connection, err := net.Dial("tcp", strings.TrimPrefix(address, "http://"))
	return err == nil && connection.Close() == nil
}

// failover transfers and trades while each web node in turn is killed.
func failover() {
	addresses := strings.Fields(os.Getenv("API"))
	client := lockstep.NewClient(&lockstep.Transport{Addresses: addresses, Token: os.Getenv("TOKEN"), Patience: patience})
	must(client.WalletAPI.OpenWalletAccount(ctx).AccountInput(web.AccountInput{Account: "me:savings"}).Execute())
	count, orders := 0, map[string]bool{}
	work := func() {
		count++
		expect(count < maxTransfers, "the web node is not killed")
		must(client.WalletAPI.TransferBalance(ctx).BalanceTransfer(transfer(fmt.Sprint("t", count))).Execute())
		for _, side := range []web.Side{web.SIDE_BUY, web.SIDE_SELL} {
			orders[must(client.OrdersAPI.PlaceOrder(ctx).OrderInput(order(side, "100")).Execute()).GetId()] = true
		}
	}
	for _, victim := range addresses {
		input.Scan()
		work()
		fmt.Println("kill")
		for isListening(victim) {
			work()
		}
		for range 30 {
			work()
		}
		fmt.Println("done")
	}

	present := must(client.WalletAPI.GetWalletAccount(ctx, "me:savings").Consistent(true).Execute())
	expect(present.Balances[0].Available == fmt.Sprintf("%d.000000", count), present, count)
	first := must(client.WalletAPI.GetTransfer(ctx, "t1").Execute())
	past := must(client.WalletAPI.GetWalletAccount(ctx, "me:savings").At(first.Time).Seq(fmt.Sprint(first.Seq)).Execute())
	expect(past.Balances[0].Available == "1.000000", past)
	expect(len(orders) == 2*count && len(must(client.OrdersAPI.ListOrders(ctx).Execute()).Orders) == 0, "orders are lost or repeated")
	for page, err := range lockstep.Pages(executions(client)) {
		expect(err == nil, err)
		for _, fill := range page.Executions {
			expect(orders[fill.OrderId], "an order was executed twice", fill)
			delete(orders, fill.OrderId)
		}
	}
	expect(len(orders) == 0, "orders have no execution", orders)

	requests, tooMuch := make([]web.BulkRequest, 2), transfer("too much")
	tooMuch.Amount = "999999999"
	requests[0].SetTransfer(tooMuch)
	requests[1].SetTransfer(transfer("t1"))
	results := must(client.WalletAPI.BulkTransfers(ctx).Bulk(web.Bulk{Requests: requests}).Execute()).Results
	expect(results[0].GetError().Code == web.CODE_INSUFFICIENT_FUNDS && results[1].GetExecuted().Repeated, results)
	_, _, err := client.OrdersAPI.PlaceOrder(ctx).OrderInput(order(web.SIDE_BUY, "1000.01")).Execute()
	var rejected *lockstep.Rejected
	expect(errors.As(err, &rejected) && rejected.Code == "offTick" && rejected.RequestID != "", err)
	units, err := lockstep.ParseAmount("-0.1", 8)
	expect(err == nil && lockstep.FormatAmount(units, 8) == "-0.10000000", units, err)
	_, err = lockstep.ParseAmount("0.005", 2)
	expect(err != nil, "an amount was rounded")
	expect(must(client.WalletAPI.TransferBalance(ctx).BalanceTransfer(transfer("")).Execute()) != nil, "an unset id")

	configuration := admin.NewConfiguration()
	configuration.Servers = admin.ServerConfigurations{{URL: os.Getenv("ADMIN")}}
	// The transport waits until the restarted web node is current.
	operator := &lockstep.Transport{Addresses: []string{os.Getenv("ADMIN")}, Token: "test", Patience: patience}
	configuration.HTTPClient = &http.Client{Transport: operator}
	found := must(admin.NewAPIClient(configuration).DefaultAPI.ListParticipants(ctx).Search("me:savings").Execute())
	expect(len(found.Participants) == 1, found)
}
