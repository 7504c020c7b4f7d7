package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// appsHeader names the apps of a request whose path and body name none, for the audit log. Older releases ignore it.
const appsHeader = "Meshnode-Apps"

// reportTime is how long a verb that has failed waits for its audit entry.
const reportTime = 2 * time.Second

// RefusalReport is a change that ended before the node was asked to make it.
type RefusalReport struct {
	Verb    string `json:"verb"`
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (r RefusalReport) note(to *draft) {
	if to != nil && r.Verb != "" {
		to.entry.What = clip(r.Verb)
	}
}

// RefusalRoute answers OpReportRefusal with the reported error, which makes it the outcome of the audit entry.
func RefusalRoute() Route {
	return OpReportRefusal.By(func(_ context.Context, _ Request, in RefusalReport) (None, error) {
		codes := []string{CodeForbidden, CodeConflict, CodeNoQuorum, CodeNotFound, CodeUnavailable, CodeFailed, CodeGivenUp}
		if !slices.Contains(codes, in.Code) { // above all, no caller may record a success
			in.Code = CodeInvalid
		}
		return None{}, &Error{Code: in.Code, Message: in.Message}
	})
}

// Attempt follows the requests of a verb that changes something. Such a verb reads and compares first, and may be refused
// there; the node cannot tell those requests from the ones of plan or status.
type Attempt struct {
	verb string

	mu     sync.Mutex // guards all below
	client *Client    // of the last request; nil if it got no answer
	apps   string
	asked  bool // a change was asked for, or an upload was refused: the node has an entry
}

type attemptKey struct{}

// BeginAttempt returns a context for the requests of a verb.
func BeginAttempt(ctx context.Context, verb string) (context.Context, *Attempt) {
	a := &Attempt{verb: verb}
	return context.WithValue(ctx, attemptKey{}, a), a
}

// attemptOf returns nil outside of an attempt. The methods for requests accept that.
func attemptOf(ctx context.Context) *Attempt {
	a, _ := ctx.Value(attemptKey{}).(*Attempt)
	return a
}

// noteApps remembers the apps that the verb has looked up last, which are those that it wants to change.
func (a *Attempt) noteApps(names []string) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.apps = clip(strings.Join(names, ","))
}

func (a *Attempt) setHeader(h http.Header) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.apps != "" && !strings.ContainsFunc(a.apps, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		h.Set(appsHeader, a.apps)
	}
}

// noteAnswer takes the outcome of a request whose operation has this word in the audit log.
func (a *Attempt) noteAnswer(c *Client, word string, err error) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	refused := CodeOf(err) != ""
	if a.client = c; err != nil && !refused {
		a.client = nil
	}
	a.asked = a.asked || isChange(word) || word != "" && refused
}

// ReportFailure has the node record that the verb ended with err, unless the node has an entry already or was not reached.
// Only the text of an *Error is sent: others may quote an app file.
func (a *Attempt) ReportFailure(ctx context.Context, err error) {
	a.mu.Lock()
	client, asked := a.client, a.asked
	a.mu.Unlock()
	if client == nil || asked {
		return
	}
	report := RefusalReport{Verb: a.verb, Code: CodeInvalid, Message: "its flags, its files or its build failed a check of the command line"}
	if e := (*Error)(nil); errors.As(err, &e) {
		report.Code, report.Message = e.Code, e.Error()
	}
	ctx, cancel := context.WithTimeout(ctx, reportTime)
	defer cancel()
	defer client.Close()
	_, _ = Ask(ctx, client, OpReportRefusal, report) // the answer repeats the error; an older release has no such route
}
