package lockstep

import "fmt"

// Problem is the body of an error response.
type Problem struct {
	Status int    `json:"status"`
	Code   string `json:"code"`
	Detail string `json:"detail"`
	Field  string `json:"field,omitempty"`
	// The failed operation of a group, counted from 1.
	Operation int `json:"operation,omitempty"`
	// The last attempt's X-Request-Id, with which an operator finds it in the web node's log. It is empty without a response.
	RequestID string `json:"-"`
}

// Rejected means that the request was not executed, and that repeating it will not help.
type Rejected struct{ Problem }

func (e *Rejected) Error() string { return fmt.Sprintf("%s: %s", e.Code, e.Detail) }

// Unavailable means that the request was not executed, because no web node could serve it in time.
type Unavailable struct{ Detail, RequestID string }

func (e *Unavailable) Error() string { return e.Detail }

// OutcomeUnknown means that the request may have been executed, or may still be. Repeat it with the same ID and, for an order,
// with FirstAttemptDay. A lookup that finds nothing is not final.
type OutcomeUnknown struct{ ID, FirstAttemptDay, Detail, RequestID string }

func (e *OutcomeUnknown) Error() string {
	return fmt.Sprintf("the request %q may have been executed: %s", e.ID, e.Detail)
}

const dayEnded = "tradingDayEnded"

func unknown(detail string) *Problem {
	return &Problem{Status: 504, Code: "outcomeUnknown", Detail: detail}
}

// isRetryable reports whether a web node responds with this status before it executes anything.
func (p *Problem) isRetryable() bool { return p.Status == 408 || p.Status == 429 || p.Status == 503 }

// leavesOpen reports whether the attempt may have been executed.
func (p *Problem) leavesOpen() bool {
	return !p.isRetryable() && (p.Status >= 500 || p.Code == "requestInProgress")
}
