package telemetry

import (
	"bytes"
	"encoding/json"
	"math"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/armon/go-metrics"
	successor "github.com/hashicorp/go-metrics"
	compat "github.com/hashicorp/go-metrics/compat"
)

func newMetrics(t *testing.T) *Metrics {
	t.Helper()
	m, err := NewMetrics()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// series is one metric as a scrape shows it.
type series struct {
	counter, gauge, sum float64
	samples             uint64
	labels              []string // "name=value"
}

// find returns the one series of a name.
func find(t *testing.T, m *Metrics, name string) series {
	t.Helper()
	all, err := m.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range all {
		if names = append(names, f.GetName()); f.GetName() == name {
			if len(f.Metric) != 1 {
				t.Fatalf("%s comes %d times", name, len(f.Metric))
			}
			x := f.Metric[0]
			s := series{counter: x.GetCounter().GetValue(), gauge: x.GetGauge().GetValue(), sum: x.GetSummary().GetSampleSum(), samples: x.GetSummary().GetSampleCount()}
			for _, l := range x.Label {
				s.labels = append(s.labels, l.GetName()+"="+l.GetValue())
			}
			return s
		}
	}
	t.Fatalf("no metric %s among %v", name, names)
	return series{}
}

// The libraries' global instance is set once in a process.
var (
	bridgeTo = sync.OnceValues(func() (*Metrics, error) {
		m, err := NewMetrics()
		if err != nil {
			return nil, err
		}
		return m, BridgeLibraries(m)
	})
	runs atomic.Int64
)

func bridged(t *testing.T) *Metrics {
	t.Helper()
	m, err := bridgeTo()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// Memberlist emits to the global instance of the successor module. Without the bridge all of it is lost and nobody notices.
func TestLibrariesArrive(t *testing.T) {
	m := bridged(t)
	run := strconv.Itoa(int(runs.Add(1))) // all runs of this test share one instance
	successor.IncrCounter([]string{"raft", "apply", run}, 2)
	successor.SetGaugeWithLabels([]string{"raft", "peers", run}, 3, []successor.Label{{Name: "peer_id", Value: "s2"}})
	successor.SetGauge([]string{"raft", "fsm", "pending", run}, 4)
	successor.MeasureSince([]string{"raft", "commitTime", run}, time.Now().Add(-time.Second))
	successor.AddSampleWithLabels([]string{"memberlist", "gossip", run}, 7, []successor.Label{{Name: "zone", Value: "a"}})
	successor.IncrCounterWithLabels([]string{"memberlist", "udp", "sent", run}, 512, []successor.Label{{Name: "network", Value: "lan"}})
	successor.SetPrecisionGauge([]string{"raft", "precise", run}, 9)
	successor.SetPrecisionGaugeWithLabels([]string{"raft", "exact", run}, 8, []successor.Label{{Name: "k", Value: "v"}})
	successor.EmitKey([]string{"raft", "key", run}, 1) // has no place in Prometheus; it must do no harm

	for name, want := range map[string]series{
		"meshnode_raft_apply_" + run + "_total":          {counter: 2},
		"meshnode_raft_peers_" + run:                     {gauge: 3, labels: []string{"peer_id=s2"}},
		"meshnode_raft_fsm_pending_" + run:               {gauge: 4},
		"meshnode_raft_precise_" + run:                   {gauge: 9},
		"meshnode_raft_exact_" + run:                     {gauge: 8, labels: []string{"k=v"}},
		"meshnode_memberlist_gossip_" + run:              {sum: 7, samples: 1, labels: []string{"zone=a"}},
		"meshnode_memberlist_udp_sent_" + run + "_total": {counter: 512, labels: []string{"network=lan"}},
	} {
		if got := find(t, m, name); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
	if s := find(t, m, "meshnode_raft_commit_time_"+run+"_seconds"); s.samples != 1 || s.sum < 1 || s.sum > 60 {
		t.Errorf("a timing, in seconds: %+v", s)
	}

	// Another instance in the same process does not take them away from the first.
	if err := BridgeLibraries(newMetrics(t)); err != nil {
		t.Fatal(err)
	}
	successor.IncrCounter([]string{"raft", "apply", run}, 1)
	if s := find(t, m, "meshnode_raft_apply_"+run+"_total"); s.counter != 3 {
		t.Errorf("after a second call: %+v", s)
	}
}

// Raft emits through the package compat, which a build tag points at one module or the other.
func TestRaftMetricsArriveWithoutABuildTag(t *testing.T) {
	m := bridged(t)
	run := strconv.Itoa(int(runs.Add(1)))
	compat.IncrCounter([]string{"raft", "apply", run}, 2)
	compat.MeasureSinceWithLabels([]string{"raft", "heartbeat", run}, time.Now().Add(-time.Second),
		[]compat.Label{{Name: "peer_id", Value: "s2"}})
	if s := find(t, m, "meshnode_raft_apply_"+run+"_total"); s.counter != 2 {
		t.Errorf("a counter: %+v", s)
	}
	s := find(t, m, "meshnode_raft_heartbeat_"+run+"_seconds")
	if s.sum < 1 || s.sum > 60 || !slices.Equal(s.labels, []string{"peer_id=s2"}) {
		t.Errorf("a timing: %+v", s)
	}
}

func TestOwnMetrics(t *testing.T) {
	m := newMetrics(t)
	m.IncrCounter([]string{"supervisor", "starts"}, 1)
	m.SetGaugeWithLabels([]string{"mesh", "members"}, 3, []metrics.Label{{Name: "zone", Value: "a"}})
	if s := find(t, m, "meshnode_supervisor_starts"); s.counter != 1 || s.labels != nil {
		t.Errorf("a counter, without the host's name: %+v", s)
	}
	if s := find(t, m, "meshnode_mesh_members"); s.gauge != 3 || !slices.Equal(s.labels, []string{"zone=a"}) {
		t.Errorf("a gauge: %+v", s)
	}
}

// Series that go-metrics names come under the names that they should have, in the units that those say.
func TestStandardNames(t *testing.T) {
	m := newMetrics(t)
	zone := []metrics.Label{{Name: "zoneName", Value: "a"}}
	m.IncrCounterWithLabels([]string{"mesh", "refused"}, 2, zone)
	m.IncrCounter([]string{"memberlist", "udp", "sent"}, 512)
	m.SetGauge([]string{"raft", "leader", "oldestLogAge"}, 1500)
	m.SetGauge([]string{"store", "index"}, 7)
	m.AddSample([]string{"raft", "boltdb", "logsPerBatch"}, 4)
	m.AddSample([]string{"store", "apply"}, 250)
	for name, want := range map[string]series{
		"meshnode_mesh_refused_total":                 {counter: 2, labels: []string{"zone_name=a"}},
		"meshnode_memberlist_udp_sent_bytes_total":    {counter: 512},
		"meshnode_raft_leader_oldest_log_age_seconds": {gauge: 1.5},
		"meshnode_store_index":                        {gauge: 7},
		"meshnode_raft_boltdb_logs_per_batch":         {sum: 4, samples: 1},
		"meshnode_store_apply_seconds":                {sum: 0.25, samples: 1},
		"meshnode_store_apply":                        {sum: 250, samples: 1},
	} {
		if got := find(t, m, name); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
}

func TestRuntimeIsReadAtEachScrape(t *testing.T) {
	m := newMetrics(t)
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	before := find(t, m, "meshnode_runtime_gc_runs_total").counter
	runtime.GC()
	if after := find(t, m, "meshnode_runtime_gc_runs_total").counter; after != before+1 {
		t.Errorf("%v collections, and %v after one more", before, after)
	}
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	seconds := find(t, m, "meshnode_runtime_gc_paused_seconds_total").counter
	if stats.PauseTotalNs == 0 || math.Abs(seconds*1e9/float64(stats.PauseTotalNs)-1) > 1e-6 { // go-metrics has float32
		t.Errorf("%v ns are %v s", stats.PauseTotalNs, seconds)
	}
}

func TestCollect(t *testing.T) {
	m := newMetrics(t)
	n := 1.0
	read := func() float64 { return n }
	if err := m.Collect(Total("things_total", "Things.", read)); err != nil {
		t.Fatal(err)
	}
	if err := m.Collect(Gauge("things_open", "Things that are open.", read)); err != nil {
		t.Fatal(err)
	}
	n = 5
	if s := find(t, m, "meshnode_things_total"); s.counter != 5 {
		t.Errorf("a counter is read when somebody asks: %+v", s)
	}
	if s := find(t, m, "meshnode_things_open"); s.gauge != 5 {
		t.Errorf("a gauge is read when somebody asks: %+v", s)
	}
	if err := m.Collect(Total("things_total", "Things.", func() float64 { return 9 })); err != nil {
		t.Fatalf("a node that begins anew: %v", err)
	}
	if s := find(t, m, "meshnode_things_total"); s.counter != 9 {
		t.Errorf("a node that began anew is read from its present parts: %+v", s)
	}
	if err := m.Collect(Gauge("things_open", "Something else.", read)); err == nil {
		t.Error("one name for two things is an error")
	}
}

func TestLogger(t *testing.T) {
	var b bytes.Buffer
	log := NewLogger(&b, "warn", true)
	log.Named("mesh").Info("hidden")
	log.Named("mesh").Warn("shown", "node", "s1")
	var line map[string]any
	if err := json.Unmarshal(b.Bytes(), &line); err != nil {
		t.Fatalf("%v: %s", err, b.String())
	}
	if line["@message"] != "shown" || line["node"] != "s1" || line["@module"] != "meshnode.mesh" {
		t.Errorf("line: %v", line)
	}
	if _, err := time.Parse("2006-01-02T15:04:05.000Z0700", line["@timestamp"].(string)); err != nil {
		t.Error(err)
	}
	b.Reset()
	NewLogger(&b, "info", false).Info("in words", "dur", time.Second)
	if !strings.Contains(b.String(), "[INFO]  meshnode: in words: dur=1s") {
		t.Errorf("line: %s", b.String())
	}
}

func TestGossipQueueDepthCountsOnlyMessages(t *testing.T) {
	m := bridged(t)
	successor.AddSampleWithLabels([]string{"memberlist", "queue", "broadcasts"}, 3, nil)
	if got := find(t, m, "meshnode_memberlist_queue_broadcasts"); got.samples == 0 || got.sum != 2*float64(got.samples) {
		t.Errorf("two messages and the placeholder in each sample: %+v", got)
	}
}
