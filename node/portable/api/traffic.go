package api

import (
	"math"
	"net/url"
	"strconv"
	"time"

	"meshnode/balancer/stats"
)

// Usage is an app's memory use and traffic on all servers that respond.
type Usage struct {
	Memory   uint64   `json:"memory_bytes,omitempty"` // resident memory of its workers
	Requests *Traffic `json:"requests,omitempty"`     // missing if it has had none, or they are not counted
}

// Traffic is an app's request statistics for the last 30 seconds.
type Traffic struct {
	PerSecond float64           `json:"per_second"`       // requests per second
	Total     uint64            `json:"total"`            // number of requests
	Failed    uint64            `json:"failed"`           // requests with a status of 500 or higher
	P50       float64           `json:"p50_seconds"`      // median latency
	P99       float64           `json:"p99_seconds"`      // 99th percentile latency
	Queue     float64           `json:"queue_seconds"`    // mean wait for a worker
	Worker    float64           `json:"worker_seconds"`   // mean time in the worker
	Client    float64           `json:"client_seconds"`   // mean wait for the client
	Causes    map[string]uint64 `json:"causes,omitempty"` // meshnode's own error responses by cause, since the nodes started
}

// Free is a server's available memory and disk space.
type Free struct {
	Memory      uint64  `json:"memory_bytes"` // memory available to new processes
	MemoryShare float64 `json:"memory_share"` // the same as a fraction of all memory, 0 to 1
	Disk        uint64  `json:"disk_bytes"`   // free space on the disk of the data folder
	DiskShare   float64 `json:"disk_share"`   // the same as a fraction of that disk, 0 to 1
}

// LocalTraffic is one server's request statistics for an app.
type LocalTraffic struct {
	Recent      stats.Requests    `json:"recent"`
	Seconds     float64           `json:"seconds"`                // the period that Recent covers
	Causes      map[string]uint64 `json:"causes,omitempty"`       // meshnode's own error responses by cause
	FailedSteps uint8             `json:"failed_steps,omitempty"` // one bit for each interval of Recent that had a failure
	Slow        *Slowness         `json:"slow,omitempty"`
	Failing     *Failures         `json:"failing,omitempty"`
	// Troubled are the routes that fail or are slow on this server, each with a weight for ranking.
	Troubled map[string]uint64 `json:"troubled,omitempty"`
	// Routes has the statistics of routes that are troubled on any server. The aggregating node fetches them in a second request.
	Routes []stats.Route `json:"-"`
}

// Episode is a period of failing or slow requests.
type Episode struct {
	Age      time.Duration `json:"age"`      // a duration, because the servers' clocks differ
	Affected uint64        `json:"affected"` // requests affected since it began
	Share    float64       `json:"share"`    // fraction of current requests affected
}

// Failures describes an app whose requests fail.
type Failures struct {
	Episode
	Cause string `json:"cause,omitempty"` // the most common cause, if meshnode itself sent the errors
}

// Slowness describes an app that is slower than usual.
type Slowness struct {
	Episode
	Median time.Duration `json:"takes"` // median latency of the slow requests
	Usual  time.Duration `json:"usual"` // the median before; 0 = the app has never responded
	Cause  SlowCause     `json:"cause"`
	// Recovering means that the last five seconds were fine.
	Recovering bool `json:"recovering,omitempty"`
}

// SlowCause says why an app is slow. The zero value means that the evidence is unclear.
type SlowCause struct {
	Kind    string        `json:"kind,omitempty"`
	Address string        `json:"address,omitempty"` // with CauseDependency: the dependency's address
	Service string        `json:"service,omitempty"` // the app that has this address
	Delay   time.Duration `json:"delay,omitempty"`   // the dependency's response time
	Node    string        `json:"node,omitempty"`    // with CauseNeighbours: the busy server
}

// Values of SlowCause.Kind. CauseNeighbours means that other programs on the server use up the CPU.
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
	MaxWait time.Duration `json:"max_wait"` // longer waits are not attributed to a request
}

// Evidence is the result of an InspectRequest.
type Evidence struct {
	Node    string  `json:"node"`
	Workers int     `json:"workers"`
	Served  float64 `json:"served"`   // requests per second
	CPU     float64 `json:"cpu"`      // cores used by the workers
	CPUWait float64 `json:"cpu_wait"` // cores that the workers needed but did not get
	Others  float64 `json:"others"`   // share of the server's cores that all other programs have used
	Waits   []Wait  `json:"waits"`
}

// Wait describes the connections to one address that wait for a response.
type Wait struct {
	Address string        `json:"address"`
	Service string        `json:"service,omitempty"`
	Seen    int           `json:"seen"`   // times a connection was seen waiting
	Now     float64       `json:"now"`    // average number of waiting connections
	Before  float64       `json:"before"` // the same average before the slowdown; subscriptions always wait
	Delay   time.Duration `json:"delay"`  // estimated mean response time
}

// HistoryQuery requests the traffic history of one app, or of all. The values method encodes it as a URL query, and from decodes it.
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
	if seconds != 5 &&
		seconds != 60 &&
		seconds != 900 &&
		seconds != 3600 {
		return HistoryQuery{}, Errorf(CodeInvalid, "", "the step must be 5, 60, 900 or 3600 seconds")
	}
	return HistoryQuery{App: v.Get("app"), Step: time.Duration(seconds) * time.Second}, nil
}

// LocalStep is one interval of a server's history. Lists are sorted newest first.
type LocalStep struct {
	Requests *stats.Requests `json:"r,omitempty"`
	Slow     uint64          `json:"s,omitempty"` // number of slow requests
	Memory   uint64          `json:"m,omitempty"` // bytes
	Seconds  float64         `json:"t"`           // duration; the newest and oldest intervals are partial
}

// Point is one interval of the combined history of all servers.
type Point struct {
	Time     time.Time `json:"time"`
	Requests float64   `json:"requests"` // per second, like Slow and Failed
	Slow     float64   `json:"slow"`
	Failed   float64   `json:"failed"`
	P50      float64   `json:"p50_seconds"`
	P99      float64   `json:"p99_seconds"`
	Memory   uint64    `json:"memory_bytes"`
}

// FormatLatency formats a duration with two significant digits. The thresholds 995 and 9.95 are where rounding adds a digit.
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
