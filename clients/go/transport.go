// Package lockstep adds the rules for retries to the generated client of the web API. Run `scripts/sdk go` first.
//
// A call is repeated with the same ids, at one web node after the other, until it has an outcome. Test its error with errors.As
// for *Rejected, *Unavailable and *OutcomeUnknown. Any other error from a write also leaves its outcome unknown.
package lockstep

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"lockstep/generated/web"
)

// An outdated trading day is safe, but would turn the first lost response into an unknown outcome.
const dayCacheTime = 10 * time.Minute

// Transport sends the requests of a generated client to the web nodes. It is safe for concurrent use.
type Transport struct {
	// The web nodes, as in "https://web-1:8080".
	Addresses []string
	Token     string
	// How long a call is repeated: 30 seconds by default.
	Patience time.Duration
	// How long one attempt may take: 10 seconds by default.
	Timeout time.Duration
	// Base makes each attempt. It is http.DefaultTransport by default. To trust a private authority, use an http.Transport with
	// TLSClientConfig.RootCAs.
	Base http.RoundTripper
	// AllowUnencrypted sends the token to http:// addresses beyond loopback, where anybody on the path can read it.
	AllowUnencrypted bool

	node atomic.Int64
	day  atomic.Pointer[tradingDay]
}

type tradingDay struct {
	value  string
	expiry time.Time
}

// NewClient returns a generated client that uses the transport.
func NewClient(transport *Transport) *web.APIClient {
	configuration := web.NewConfiguration()
	configuration.Servers = web.ServerConfigurations{{URL: "http://lockstep"}}
	configuration.HTTPClient = &http.Client{Transport: transport}
	return web.NewAPIClient(configuration)
}

// RoundTrip implements http.RoundTripper. The response to a batch has the header First-Attempt-Day if its orders carried one.
// Pass it on when you repeat those whose status is 504.
func (t *Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	var body []byte
	if request.Body != nil {
		defer request.Body.Close()
		var err error
		if body, err = io.ReadAll(request.Body); err != nil {
			return nil, err
		}
	}
	if len(t.Addresses) == 0 {
		return nil, errors.New("Transport.Addresses is empty: name the web nodes, as in http://127.0.0.1:8080")
	}
	if (t.Token != "" || request.Header.Get("Authorization") != "") && !t.AllowUnencrypted {
		if at := slices.IndexFunc(t.Addresses, isExposed); at >= 0 {
			return nil, fmt.Errorf("nothing was sent, since the token would cross the network to %s unencrypted: use the web node's https:// address. "+
				"On a private link, Transport.AllowUnencrypted sends it anyway", t.Addresses[at])
		}
	}
	c, err := newCall(request, body)
	if err != nil {
		return nil, err
	}
	retry := &retry{Transport: t, ctx: request.Context(), node: int(t.node.Load())}
	retry.deadline = time.Now().Add(cmp.Or(t.Patience, 30*time.Second))
	if c.needsDay {
		if err := retry.learnDay(c.header); err != nil {
			return nil, err
		}
	}
	for {
		c.record(retry.send(request.Method, request.URL.RequestURI(), c.header, c.nextBody()))
		if len(c.waiting) == 0 || !retry.wait(c.waiting[0].problem) {
			break
		}
		if c.needsDay && !c.inDoubt() {
			// No attempt that is still to be repeated was executed, so the call can start afresh if the day has ended.
			t.setDay(c.header)
		}
	}
	if err := c.failure(); err != nil {
		return nil, err
	}
	response := retry.response
	if c.isBatch {
		header := http.Header{"Content-Type": {"application/json"}, "First-Attempt-Day": c.header.Values("First-Attempt-Day")}
		response, retry.body = &http.Response{Status: "200 OK", StatusCode: 200, Header: header}, c.batchResults()
	}
	response.Request, response.Body, response.ContentLength = request, io.NopCloser(bytes.NewReader(retry.body)), int64(len(retry.body))
	return response, nil
}

// isExposed reports whether others on the network can read a request to the address. Names are not looked up, since the answer can change.
func isExposed(address string) bool {
	parsed, err := url.Parse(address)
	if err != nil || parsed.Scheme == "https" {
		return err != nil
	}
	return !strings.EqualFold(parsed.Hostname(), "localhost") && !net.ParseIP(parsed.Hostname()).IsLoopback()
}

