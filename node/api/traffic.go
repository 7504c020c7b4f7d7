package api

import (
	"math"
	"net/url"
	"strconv"
	"time"

	"meshnode/balancer/stats"
)

// Usage is what an app does on all servers that answer.
type Usage struct {
	Memory   uint64   `json:"memory_bytes,omitempty"` // resident memory of its workers
	Requests *Traffic `json:"requests,omitempty"`     // missing if it has had none, or they are not counted
}

// Traffic are an app's requests of the last 30 seconds.
type Traffic struct {
	PerSecond float64           `json:"per_second"`       // requests a second
	Total     uint64            `json:"total"`            // all of them
	Failed    uint64            `json:"failed"`           // those with a status of 500 or more
	P50       float64           `json:"p50_seconds"`      // half of them took at most so long
	P99       float64           `json:"p99_seconds"`      // 99 % took at most so long
	Queue     float64           `json:"queue_seconds"`    // mean wait for a worker
	Worker    float64           `json:"worker_seconds"`   // mean time in the worker
	Client    float64           `json:"client_seconds"`   // mean wait for the client
	Causes    map[string]uint64 `json:"causes,omitempty"` // meshnode's own error responses by cause, since the nodes have started
}

// Free is what a server has left.
type Free struct {
	Memory      uint64  `json:"memory_bytes"` // memory that new processes may take
	MemoryShare float64 `json:"memory_share"` // the same, as a share of all, 0 to 1
	Disk        uint64  `json:"disk_bytes"`   // room on the disk of the data folder
	DiskShare   float64 `json:"disk_share"`   // the same, as a share of that disk, 0 to 1
}

// LocalTraffic is what one server has counted for an app.
type LocalTraffic struct {
	Recent      stats.Requests    `json:"recent"`
	Seconds     float64           `json:"seconds"` // that Recent covers
	Causes      map[string]uint64 `json:"causes,omitempty"`
	FailedSteps uint8             `json:"failed_steps,omitempty"` // a bit for each step of Recent with a failure
	Slow        *Slowness         `json:"slow,omitempty"`
	Failing     *Failures         `json:"failing,omitempty"`
	// Troubled are the routes that fail or are slow there, with a weight.
	Troubled map[string]uint64 `json:"troubled,omitempty"`
	// Routes are those that are troubled on any server. The server that gathers asks for them afterwards.
	Routes []stats.Route `json:"-"`
}

// Episode is a time in which requests are affected.
type Episode struct {
	Age      time.Duration `json:"age"`      // not a time, because clocks differ
	Affected uint64        `json:"affected"` // since it began
	Share    float64       `json:"share"`    // of the requests now
}

// Failures describe an app whose requests fail.
type Failures struct {
	Episode
	Cause string `json:"cause,omitempty"` // of most failures, if meshnode has responded itself
}

// Slowness describes an app that is slower than usual.
type Slowness struct {
	Episode
	Takes time.Duration `json:"takes"` // the median of the slow requests
	Usual time.Duration `json:"usual"` // the median before; 0 = the app has never responded
	Cause SlowCause     `json:"cause"`
	// Recovering means that the last five seconds were fine.
	Recovering bool `json:"recovering,omitempty"`
}

// SlowCause says why an app is slow. The zero value means that the evidence is unclear.
type SlowCause struct {
	Kind    string        `json:"kind,omitempty"`
	Address string        `json:"address,omitempty"` // of CauseDependency
	Service string        `json:"service,omitempty"` // the app that has this address
	Delay   time.Duration `json:"delay,omitempty"`   // how long it takes to respond
	Node    string        `json:"node,omitempty"`    // of CauseNeighbours
}

// Kinds of SlowCause.
const (
	CauseDependency = "dependency"
	CauseCPU        = "cpu"
	CauseQueue      = "queue"
	CauseClients    = "clients"
	CauseNeighbours = "neighbours"
)

// InspectRequest asks a server to watch an app's workers for two seconds.
type InspectRequest struct {
	App     string        `json:"app"`
	MaxWait time.Duration `json:"max_wait"` // a longer wait belongs to no request
}

// Evidence is what it has seen. CPU is in cores.
type Evidence struct {
	Node    string  `json:"node"`
	Workers int     `json:"workers"`
	Served  float64 `json:"served"`   // requests a second
	CPU     float64 `json:"cpu"`      // that the workers have used
	CPUWait float64 `json:"cpu_wait"` // that they have wanted and not got
	Others  float64 `json:"others"`   // share of the server's cores that all other programs have used
	Waits   []Wait  `json:"waits"`
}

// Wait describes the connections to one address that wait for a response.
type Wait struct {
	Address string        `json:"address"`
	Service string        `json:"service,omitempty"`
	Seen    int           `json:"seen"`   // how often one was seen waiting
	Now     float64       `json:"now"`    // how many wait, on average
	Before  float64       `json:"before"` // how many did before, as subscriptions always do
	Delay   time.Duration `json:"delay"`
}

// HistoryQuery asks for the past of one app, or of all.
type HistoryQuery struct {
	App  string
	Step time.Duration // 5 s, a minute, 15 minutes or an hour
}

func (q HistoryQuery) values() url.Values {
	return url.Values{"app": {q.App}, "step": {strconv.Itoa(int(q.Step.Seconds()))}}
}

func (HistoryQuery) from(r Request) (HistoryQuery, error) {
	v := r.http.URL.Query()
	seconds, _ := strconv.Atoi(v.Get("step"))
	if seconds != 5 && seconds != 60 && seconds != 900 && seconds != 3600 {
		return HistoryQuery{}, Errorf(CodeInvalid, "", "the step must be 5, 60, 900 or 3600 seconds")
	}
	return HistoryQuery{App: v.Get("app"), Step: time.Duration(seconds) * time.Second}, nil
}

// LocalStep is one step of a server's history. Lists of them begin with the newest.
type LocalStep struct {
	Requests *stats.Requests `json:"r,omitempty"`
	Slow     uint64          `json:"s,omitempty"`
	Memory   uint64          `json:"m,omitempty"`
	Seconds  float64         `json:"t"` // less than a step for the newest and the oldest
}

// Point is one step of the history of all servers.
type Point struct {
	Time     time.Time `json:"time"`
	Requests float64   `json:"requests"` // a second, like Slow and Failed
	Slow     float64   `json:"slow"`
	Failed   float64   `json:"failed"`
	P50      float64   `json:"p50_seconds"`
	P99      float64   `json:"p99_seconds"`
	Memory   uint64    `json:"memory_bytes"`
}

// FormatLatency writes the time of a request with two digits that count, as all views show it.
func FormatLatency(d time.Duration) string {
	unit, value := " ms", float64(d)/float64(time.Millisecond)
	if value >= 995 {
		unit, value = " s", d.Seconds()
	}
	if value < 9.95 {
		return strconv.FormatFloat(value, 'f', 1, 64) + unit
	} else if value >= 100 {
		value = math.Round(value/10) * 10
	}
	return strconv.FormatFloat(value, 'f', 0, 64) + unit
}
