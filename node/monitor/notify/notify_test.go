package notify

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/monitor/events"
)

func TestEachFindingIsToldOnce(t *testing.T) {
	begun, findings := time.Unix(1_800_000_000, 0), make(tracker)
	var told []string
	var log []api.Event
	// Each character is a look, five seconds after the last: the finding is there (#), it is not (.), its server is silent (?) or forgotten
	// (_), or
	// another server takes over (!).
	for i, state := range "#..####.##!##???___#....#" {
		now, status := begun.Add(time.Duration(i)*5*time.Second),
			api.Status{Members: []api.MemberStatus{{Node: "a", Status: "alive", Uptime: 1}}}
		switch state {
		case '!':
			findings = make(tracker)
			fallthrough
		case '#':
			status.Warnings = []api.Warning{{Code: "disk_low", Subject: "a", Severity: api.SeverityWarning, Since: now, What: now.String()},
				{Code: "exposed", Severity: api.SeverityNote, Since: now}}
		case '_':
			status.Members = nil
		case '?':
			status.Members[0].Uptime = 0
		}
		findings.resume(log)
		for _, c := range findings.update(status, func(string) bool { return true }, now) {
			told = append(told, c.Event+" "+now.Sub(begun).String())
			log = append(log, api.Event{Time: now, Finding: c.Finding.Key(), Severity: c.Finding.Severity,
				Kind: map[string]string{started: api.EventFinding, resolved: api.EventResolved}[c.Event]})
		}
	}
	if got := strings.Join(told, ", "); got != "started 25s, resolved 1m50s" {
		t.Error(got)
	}
}

func TestFindingDoesNotBeginBeforeItsLastEnd(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	for name, c := range map[string]struct {
		last api.Event
		want time.Duration
	}{
		"it has ended":          {api.Event{Kind: api.EventResolved, Time: now.Add(-time.Minute)}, time.Minute},
		"it ended long ago":     {api.Event{Kind: api.EventResolved, Time: now.Add(-2 * time.Hour)}, time.Hour},
		"by a clock far ahead":  {api.Event{Kind: api.EventResolved, Time: now.Add(time.Hour)}, 0},
		"it has only been told": {api.Event{Kind: api.EventFinding, Time: now.Add(-time.Minute)}, time.Hour},
	} {
		findings := []api.Warning{{Code: api.FindingSlow, Since: now.Add(-time.Hour)}}
		beginAfterLastEnd(findings, map[string]api.Event{findings[0].Key(): c.last}, now)
		if got := now.Sub(findings[0].Since); got != c.want {
			t.Errorf("%s: it began %s ago, want %s", name, got, c.want)
		}
	}
}

func TestShortGapsDoNotEndAFinding(t *testing.T) {
	begun, findings := time.Unix(1_800_000_000, 0), make(tracker)
	var told []string
	for i, state := range "###.##.##..." { // five seconds apart: the finding is there (#), or it is not (.)
		now := begun.Add(time.Duration(i) * 5 * time.Second)
		var status api.Status
		if state == '#' {
			status.Warnings = []api.Warning{{Code: "disk_low", Severity: api.SeverityWarning, Since: now, What: "the disk is full"}}
		}
		for _, c := range findings.update(status, func(string) bool { return true }, now) {
			told = append(told, now.Sub(begun).String()+" "+c.Text)
		}
	}
	if got := strings.Join(told, ", "); got != "10s the disk is full, 55s over after 45s: the disk is full" {
		t.Error(got)
	}
}

func TestMinorityTellsOnlyOfItself(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	status := api.Status{Members: []api.MemberStatus{{Node: "a", Status: "alive", Uptime: 1}, {Node: "b", Status: "failed"},
		{Node: "c", Status: "failed"}},
		Warnings: []api.Warning{{Code: api.FindingMajority, Since: now}, {Code: api.FindingServer, Subject: "b", Since: now}}}
	if told := make(tracker).update(status, func(string) bool { return true }, now.Add(time.Minute)); len(told) != 1 ||
		told[0].Finding.Code != api.FindingMajority {
		t.Errorf("%+v", told)
	}
}

