package telemetry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	dto "github.com/prometheus/client_model/go"
)

const namePrefix = "meshnode_"

// conversion maps a go-metrics series to Prometheus naming and unit conventions.
type conversion struct {
	name      string  // new name without "_total"; "" keeps the name
	scale     float64 // factor to the unit in the new name; 0 means none
	isCounter bool    // emitted as a gauge, but only increases
}

const (
	secondsPerMilli = 1e-3
	secondsPerNano  = 1e-9
)

// conversionsByName lists the series that are not plain counts, by go-metrics name. Timers that use MeasureSince need no entry.
func conversionsByName() map[string]conversion {
	return map[string]conversion{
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
		"raft_boltdb_txstats_rebalanceTime": {name: "raft_boltdb_txstats_rebalance_seconds", scale: secondsPerNano},
		"raft_boltdb_txstats_spillTime":     {name: "raft_boltdb_txstats_spill_seconds", scale: secondsPerNano},
		"raft_boltdb_txstats_writeTime":     {name: "raft_boltdb_txstats_write_seconds", scale: secondsPerNano},
		"raft_leader_lastContact":           {name: "raft_leader_last_contact_seconds", scale: secondsPerMilli},
		"raft_leader_oldestLogAge":          {name: "raft_leader_oldest_log_age_seconds", scale: secondsPerMilli},
		"raft_oldestLogAge":                 {name: "raft_oldest_log_age_seconds", scale: secondsPerMilli},
		"runtime_free_count":                {name: "runtime_frees", isCounter: true},
		"runtime_gc_pause_ns":               {name: "runtime_gc_pause_seconds", scale: secondsPerNano},
		"runtime_malloc_count":              {name: "runtime_mallocs", isCounter: true},
		"runtime_total_gc_pause_ns":         {name: "runtime_gc_paused_seconds", scale: secondsPerNano, isCounter: true},
		"runtime_total_gc_runs":             {name: "runtime_gc_runs", isCounter: true},
		"store_apply":                       {name: "store_apply_seconds", scale: secondsPerMilli},
	}
}

// Gather implements prometheus.Gatherer. go-metrics names lack units and Prometheus suffixes, so such series get a conventional name.
func (m *Metrics) Gather() ([]*dto.MetricFamily, error) {
	m.runtime.Lock()
	m.EmitRuntimeStats()
	m.runtime.Unlock()
	all, err := m.Registry.Gather()
	conversions := conversionsByName()
	for i, f := range all {
		converted := m.convertFamily(f, conversions)
		if converted == nil {
			continue
		}
		all[i] = converted
		if hasAlias(f.GetName()) {
			f.Help = new(fmt.Sprintf("Deprecated: use %s.", converted.GetName()))
			all = append(all, f)
		}
	}
	slices.SortFunc(all, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return all, err
}

// hasAlias reports whether a metric is also exported under its go-metrics name, because the manual has shown that name.
func hasAlias(name string) bool {
	return name == namePrefix+"supervisor_starts" || name == namePrefix+"store_apply"
}

func (m *Metrics) convertFamily(f *dto.MetricFamily, conversions map[string]conversion) *dto.MetricFamily {
	old := strings.TrimPrefix(f.GetName(), namePrefix)
	conv := conversions[old]
	if _, timer := m.timers.Load(old); timer {
		conv = conversion{name: toSnakeCase(old) + "_seconds", scale: secondsPerMilli}
	}
	name, kind := cmp.Or(conv.name, toSnakeCase(old)), f.GetType()
	if conv.isCounter {
		kind = dto.MetricType_COUNTER
	}
	if kind == dto.MetricType_COUNTER && !strings.HasSuffix(name, "_total") {
		name += "_total"
	}
	if name == old {
		return nil
	}
	area, rest, _ := strings.Cut(name, "_")
	help := area + ": " + strings.ReplaceAll(rest, "_", " ") + "."
	name = namePrefix + name
	out := &dto.MetricFamily{Name: &name, Help: &help, Type: &kind}
	for _, x := range f.Metric {
		out.Metric = append(out.Metric, convertMetric(x, cmp.Or(conv.scale, 1), conv.isCounter))
	}
	return out
}

func convertMetric(x *dto.Metric, scale float64, isCounter bool) *dto.Metric {
	out := &dto.Metric{}
	for _, l := range x.Label {
		name := toSnakeCase(l.GetName())
		out.Label = append(out.Label, &dto.LabelPair{Name: &name, Value: l.Value})
	}
	value := func(v float64) *float64 { v *= scale; return &v }
	switch {
	case x.Gauge != nil && isCounter:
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

// toSnakeCase turns "raft_rpc_getRPCType" into "raft_rpc_get_rpc_type".
func toSnakeCase(name string) string {
	in := []rune(name)
	var b strings.Builder
	for i, r := range in {
		if unicode.IsUpper(r) &&
			i > 0 &&
			in[i-1] != '_' &&
			(!unicode.IsUpper(in[i-1]) || (i+1 < len(in) && unicode.IsLower(in[i+1]))) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