func (t *Transport) setDay(header http.Header) {
	if day := t.day.Load(); day != nil && day.value != "" {
		header.Set("First-Attempt-Day", day.value)
	}
}

// retry holds the attempts of one call.
type retry struct {
	*Transport
	ctx            context.Context
	deadline       time.Time
	node, failures int
	// The latest response, if the latest attempt got one.
	response *http.Response
	body     []byte
}

func (r *retry) learnDay(header http.Header) error {
	isKnown := func() bool {
		day := r.day.Load()
		return day != nil && time.Now().Before(day.expiry)
	}
	for !isKnown() {
		if _, problem := r.send(http.MethodGet, "/v1/time", http.Header{}, nil); problem != nil && !isKnown() && !r.wait(problem) {
			return &Unavailable{problem.Detail, problem.RequestID}
		}
	}
	r.setDay(header)
	return nil
}

// send makes one attempt, and returns either the response's body or a problem.
func (r *retry) send(method, target string, header http.Header, body []byte) ([]byte, *Problem) {
	var wasConnected atomic.Bool
	ctx, cancel := context.WithTimeout(r.ctx, cmp.Or(r.Timeout, 10*time.Second))
	defer cancel()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { wasConnected.Store(true) }})
	address := strings.TrimRight(r.Addresses[r.node], "/")
	r.response = nil
	request, err := http.NewRequestWithContext(ctx, method, address+target, bytes.NewReader(body))
	if err != nil {
		return nil, &Problem{Status: 400, Code: "malformedRequest", Detail: err.Error()}
	}
	request.Header = header.Clone()
	if r.Token != "" {
		request.Header.Set("Authorization", "Bearer "+r.Token)
	}
	// net/http silently resends a request that has this header in its usual spelling, which would hide a lost response.
	request.Header["idempotency-key"] = request.Header["Idempotency-Key"]
	delete(request.Header, "Idempotency-Key")
	base := cmp.Or(r.Base, http.DefaultTransport)
	response, err := base.RoundTrip(request)
	if err == nil {
		defer response.Body.Close()
		r.body, err = io.ReadAll(response.Body)
	} else if _, tracesConnections := base.(*http.Transport); tracesConnections && !wasConnected.Load() {
		return nil, &Problem{Status: 503, Code: "exchangeUnreachable", Detail: fmt.Sprintf("%s: %v", address, err)}
	}
	if err != nil {
		return nil, unknown(fmt.Sprintf("%s: %v", address, err))
	}
	r.response = response
	isTable := method == http.MethodGet && strings.HasPrefix(response.Header.Get("Content-Type"), "text/csv")
	isSuccess := response.StatusCode < 300 && (isTable || json.Valid(r.body))
	if day := response.Header.Get("Trading-Day"); day != "" || isSuccess {
		r.day.Store(&tradingDay{day, time.Now().Add(dayCacheTime)})
	}
	if isSuccess {
		return r.body, nil
	}
	var problem Problem
	if json.Unmarshal(r.body, &problem) != nil || problem.Status == 0 || problem.Code == "" {
		// A proxy may have passed the request on, whatever its own status says.
		return nil, unknown(fmt.Sprintf("%s: the response with status %d is not from a web node", address, response.StatusCode))
	}
	problem.RequestID = response.Header.Get("X-Request-Id")
	return nil, &problem
}

// wait chooses the next web node and pauses. It returns false if there is no time for another attempt.
func (r *retry) wait(problem *Problem) bool {
	r.failures++
	// A key's rate limit is no reason to leave a web node.
	isLimited := problem.Code == "tooManyRequests"
	if !isLimited {
		r.node = (r.node + 1) % len(r.Addresses)
		r.Transport.node.Store(int64(r.node))
	}
	// The jitter keeps clients from returning all at once.
	pause := min(10*time.Millisecond<<min(r.failures, 10), time.Second)
	pause -= rand.N(pause / 2)
	if r.response != nil && (isLimited || r.failures%len(r.Addresses) == 0) {
		if seconds, err := strconv.Atoi(r.response.Header.Get("Retry-After")); err == nil {
			pause = max(pause, time.Duration(seconds)*time.Second)
		}
	}
	if time.Now().Add(pause).After(r.deadline) {
		return false
	}
	select {
	case <-time.After(pause):
		return true
	case <-r.ctx.Done():
		return false
	}
}
