package api

import (
	"net/url"

	"meshnode/store/spec"
)

// Order is something that is done to workers, or to what they print, on every node. It changes no configuration.
type Order struct {
	What   string // What is one of the orders below.
	App    string // App is whose; empty = every app's.
	Signal string // Signal is such as "SIGUSR2", for OrderSignal.
}

// The orders.
const (
	OrderFlush  = "flush"  // empty the log files
	OrderReopen = "reopen" // close the log files and open them by their names
	OrderReset  = "reset"  // count restarts from 0
	OrderSignal = "signal" // send the workers' own processes a signal
)

// OrderAnswer is what became of an order on one node.
type OrderAnswer struct {
	Node  string `json:"node"`
	Error string `json:"error"` // empty = done
}

func (o Order) values() url.Values { return url.Values{"app": {o.App}, "signal": {o.Signal}} }

func (Order) from(r Request) (Order, error) {
	v := r.http.URL.Query()
	o := Order{What: r.Param("order"), App: v.Get("app"), Signal: v.Get("signal")}
	r.audit.about(o.App)
	r.audit.note("signal", o.Signal)
	switch o.What {
	case OrderFlush, OrderReopen, OrderReset, OrderSignal:
	default:
		return o, Errorf(CodeInvalid, sameVersion, "nothing is known of the order %q", o.What)
	}
	if o.App != "" {
		if err := spec.ValidateName(o.App); err != nil {
			return o, Errorf(CodeInvalid, "", "%v", err)
		}
	}
	return o, nil
}
