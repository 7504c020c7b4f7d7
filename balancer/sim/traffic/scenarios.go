package traffic

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// All scenarios use the same cluster. Faulty is the index of the server that has the scenario's Fault.
const (
	Servers = 3
	Workers = 2 // on each server
	Faulty  = 1
)

const ms = time.Millisecond

// Request describes one simulated request and the work it causes.
type Request struct {
	At         time.Duration // when the client sends it
	Block      time.Duration // initial time blocking the event loop
	Wait       time.Duration // time then spent waiting, as for a database
	BlockAfter time.Duration // time blocking the loop after the wait
	CallsSelf  bool          // calls its own site instead of waiting
	Broken     bool          // its route fails on every server
	Untimed    bool          // heavy request or long poll, excluded from latencies
	Ingress    int           // the server it arrives at, if Run.AllServers is set

	Path   string // empty for the default of Line
	IsPost bool
	Query  time.Duration // time after Block for which it holds a database connection
	Throws bool          // it ends the process in place of the response
	Client int           // 1 to Clients; 0 if all requests come from one address
	Group  Group

	Host          string
	SharesAddress bool          // it comes through an office or a proxy
	Upload        time.Duration // for which its body is still coming after the worker has got it
	Stream        time.Duration // for which its response stays open after it has begun
}

// Line returns the request's method and path.
func (r Request) Line() (method, path string) {
	switch {
	case r.IsPost:
		return "POST", r.Path
	case r.Path != "":
		return "GET", r.Path
	case r.Broken:
		return "GET", "/broken"
	case r.Untimed && r.Block+r.BlockAfter > 0:
		return "GET", "/heavy"
	case r.Untimed:
		return "GET", "/poll"
	}
	return "GET", "/light"
}

// FormatURL returns the path and query with which e2e/apps/traffic.js does the request's work. entry is the address of its own site.
func (r Request) FormatURL(entry string) string {
	_, path := r.Line()
	toMs := func(d time.Duration) float64 { return d.Seconds() * 1000 }
	url := fmt.Sprintf("%s?block=%.1f&query=%.1f&then=%.1f&wait=%.1f", path, toMs(r.Block), toMs(r.Query), toMs(r.BlockAfter), toMs(r.Wait))
	if r.CallsSelf {
		url += "&call=" + entry
	}
	if r.Throws {
		url += "&throw"
	}
	if r.Upload > 0 {
		url += "&upload"
	}
	if r.Stream > 0 {
		url += fmt.Sprint("&stream=", r.Stream.Milliseconds())
	}
	return url
}

// Fault is a failure mode of the faulty server.
type Fault string

// The faults.
const (
	Errors  Fault = "errors"  // always responds with 500
	OneBad  Fault = "onebad"  // its first worker responds with 500
	Flaky   Fault = "flaky"   // responds with 500 to 30% of requests
	Recover Fault = "recover" // responds with 500 until RecoversAt
	SlowIO  Fault = "waits"   // requests wait a second longer
	SlowCPU Fault = "slow"    // computing takes five times as long
	Pause   Fault = "pause"   // its first worker stops for one second in three
)

// RecoversAt is when the fault Recover ends.
const RecoversAt = 5 * time.Second

// Tuning holds HAProxy's settings for a scenario.
type Tuning struct {
	MaxConn       int // for each worker; 0 = no limit
	QueueTimeout  time.Duration
	ObserveErrors bool   // eject a worker after five errors until its health check passes
	Apart         string // requests with this prefix get the last server to themselves
	DelaysFast    bool   // clients with more than 20 requests a second wait behind the others
}

// Scenario is a load pattern with an optional fault.
type Scenario struct {
	Name, Description string
	Fault             Fault
	Goal              Goal
	Timeout           time.Duration // client timeout, on top of Request.Wait
	HAProxy           Tuning

	rate       func(at time.Duration) float64 // requests per second
	newRequest func(at time.Duration, r *rand.Rand) Request
}

func randExp(mean time.Duration, r *rand.Rand) time.Duration {
	return time.Duration(r.ExpFloat64() * float64(mean))
}

// cpuBound returns a request that only computes. Six workers can serve 300 per second.
func cpuBound(_ time.Duration, r *rand.Rand) Request { return Request{Block: randExp(20*ms, r)} }

func ioBound(_ time.Duration, r *rand.Rand) Request {
	return Request{Block: 2 * ms, Wait: randExp(40*ms, r) + ms}
}

func flatRate(rate float64) func(time.Duration) float64 { return surgeRate(rate, 0, 0, 0) }

func surgeRate(base, high float64, from, to time.Duration) func(time.Duration) float64 {
	return func(at time.Duration) float64 {
		if at > from && at < to {
			return high
		}
		return base
	}
}