// A server that was cut off reaches the others one by one.
func TestReturningServerDoubtsWhatItSaw(t *testing.T) {
	now, findings := time.Unix(1_800_000_000, 0), make(tracker)
	status := api.Status{Members: []api.MemberStatus{{Node: "a", Status: "alive", Uptime: 1}, {Node: "b", Status: "failed"},
		{Node: "c", Status: "failed"}}, Warnings: []api.Warning{{Code: api.FindingServer, Subject: "c", Since: now}}}
	look := func(after time.Duration) int {
		return len(findings.update(status, func(string) bool { return true }, now.Add(after)))
	}
	look(time.Minute)
	if status.Members[1].Status = "alive"; look(time.Minute+time.Second) != 0 {
		t.Error("c is reported before it could be reached")
	}
	if look(time.Minute+settleTime+time.Second) != 1 {
		t.Error("c is never reported")
	}
}

func TestWorseFindingIsNoEnd(t *testing.T) {
	for _, pair := range [][2]api.Warning{{{Code: "disk_low", Subject: "a"}, {Code: "disk_full", Subject: "a"}},
		{{Code: "crash_loop", App: "shop"}, {Code: "app_failed", App: "shop"}}} {
		begun, findings := time.Unix(1_800_000_000, 0), make(tracker)
		var told []string
		for i, state := range "00011111..." { // five seconds apart: which of the two is there
			now := begun.Add(time.Duration(i) * 5 * time.Second)
			var status api.Status
			if state != '.' {
				status.Warnings = []api.Warning{pair[state-'0']}
				status.Warnings[0].Since = now
				api.SortFindings(status.Warnings)
			}
			for _, c := range findings.update(status, func(string) bool { return false }, now) {
				told = append(told, c.Event+" "+now.Sub(begun).String())
			}
		}
		if got := strings.Join(told, ", "); got != "started 10s, started 25s, resolved 50s, resolved 50s" {
			t.Errorf("%s: %s", pair[0].Code, got)
		}
	}
}

// A receiver that routes by severity must get the end where it got the start.
func TestEndHasTheSeverityOfItsStart(t *testing.T) {
	begun, findings := time.Unix(1_800_000_000, 0), make(tracker)
	var told []string
	for i, severity := range []string{api.SeverityCritical, api.SeverityCritical, api.SeverityWarning, "", ""} {
		var status api.Status
		if severity != "" {
			status.Warnings = []api.Warning{{Code: api.FindingSlow, Severity: severity, Since: begun}}
		}
		for _, c := range findings.update(status, func(string) bool { return false }, begun.Add(time.Duration(i)*10*time.Second)) {
			told = append(told, c.Event+" "+c.Finding.Severity)
		}
	}
	if got := strings.Join(told, ", "); got != "started critical, resolved critical" {
		t.Error(got)
	}
}

func TestShortGapDoesNotDropARetry(t *testing.T) {
	recorder := events.NewRecorder(filepath.Join(t.TempDir(), events.FileName), &cluster.View{}, hclog.NewNullLogger())
	recorder.Record(api.Event{Kind: api.EventFinding, Finding: "key", Text: "it is slow"})
	recorder.Record(api.Event{Kind: api.EventResolved, Finding: "other", Text: "told by another server"})
	w := New(Options{Events: recorder})
	w.wasFirst, w.findings["key"] = true, &tracked{told: true, gone: time.Now()}
	if w.webhook.isOver(t.Context(), "key") || !w.webhook.isOver(t.Context(), "other") {
		t.Error("a finding is over only when its end is told")
	}
}

