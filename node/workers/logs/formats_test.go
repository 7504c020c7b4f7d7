package logs

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMomentInTheAfternoon(t *testing.T) {
	at := time.Date(2026, 9, 2, 15, 4, 5, 0, time.FixedZone("CET", 3600))
	if got, want := string(moment(nil, "MMM M D HH H hh h A z Q", at)), "Sep 9 2 15 15 03 3 PM CET 3"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for day, want := range map[int]string{1: "st", 2: "nd", 4: "th", 11: "th", 12: "th", 13: "th", 21: "st", 22: "nd", 23: "rd"} {
		if got := ordinal(day); got != want {
			t.Errorf("day %d: got %q, want %q", day, got, want)
		}
	}
}

func TestJSONLineKeepsEveryByte(t *testing.T) {
	f := form{app: `a"b`, slot: 3, stream: StreamErr, json: true}
	raw := f.object(nil, []byte("\\\"\t\x1f\x01 é\xff"), time.Date(2026, 9, 2, 15, 4, 5, 6e6, time.UTC))
	var got map[string]any
	if err := json.Unmarshal(raw, &got); err != nil {
		t.Fatalf("%s: %v", raw, err)
	}
	for key, want := range map[string]any{"message": "\\\"\t\x1f\x01 é\uFFFD\n", "timestamp": "2026-09-02T15:04:05.006Z",
		"type": StreamErr, "process_id": 3.0, "app_name": `a"b`} {
		if got[key] != want {
			t.Errorf("%s: got %q, want %q", key, got[key], want)
		}
	}
}

func TestPolicyDefaultsAndBounds(t *testing.T) {
	for given, want := range map[Policy]Policy{
		{}:                                    {FileBytes: 50 << 20, Keep: 9, CapBytes: 1 << 30},
		{FileBytes: 1, Keep: -1, CapBytes: 1}: {FileBytes: 64 << 10, CapBytes: 256 << 10},
	} {
		if got := given.filled(); got != want {
			t.Errorf("%+v: got %+v, want %+v", given, got, want)
		}
	}
}

func TestPathsOfCustomFiles(t *testing.T) {
	for p, want := range map[Policy][]string{
		{Custom: Custom{Out: "o.log", Err: "e.log", Combined: "c"}}:    {"c-2", "e-2.log"},
		{Custom: Custom{Err: "e.log", Combined: "e.log"}}:              {"e-2.log"},
		{Custom: Custom{Err: "NULL", Combined: "c", Exact: true}}:      {"c"},
		{Custom: Custom{Err: "e", Combined: "/dev/null"}, Merge: true}: {"e"},
	} {
		if got := p.paths(2, StreamErr); !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", p, got, want)
		}
	}
}

func TestLineThatACrashCutOffIsEnded(t *testing.T) {
	for _, before := range []string{"half", "half\n"} {
		b, _ := openBook(t)
		path := filepath.Join(t.TempDir(), "out.log")
		if err := os.WriteFile(path, []byte(before), 0o600); err != nil {
			t.Fatal(err)
		}
		printed(t, b, "a", Policy{Custom: Custom{Out: path, Exact: true}}, "next\n")
		b.Close()
		if got, err := os.ReadFile(path); err != nil || string(got) != "half\nnext\n" {
			t.Errorf("after %q: got %q, %v, want two lines", before, got, err)
		}
	}
}

func TestLogDateFormatUsesLocalTime(t *testing.T) {
	f, at := form{dates: "YYYY-MM-DD HH:mm Z"}, time.Date(2026, 1, 31, 20, 0, 0, 0, time.UTC)
	const want = "2026-02-01 01:30 +05:30"
	for _, got := range []string{string(f.date(at)), string(f.object(nil, nil, at))} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}
