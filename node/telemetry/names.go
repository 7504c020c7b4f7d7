package telemetry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	dto "github.com/prometheus/client_model/go"
)

// prefix is what the names of all series begin with.
const prefix = "meshnode_"

// unit is what a name does not say of its figures.
type unit struct {
	name  string  // without its suffix for counters; "" = as it is
	scale float64 // to the unit that the name ends in; 0 = none
	sums  bool    // it is sent as a gauge, and only grows
}

// Scales of the times that are measured.
const (
	milli = 1e-3
	nano  = 1e-9
)

// units are those of series that go-metrics names and that are no plain count, by the name that it gives them. Times that a library measures by
// MeasureSince are known without.
func units() map[string]unit {
	return map[string]unit{
		"memberlist_size_local":             {name: "memberlist_size_local_bytes"},
		"memberlist_size_remote":            {name: "memberlist_size_remote_bytes"},
		"memberlist_tcp_sent":               {name: "memberlist_tcp_sent_bytes"},
		"memberlist_udp_received":           {name: "memberlist_udp_received_bytes"},
		"memberlist_udp_sent":               {name: "memberlist_udp_sent_bytes"},
		"output_gzip_in":                    {name: "output_gzip_in_bytes"},
		"output_gzip_out":                   {name: "output_gzip_out_bytes"},
		"raft_boltdb_logBatchSize":          {name: "raft_boltdb_log_batch_size_bytes"},
		"raft_boltdb_logSize":               {name: "raft_boltdb_log_size_bytes"},
		"raft_boltdb_totalReadTxn":          {name: "raft_boltdb_read_txn"},
		"raft_boltdb_txstats_pageCount":     {name: "raft_boltdb_txstats_pages"},
		"raft_boltdb_txstats_rebalanceTime": {name: "raft_boltdb_txstats_rebalance_seconds", scale: nano},
		"raft_boltdb_txstats_spillTime":     {name: "raft_boltdb_txstats_spill_seconds", scale: nano},
		"raft_boltdb_txstats_writeTime":     {name: "raft_boltdb_txstats_write_seconds", scale: nano},
		"raft_leader_lastContact":           {name: "raft_leader_last_contact_seconds", scale: milli},
		"raft_leader_oldestLogAge":          {name: "raft_leader_oldest_log_age_seconds", scale: milli},
		"raft_oldestLogAge":                 {name: "raft_oldest_log_age_seconds", scale: milli},
		"runtime_free_count":                {name: "runtime_frees", sums: true},
		"runtime_gc_pause_ns":               {name: "runtime_gc_pause_seconds", scale: nano},
		"runtime_malloc_count":              {name: "runtime_mallocs", sums: true},
		"runtime_total_gc_pause_ns":         {name: "runtime_gc_paused_seconds", scale: nano, sums: true},
		"runtime_total_gc_runs":             {name: "runtime_gc_runs", sums: true},
		"store_apply":                       {name: "store_apply_seconds", scale: milli},
	}
}

// Gather implements prometheus.Gatherer. What go-metrics names, which knows neither units nor the suffixes of Prometheus, comes a second time under the
// name that it should have. Its first name, which people's dashboards have, says so.
func (m *Metrics) Gather() ([]*dto.MetricFamily, error) {
	m.runtime.Lock()
	m.EmitRuntimeStats()
	m.runtime.Unlock()
	all, err := m.Registry.Gather()
	named := units()
	for _, f := range all {
		if s := m.standard(f, named); s != nil {
			help := fmt.Sprintf("Deprecated: use %s.", s.GetName())
			f.Help = &help
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return all, err
}

// standard is the family under its standard name, nil where it has that.
func (m *Metrics) standard(f *dto.MetricFamily, named map[string]unit) *dto.MetricFamily {
	old := strings.TrimPrefix(f.GetName(), prefix)
	u := named[old]
	if _, timer := m.timers.Load(old); timer {
		u = unit{name: snake(old) + "_seconds", scale: milli}
	}
	name, kind := cmp.Or(u.name, snake(old)), f.GetType()
	if u.sums {
		kind = dto.MetricType_COUNTER
	}
	if kind == dto.MetricType_COUNTER && !strings.HasSuffix(name, "_total") {
		name += "_total"
	}
	if name == old {
		return nil
	}
	area, what, _ := strings.Cut(name, "_")
	help := area + ": " + strings.ReplaceAll(what, "_", " ") + "."
	name = prefix + name
	out := &dto.MetricFamily{Name: &name, Help: &help, Type: &kind}
	for _, x := range f.Metric {
		out.Metric = append(out.Metric, scaled(x, cmp.Or(u.scale, 1), u.sums))
	}
	return out
}

// scaled is a metric in another unit, and a counter in place of a gauge where it sums up.
func scaled(x *dto.Metric, by float64, sums bool) *dto.Metric {
	out := &dto.Metric{}
	for _, l := range x.Label {
		name := snake(l.GetName())
		out.Label = append(out.Label, &dto.LabelPair{Name: &name, Value: l.Value})
	}
	value := func(v float64) *float64 { v *= by; return &v }
	switch {
	case x.Gauge != nil && sums:
		out.Counter = &dto.Counter{Value: value(x.Gauge.GetValue())}
	case x.Gauge != nil:
		out.Gauge = &dto.Gauge{Value: value(x.Gauge.GetValue())}
	case x.Counter != nil:
		out.Counter = &dto.Counter{Value: value(x.Counter.GetValue())}
	case x.Summary != nil:
		out.Summary = &dto.Summary{SampleCount: x.Summary.SampleCount, SampleSum: value(x.Summary.GetSampleSum())}
		for _, q := range x.Summary.Quantile {
			out.Summary.Quantile = append(out.Summary.Quantile, &dto.Quantile{Quantile: q.Quantile, Value: value(q.GetValue())})
		}
	}
	return out
}

// snake writes a name in small letters: "raft_rpc_getRPCType" is "raft_rpc_get_rpc_type".
func snake(name string) string {
	in := []rune(name)
	var b strings.Builder
	for i, r := range in {
		if unicode.IsUpper(r) && i > 0 && in[i-1] != '_' && (!unicode.IsUpper(in[i-1]) || i+1 < len(in) && unicode.IsLower(in[i+1])) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
