package traffic

import (
	"math/rand/v2"
	"time"
)

// The cluster of all scenarios. Its second server is the faulty one.
const (
	Servers = 3
	Workers = 2 // on each server
	Faulty  = 1
)

const ms = time.Millisecond

// Request is the work that a request asks of a worker.
type Request struct {
	At       time.Duration // At is when the client sends it.
	Block    time.Duration // Block is how long it holds the event loop at first.
	Wait     time.Duration // Wait is how long it then waits, as for a database.
	Then     time.Duration // Then is how long it holds the loop after that.
	Calls    bool          // Calls: it asks its own site in place of the wait.
	Broken   bool          // Broken: its route fails on every server.
	Untimed  bool          // Untimed: it is a heavy request or a long poll, whose time is left out of the result.
	Entrance int           // Entrance is the server that it comes to, if all have clients.
}

// Fault is what is wrong with the faulty server.
type Fault string

// The faults.
const (
	Errors  Fault = "errors"  // it answers 500
	OneBad  Fault = "onebad"  // its first worker does
	Flaky   Fault = "flaky"   // it answers 500 to 30 %
	Recover Fault = "recover" // it answers 500 until RecoversAt
	Waits   Fault = "waits"   // it waits a second longer
	Slow    Fault = "slow"    // it computes five times longer
	Pause   Fault = "pause"   // its first worker stops for one second in three
)

// RecoversAt is when the fault Recover ends.
const RecoversAt = 5 * time.Second

// Tuning is what HAProxy is told for a scenario.
type Tuning struct {
	MaxConn      int // for each worker; 0 = no limit
	QueueTimeout time.Duration
	Observes     bool // it takes a worker out after five errors, until its check passes
}

// Scenario is a load, and perhaps a fault.
type Scenario struct {
	Name, What string
	Fault      Fault
	Goal       Goal
	Patience   time.Duration // of the clients, beyond the wait that they ask for
	HAProxy    Tuning

	rate func(at time.Duration) float64 // requests a second
	next func(at time.Duration, r *rand.Rand) Request
}

func exponential(mean time.Duration, r *rand.Rand) time.Duration {
	return time.Duration(r.ExpFloat64() * float64(mean))
}

// Six workers serve 300 of these a second.
func computing(_ time.Duration, r *rand.Rand) Request { return Request{Block: exponential(20*ms, r)} }

func querying(_ time.Duration, r *rand.Rand) Request {
	return Request{Block: 2 * ms, Wait: exponential(40*ms, r) + ms}
}

func steady(rate float64) func(time.Duration) float64 { return surge(rate, 0, 0, 0) }

func surge(usual, high float64, from, to time.Duration) func(time.Duration) float64 {
	return func(at time.Duration) float64 {
		if at > from && at < to {
			return high
		}
		return usual
	}
}

// either makes a share of the requests unusual.
func either(share float64, unusual Request, usual func(time.Duration, *rand.Rand) Request) func(time.Duration, *rand.Rand) Request {
	return func(at time.Duration, r *rand.Rand) Request {
		if r.Float64() < share {
			return unusual
		}
		return usual(at, r)
	}
}

func always(request Request) func(time.Duration, *rand.Rand) Request {
	return func(time.Duration, *rand.Rand) Request { return request }
}

