package api

import (
	"bytes"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestCapacityText(t *testing.T) {
	for limit, want := range map[string]string{
		LimitNone: "", LimitCPU: " (limit: cpu)", LimitWorkers: " (limit: the workers of x)", LimitEntry: " (limit: entry on x)",
		LimitMemory: " (limit: memory on x)", LimitWaiting: " (limit: x is waiting for another service)",
	} {
		c := Capacity{Used: 0.99, Cores: 4, Wanted: 5, Servers: 3, Limit: limit, LimitedBy: "x"}
		if want = "0.99 of 4 cores in use; 2 more servers needed" + want; c.String() != want {
			t.Errorf("got %q, want %q", c, want)
		}
	}
	c := Capacity{Used: 0.996, Cores: 2.5, Wanted: 2, Servers: 3, Limit: LimitNone, Largest: "h", LoadWithoutLargest: new(0.75)}
	if want := "1 of 2.5 cores in use; without h that would be 75 %; no more servers needed"; c.String() != want {
		t.Errorf("got %q, want %q", c, want)
	}
}

func TestLatencyHasTwoDigits(t *testing.T) {
	for micros, want := range map[int]string{
		9940: "9.9 ms", 9960: "10 ms", 99000: "99 ms", 106000: "110 ms", 994000: "990 ms", 995001: "1.0 s", 12400000: "12 s",
	} {
		if got := FormatLatency(time.Duration(micros) * time.Microsecond); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUrgentFindingsComeFirst(t *testing.T) {
	all := []Warning{{Code: "drained", Severity: SeverityNote}, {Code: "other", Severity: SeverityWarning},
		{Code: FindingFailing, Severity: SeverityWarning, Requests: 5}, {Code: FindingSlow, Severity: SeverityWarning},
		{Code: "disk_full", Severity: SeverityCritical}, {Code: "disk_low", Severity: SeverityCritical},
		{Code: FindingServer, Severity: SeverityCritical}, {Code: FindingMajority, Severity: SeverityCritical}}
	SortFindings(all)
	var got []string
	for _, w := range all {
		got = append(got, w.Code+":"+w.Severity[:1])
	}
	if want := "no_majority:c server_failed:c disk_full:c disk_low:c slow:w failing:w other:w drained:n"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %v", got, want)
	}
	if w := (Warning{Code: "c", App: "a", Subject: "s\tt"}); !reflect.DeepEqual(ParseKey(w.Key()), w) {
		t.Errorf("got %+v, want %+v", ParseKey(w.Key()), w)
	}
}

func TestEventAndHistoryQueries(t *testing.T) {
	request := func(v url.Values) Request { return Request{http: &http.Request{URL: &url.URL{RawQuery: v.Encode()}}} }
	for _, q := range []EventQuery{{App: "a", Since: time.Unix(5, 7).UTC(), Lines: 3, Overview: true}, {}, {Lines: -1}} {
		if got, err := q.from(request(q.values())); (err != nil) != (q.Lines < 0) || (err == nil && got != q) {
			t.Errorf("got %+v, %v, want %+v", got, err, q)
		}
	}
	if got, err := (EventQuery{}).from(request(nil)); err != nil || got != (EventQuery{Lines: MaxEvents}) {
		t.Errorf("got %+v, %v, want all events", got, err)
	}
	for seconds, ok := range map[int]bool{5: true, 60: true, 900: true, 0: false, 30: false} {
		q := HistoryQuery{App: "a", Step: time.Duration(seconds) * time.Second}
		if got, err := q.from(request(q.values())); (err == nil) != ok || (ok && got != q) {
			t.Errorf("%+v: got %+v, %v", q, got, err)
		}
	}
}

func TestLongOutputIsSplitIntoFrames(t *testing.T) {
	var wire bytes.Buffer
	stream := frameStream{&frameWriter{conn: &wire}, frameStderr}
	if n, err := stream.Write(make([]byte, maxFrameBytes+1)); n != maxFrameBytes+1 || err != nil {
		t.Fatalf("wrote %d bytes: %v", n, err)
	}
	for _, want := range []int{maxFrameBytes, 1} {
		if kind, data, err := readFrame(&wire); kind != frameStderr || len(data) != want || err != nil {
			t.Errorf("got kind %c with %d bytes, %v, want %d bytes", kind, len(data), err, want)
		}
	}
}

func TestLogAndExplainQueriesAtTheirLimits(t *testing.T) {
	full := LogQuery{Apps: []string{"a", "b"}, Node: "n", Worker: "w", Stream: StreamAccess, Grep: strings.Repeat("x", 1024),
		Lines: 100_000, Follow: true, Progress: true, Since: time.Unix(5, 7).UTC()}
	if got, err := parseLogQuery(full.values()); err != nil || !reflect.DeepEqual(got, full) {
		t.Errorf("got %+v, %v, want %+v", got, err, full)
	}
	for _, q := range []LogQuery{{Lines: 100_001}, {Grep: full.Grep + "x"}} {
		if CodeOf(q.validate()) != CodeInvalid {
			t.Errorf("%d lines and a pattern of %d bytes are accepted", q.Lines, len(q.Grep))
		}
	}
	for q, ok := range map[ExplainQuery]bool{
		{App: "a", Node: "n", Client: "::1", Count: 64}: true, {}: true, {Count: 65}: false, {Count: -1}: false, {Client: "x"}: false,
	} {
		got, err := q.from(Request{App: q.App, http: &http.Request{URL: &url.URL{RawQuery: q.values().Encode()}}})
		if (err == nil) != ok || (ok && got != q) {
			t.Errorf("%+v: got %+v, %v", q, got, err)
		}
	}
}