func mixIn(share float64, unusual Request, usual func(time.Duration, *rand.Rand) Request) func(time.Duration, *rand.Rand) Request {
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

// Scenarios returns all scenarios.
func Scenarios() []Scenario {
	const short, long = 2 * time.Second, 10 * time.Second
	plain, checks := Tuning{}, Tuning{ObserveErrors: true}
	shedding, queueing := Tuning{MaxConn: 1, QueueTimeout: 300 * ms}, Tuning{MaxConn: 1, QueueTimeout: long}
	failing, overloaded, heavy := Goal{SuccessRate: 0.999}, Goal{SuccessFactor: 0.95, P95Factor: 1.5}, Goal{P95Factor: 2}
	asFast, allOK := Goal{SuccessRate: 1, P95Factor: 1.15}, Goal{SuccessRate: 1}
	return []Scenario{
		{"errors", "one server answers 500", Errors, failing, short, checks, flatRate(300), ioBound},
		{"onebad", "one worker of six answers 500", OneBad, failing, short, checks, flatRate(300), ioBound},
		{"flaky", "one server answers 500 to 30 %", Flaky, failing, short, checks, flatRate(300), ioBound},
		{"recover", "one server answers 500 for five seconds", Recover, failing, short, checks, flatRate(300), ioBound},
		{"overload", "150 % load", "", overloaded, short, shedding, flatRate(450), cpuBound},
		{"render", "150 % load, computing after a query", "", overloaded, short,
			Tuning{MaxConn: 6, QueueTimeout: 300 * ms}, flatRate(450), queryThenRender},
		{"mixed", "2 % heavy requests", "", Goal{SuccessRate: 1, P95Factor: 1.5}, short, shedding, flatRate(240),
			mixIn(0.02, Request{Block: 400 * ms, Untimed: true}, always(Request{Block: 4 * ms}))},
		{"reports", "2 % heavy requests, computing after a query", "", heavy, short, plain, flatRate(240),
			mixIn(0.02, Request{Wait: 20 * ms, BlockAfter: 400 * ms, Untimed: true}, always(Request{Wait: 20 * ms, BlockAfter: 4 * ms}))},
		{"busy", "80 % load", "", asFast, short, shedding, flatRate(240), cpuBound},
		{"database", "requests that mostly wait", "", asFast, short, checks, flatRate(300), ioBound},
		{"waits", "one server waits a second longer", SlowIO, asFast, short, checks, flatRate(300), ioBound},
		{"slow", "one server computes five times longer", SlowCPU, asFast, short, shedding, flatRate(150), cpuBound},
		{"pause", "one worker stops for one second in three", Pause, asFast, short, checks, flatRate(300), ioBound},
		{"burst", "200 % load for a second", "", allOK, short, queueing, surgeRate(200, 600, 4000*ms, 5000*ms), cpuBound},
		{"rush", "three seconds of work at once", "", allOK, long, queueing, surgeRate(60, 3000, 3000*ms, 3300*ms), cpuBound},
		{"jam", "as many requests of three seconds as workers", "", allOK, long, queueing, flatRate(100), jamAllWorkers()},
		{"slowdb", "the database takes a second from the fourth second on", "", allOK, short, checks, flatRate(300), slowQuery},
		{"longpoll", "2,000 long polls beside 50 % load", "", allOK, short, plain, flatRate(550),
			mixIn(0.73, Request{Wait: 5 * time.Second, Untimed: true}, cpuBound)},
		{"selfcall", "each request calls its own site", "", allOK, short, checks, flatRate(200),
			always(Request{Block: 2 * ms, CallsSelf: true})},
		{"route500", "a route fails everywhere, in runs", "", allOK, short, queueing, flatRate(280), failInBursts},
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

func queryThenRender(_ time.Duration, r *rand.Rand) Request {
	return Request{Wait: 40 * ms, BlockAfter: randExp(20*ms, r)}
}

func jamAllWorkers() func(time.Duration, *rand.Rand) Request {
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

func slowQuery(at time.Duration, r *rand.Rand) Request {
	if at < 4*time.Second {
		return ioBound(at, r)
	}
	return Request{Block: 2 * ms, Wait: time.Second}
}

func failInBursts(at time.Duration, r *rand.Rand) Request {
	if at%time.Second < 150*ms {
		return Request{Broken: true}
	}
	return cpuBound(at, r)
}

// Requests returns the Poisson arrivals of a run.
func (s Scenario) Requests(length time.Duration, seed uint64) []Request {
	r := rand.New(rand.NewPCG(seed, 1))
	var out []Request
	for at := time.Duration(0); at < length; at += randExp(time.Duration(float64(time.Second)/s.rate(at)), r) {
		request := s.newRequest(at, r)
		request.At, request.Ingress = at, r.IntN(Servers)
		out = append(out, request)
	}
	return out
}