// Scenarios lists them.
func Scenarios() []Scenario {
	const usual, long = 2 * time.Second, 10 * time.Second
	plain, checks := Tuning{}, Tuning{Observes: true}
	hasty, patient := Tuning{MaxConn: 1, QueueTimeout: 300 * ms}, Tuning{MaxConn: 1, QueueTimeout: long}
	failing, surplus, heavy := Goal{Good: 0.999}, Goal{GoodTimes: 0.95, P95Times: 1.5}, Goal{P95Times: 2}
	asFast, whole := Goal{Good: 1, P95Times: 1.15}, Goal{Good: 1}
	return []Scenario{
		{"errors", "one server answers 500", Errors, failing, usual, checks, steady(300), querying},
		{"onebad", "one worker of six answers 500", OneBad, failing, usual, checks, steady(300), querying},
		{"flaky", "one server answers 500 to 30 %", Flaky, failing, usual, checks, steady(300), querying},
		{"recover", "one server answers 500 for five seconds", Recover, failing, usual, checks, steady(300), querying},
		{"overload", "150 % load", "", surplus, usual, hasty, steady(450), computing},
		{"render", "150 % load, computing after a query", "", surplus, usual,
			Tuning{MaxConn: 6, QueueTimeout: 300 * ms}, steady(450), rendering},
		{"mixed", "2 % heavy requests", "", heavy, usual, hasty, steady(240),
			either(0.02, Request{Block: 400 * ms, Untimed: true}, always(Request{Block: 4 * ms}))},
		{"reports", "2 % heavy requests, computing after a query", "", heavy, usual, plain, steady(240),
			either(0.02, Request{Wait: 20 * ms, Then: 400 * ms, Untimed: true}, always(Request{Wait: 20 * ms, Then: 4 * ms}))},
		{"busy", "80 % load", "", asFast, usual, hasty, steady(240), computing},
		{"database", "requests that mostly wait", "", asFast, usual, checks, steady(300), querying},
		{"waits", "one server waits a second longer", Waits, asFast, usual, checks, steady(300), querying},
		{"slow", "one server computes five times longer", Slow, asFast, usual, hasty, steady(150), computing},
		{"pause", "one worker stops for one second in three", Pause, asFast, usual, checks, steady(300), querying},
		{"burst", "200 % load for a second", "", whole, usual, patient, surge(200, 600, 4000*ms, 5000*ms), computing},
		{"rush", "three seconds of work at once", "", whole, long, patient, surge(60, 3000, 3000*ms, 3300*ms), computing},
		{"jam", "as many requests of three seconds as workers", "", whole, long, patient, steady(100), jamming()},
		{"slowdb", "the database takes a second from the fourth second on", "", whole, usual, checks, steady(300), slowingDown},
		{"longpoll", "2,000 long polls beside 50 % load", "", whole, usual, plain, steady(550),
			either(0.73, Request{Wait: 5 * time.Second, Untimed: true}, computing)},
		{"selfcall", "each request calls its own site", "", whole, usual, checks, steady(200), always(Request{Block: 2 * ms, Calls: true})},
		{"route500", "a route fails everywhere, in runs", "", whole, usual, patient, steady(280), breakingInRuns},
	}
}

// Find returns the scenario of that name.
func Find(name string) (Scenario, bool) {
	for _, s := range Scenarios() {
		if s.Name == name {
			return s, true
		}
	}
	return Scenario{}, false
}

func rendering(_ time.Duration, r *rand.Rand) Request {
	return Request{Wait: 40 * ms, Then: exponential(20*ms, r)}
}

func jamming() func(time.Duration, *rand.Rand) Request {
	jams := 0
	return func(at time.Duration, _ *rand.Rand) Request {
		if at <= 3*time.Second {
			jams = 0
		} else if jams++; jams <= Servers*Workers {
			return Request{Block: 3 * time.Second, Untimed: true}
		}
		return Request{Block: 4 * ms}
	}
}

func slowingDown(at time.Duration, r *rand.Rand) Request {
	if at < 4*time.Second {
		return querying(at, r)
	}
	return Request{Block: 2 * ms, Wait: time.Second}
}

func breakingInRuns(at time.Duration, r *rand.Rand) Request {
	if at%time.Second < 150*ms {
		return Request{Broken: true}
	}
	return computing(at, r)
}

// Requests returns the Poisson arrivals of a run.
func (s Scenario) Requests(length time.Duration, seed uint64) []Request {
	r := rand.New(rand.NewPCG(seed, 1))
	var out []Request
	for at := time.Duration(0); at < length; at += exponential(time.Duration(float64(time.Second)/s.rate(at)), r) {
		request := s.next(at, r)
		request.At, request.Entrance = at, r.IntN(Servers)
		out = append(out, request)
	}
	return out
}