func TestTextOfAppsStaysText(t *testing.T) {
	c := Change{Event: started, Text: "<!channel> @everyone [a](b) & " + strings.Repeat("ü", 3000),
		Finding: api.Warning{Severity: "critical"}}
	for address, want := range map[string]string{
		"https://hooks.slack.com/services/T0/B0/X":         `"text":"CRITICAL: &lt;!channel&gt; @everyone [a](b) &amp; `,
		"https://discord.com/api/webhooks/123/abc?wait=1":  `{"parse":[]},"content":"CRITICAL: \\<!channel\\> @everyone \\[a\\](b)`,
		"https://chat.googleapis.com/v1/spaces/A/messages": `{"text":"CRITICAL: ‹!channel› `,
		"https://a.test/triggers/manual/paths/invoke":      `{"attachments":[{"content":{"body":[{"inlines":[{"text":"CRITICAL: <`,
		"https://ntfy.sh/topic":                            "CRITICAL: <!channel>",
		"https://example.com/hook":                         `{"event":"started","text":"<!channel>`,
	} {
		to, _ := url.Parse(address)
		body, err := encodeMessage(detectFormat(to), c, http.Header{})
		text := strings.NewReplacer(`\u003c`, "<", `\u003e`, ">", `\u0026`, "&").Replace(string(body))
		if err != nil || !strings.Contains(text, want) || to.Host == "ntfy.sh" && len(body) > 4096 {
			t.Errorf("%s: %.200s, %v", address, text, err)
		}
		if strings.Contains(address, "discord") && strings.Count(text, "ü") > maxMessage {
			t.Error("the message is too long for Discord")
		}
	}
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestRetriesHaveABound(t *testing.T) {
	for _, c := range []struct {
		statuses []int // 0 = no connection; the last one stays
		attempts int
		took     time.Duration
		lost     uint64
	}{{[]int{204}, 1, time.Second, 0}, {[]int{429, 500, 200}, 3, 35 * time.Second, 0}, {[]int{404}, 1, 0, 1}, {[]int{302}, 1, 0, 1},
		{[]int{0}, 8, 254 * time.Second, 1}} {
		synctest.Test(t, func(t *testing.T) {
			w, attempts, begun := newWebhook(func() (string, error) { return "https://example.com/secret", nil }), 0, time.Now()
			w.client.Transport = transportFunc(func(*http.Request) (*http.Response, error) {
				status := c.statuses[min(attempts, len(c.statuses)-1)]
				if attempts++; status == 0 {
					return nil, errors.New("connection refused")
				}
				return &http.Response{StatusCode: status, Body: http.NoBody,
					Header: http.Header{"Retry-After": {map[int]string{429: "30"}[status]}, "Location": {"/elsewhere"}}}, nil
			})
			w.deliver(context.Background(), Change{})
			failure := w.failure.Load()
			if attempts != c.attempts || time.Since(begun) != c.took || w.lost.Load() != c.lost || failure != nil != (c.lost > 0) ||
				failure != nil && strings.Contains(*failure, "secret") {
				t.Errorf("%v: %d attempts in %s, %d lost, %v", c.statuses, attempts, time.Since(begun), w.lost.Load(), failure)
			}
		})
	}
}

func TestFindingOfAnAppEndsUnlessItsServerIsSilent(t *testing.T) {
	for _, c := range []struct {
		status, what string
		want         bool
	}{{"alive", "x on b:", true}, {"left", "x on a:", false}, {"failed", "x on a:", true}, {"failed", "x on ab:", false}} {
		status := api.Status{Members: []api.MemberStatus{{Node: "a", Status: c.status}}}
		nodes := api.CompleteOldEvent(api.Event{App: "x", Text: c.what, Finding: "app_failed"}).Nodes
		if got := isHidden(api.Warning{Code: "app_failed", App: "x", Nodes: nodes}, status, nil); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
	worse := api.Status{Warnings: []api.Warning{{App: "web", Severity: api.SeverityCritical},
		{Subject: "a", Severity: api.SeverityCritical}}}
	if hasBecomeWorse(api.Warning{App: "api"}, worse) || hasBecomeWorse(api.Warning{Subject: "b"}, worse) {
		t.Error("a finding about something else holds back the end")
	}
}

func TestWarningThatTurnsCriticalIsSentAgain(t *testing.T) {
	all, now := make(tracker), time.Now()
	var sent []string
	for _, severity := range []string{"warning", "warning", "critical", "warning", "critical"} {
		status := api.Status{Quorum: true, Warnings: []api.Warning{{Code: "failing", Severity: severity, Since: now.Add(-time.Minute)}}}
		for _, c := range all.update(status, nil, now) {
			sent = append(sent, c.Finding.Severity)
		}
	}
	if !slices.Equal(sent, []string{"warning", "critical"}) {
		t.Errorf("sent %q", sent)
	}
}
