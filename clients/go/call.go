package lockstep

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

var (
	// These writes take no id, so a repetition would act again.
	notRepeatable = regexp.MustCompile(`^/v1/(keys|participant/order(/.+)?)$`)
	// The field that makes each kind of request in a batch repeatable, where that field is optional.
	idFields = map[string]string{
		"place": "clientOrderId", "change": "idempotencyKey", "cancel": "idempotencyKey", "cancelAll": "idempotencyKey",
		"status": "transaction_id", "limits": "transaction_id", "metadata": "transaction_id",
		"transfer": "transaction_id", "legs": "transaction_id",
	}
)

type object = map[string]any

// item is a single request, or one request of a batch.
type item struct {
	request object
	// The latest attempt's problem, and its entry in the results of a batch.
	problem *Problem
	result  json.RawMessage
	// Whether an attempt may have been executed.
	inDoubt bool
}

// call decides, without I/O, which requests are sent again and what the caller is told.
type call struct {
	header                                   http.Header
	body                                     []byte
	id                                       string
	isWrite, isLedger, isRepeatable, isBatch bool
	// The ids of orders expire with the trading day. Each attempt therefore names the day of the first.
	needsDay bool
	// The caller has named that day, so an earlier call may have executed the request.
	isResumed bool
	// Whether a web node has given a result for each request of the batch.
	isAnswered, hasCancelAll bool
	items, waiting           []*item
}

// newCall gives an id to each request that lacks one. All attempts then use the same ids.
func newCall(request *http.Request, body []byte) (*call, error) {
	path, isWrite := request.URL.EscapedPath(), request.Method != http.MethodGet
	c := &call{
		header: request.Header.Clone(), body: body, isWrite: isWrite,
		isLedger:     strings.HasPrefix(path, "/v1/wallet/"),
		isRepeatable: !isWrite || !notRepeatable.MatchString(path),
		isBatch:      isWrite && (path == "/v1/order/batch" || path == "/v1/wallet/bulk"),
		isResumed:    request.Header.Get("First-Attempt-Day") != "",
	}
	c.needsDay = isWrite && !c.isResumed && strings.HasPrefix(path, "/v1/order") && path != "/v1/order/cancelAllAfter"
	var fields struct {
		ClientOrderID string   `json:"clientOrderId"`
		TransactionID string   `json:"transaction_id"`
		ID            string   `json:"id"`
		Requests      []object `json:"requests"`
	}
	if len(body) > 0 {
		decoder := json.NewDecoder(bytes.NewReader(body))
		decoder.UseNumber()
		if err := decoder.Decode(&fields); err != nil {
			return nil, fmt.Errorf("the request's body is invalid: %w", err)
		}
	}
	for _, request := range fields.Requests {
		for kind, terms := range request {
			terms, isObject := terms.(object)
			if field := idFields[kind]; isObject && field != "" && (terms[field] == nil || terms[field] == "") {
				terms[field] = newID()
			}
		}
		c.hasCancelAll = c.hasCancelAll || request["cancelAll"] != nil
		c.items = append(c.items, &item{request: request})
	}
	// The web node explains what is wrong with an empty batch.
	if c.isBatch = c.isBatch && len(c.items) > 0; !c.isBatch {
		c.items = []*item{{}}
		c.id = cmp.Or(c.header.Get("Idempotency-Key"), fields.ClientOrderID, fields.TransactionID, fields.ID)
		if c.id == "" && takesKey.MatchString(request.Method+" "+path) {
			c.id = newID()
			c.header.Set("Idempotency-Key", c.id)
		}
		// The generated code writes a required id even if it is unset.
		var all map[string]json.RawMessage
		if c.id != "" && json.Unmarshal(body, &all) == nil && string(all["transaction_id"]) == `""` {
			all["transaction_id"] = encode(c.id)
			c.body = encode(all)
		}
	}
	c.waiting = slices.Clone(c.items)
	return c, nil
}

// newID returns a random UUID.
func newID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(err)
	}
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// nextBody is the body of the next attempt. For a batch, it has only the requests that still lack an outcome.
func (c *call) nextBody() []byte {
	if !c.isBatch {
		return c.body
	}
	var requests []object
	for _, it := range c.waiting {
		requests = append(requests, it.request)
	}
	return encode(object{"requests": requests})
}

// record notes the response to an attempt, or its problem, and keeps only the requests that are worth another attempt.
func (c *call) record(body []byte, problem *Problem) {
	var batch struct{ Results []json.RawMessage }
	if c.isBatch && problem == nil && (json.Unmarshal(body, &batch) != nil || len(batch.Results) != len(c.waiting)) {
		problem = unknown("the response lacks results")
	}
	c.isAnswered = c.isAnswered || problem == nil
	for nth, it := range c.waiting {
		it.problem, it.result = problem, nil
		if c.isBatch && problem == nil {
			var result struct{ Error *Problem }
			if it.result = batch.Results[nth]; json.Unmarshal(it.result, &result) != nil {
				result.Error = unknown("the result is invalid")
			}
			it.problem = result.Error
		}
	}
	c.waiting = slices.DeleteFunc(c.waiting, c.isOver)
	if c.inDoubt() {
		// A batch has one day, which must not advance while any of its requests is in doubt.
		c.waiting = slices.DeleteFunc(c.waiting, func(it *item) bool { return it.problem.Code == dayEnded })
	}
	// Resending only a part of the batch could put an order on the wrong side of the cancelAll.
	if c.hasCancelAll && len(c.waiting) < len(c.items) {
		c.waiting = nil
	}
}

func (c *call) isOver(it *item) bool {
	problem := it.problem
	switch {
	case problem == nil:
		it.inDoubt = false
		return true
	case problem.Code == dayEnded:
		it.inDoubt = it.inDoubt || c.isResumed
		return it.inDoubt
	case problem.leavesOpen():
		it.inDoubt = c.isWrite
		return !c.isRepeatable
	case c.isLedger && (problem.Status == 409 || problem.Status == 422):
		// The ledger remembers a rejection under its id. A rejected order leaves its id free, so an earlier attempt can still succeed.
		it.inDoubt = false
	}
	return !problem.isRetryable()
}

func (c *call) inDoubt() bool {
	return slices.ContainsFunc(c.items, func(it *item) bool { return it.inDoubt })
}

// failure is the error of the whole call, if any. A batch that may have had an effect has a result for each request instead.
func (c *call) failure() error {
	problem := c.items[0].problem
	switch {
	case problem == nil, c.isBatch && (c.isAnswered || c.inDoubt()):
		return nil
	case c.inDoubt():
		return &OutcomeUnknown{c.id, c.header.Get("First-Attempt-Day"), problem.Detail, problem.RequestID}
	case problem.isRetryable() || problem.Status >= 500 || problem.Code == dayEnded:
		return &Unavailable{problem.Detail, problem.RequestID}
	}
	return &Rejected{*problem}
}

// batchResults merges the results of all attempts. A request whose outcome is unknown has the status 504.
func (c *call) batchResults() []byte {
	var results []any
	for _, it := range c.items {
		switch {
		case it.inDoubt:
			detail := fmt.Sprintf("%s may have been executed: %s", encode(it.request), it.problem.Detail)
			results = append(results, object{"status": 504, "error": unknown(detail)})
		case it.result == nil:
			results = append(results, object{"status": it.problem.Status, "error": it.problem})
		default:
			results = append(results, it.result)
		}
	}
	return encode(object{"results": results})
}

// encode cannot fail, because its values come from decoded JSON.
func encode(value any) []byte {
	encoded, _ := json.Marshal(value)
	return encoded
}
