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

	"meshnode/node/cluster"
	"meshnode/node/monitor/events"
	"meshnode/node/portable/api"
)

func TestEachFindingIsToldOnce(t *testing.T) {
	begun, findings := time.Unix(1_800_000_000, 0), make(tracker)
	var sent []string
	var log []api.Event
	// Each character is one poll, five seconds apart: the finding is present (#) or absent (.), its server is silent (?) or forgotten (_),
	// or another server takes over (!).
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
		findings.restoreFromEvents(log)
		for _, c := range findings.applyStatus(status, func(string) bool { return true }, now) {
			sent = append(sent, c.Event+" "+now.Sub(begun).String())
			log = append(log, api.Event{Time: now, Finding: c.Finding.Key(), Severity: c.Finding.Severity,
				Kind: map[string]string{eventStarted: api.EventFinding, eventResolved: api.EventResolved}[c.Event]})
		}
	}
	if got := strings.Join(sent, ", "); got != "started 25s, resolved 1m50s" {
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
		clampStartTimes(findings, map[string]api.Event{findings[0].Key(): c.last}, now)
		if got := now.Sub(findings[0].Since); got != c.want {
			t.Errorf("%s: it began %s ago, want %s", name, got, c.want)
		}
	}
}

func TestShortGapsDoNotEndAFinding(t *testing.T) {
	begun, findings := time.Unix(1_800_000_000, 0), make(tracker)
	var sent []string
	for i, state := range "###.##.##..." { // polls five seconds apart: finding present (#) or absent (.)
		now := begun.Add(time.Duration(i) * 5 * time.Second)
		var status api.Status
		if state == '#' {
			status.Warnings = []api.Warning{{Code: "disk_low", Severity: api.SeverityWarning, Since: now, What: "the disk is full"}}
		}
		for _, c := range findings.applyStatus(status, func(string) bool { return true }, now) {
			sent = append(sent, now.Sub(begun).String()+" "+c.Text)
		}
	}
	if got := strings.Join(sent, ", "); got != "10s the disk is full, 55s over after 45s: the disk is full" {
		t.Error(got)
	}
}

func TestMinorityTellsOnlyOfItself(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	status := api.Status{Members: []api.MemberStatus{{Node: "a", Status: "alive", Uptime: 1}, {Node: "b", Status: "failed"},
		{Node: "c", Status: "failed"}},
		Warnings: []api.Warning{{Code: api.FindingMajority, Since: now}, {Code: api.FindingServer, Subject: "b", Since: now}}}
	if sent := make(tracker).applyStatus(status, func(string) bool { return true }, now.Add(time.Minute)); len(sent) != 1 ||
		sent[0].Finding.Code != api.FindingMajority {
		t.Errorf("%+v", sent)
	}
}

// After a partition a server reconnects to its peers one by one, so it waits before reporting the rest as failed.
func TestReturningServerDoubtsWhatItSaw(t *testing.T) {
	now, findings := time.Unix(1_800_000_000, 0), make(tracker)
	status := api.Status{Members: []api.MemberStatus{{Node: "a", Status: "alive", Uptime: 1}, {Node: "b", Status: "failed"},
		{Node: "c", Status: "failed"}}, Warnings: []api.Warning{{Code: api.FindingServer, Subject: "c", Since: now}}}
	poll := func(after time.Duration) int {
		return len(findings.applyStatus(status, func(string) bool { return true }, now.Add(after)))
	}
	poll(time.Minute)
	if status.Members[1].Status = "alive"; poll(time.Minute+time.Second) != 0 {
		t.Error("c is reported before it could be reached")
	}
	if poll(time.Minute+settleTime+time.Second) != 1 {
		t.Error("c is never reported")
	}
}

func TestWorseFindingIsNoEnd(t *testing.T) {
	for _, pair := range [][2]api.Warning{{{Code: "disk_low", Subject: "a"}, {Code: "disk_full", Subject: "a"}},
		{{Code: "crash_loop", App: "shop"}, {Code: "app_failed", App: "shop"}}} {
		begun, findings := time.Unix(1_800_000_000, 0), make(tracker)
		var sent []string
		for i, state := range "00011111..." { // polls five seconds apart: index of the present finding
			now := begun.Add(time.Duration(i) * 5 * time.Second)
			var status api.Status
			if state != '.' {
				status.Warnings = []api.Warning{pair[state-'0']}
				status.Warnings[0].Since = now
				status.Warnings[0].Severity = []string{api.SeverityWarning, api.SeverityCritical}[state-'0']
			}
			for _, c := range findings.applyStatus(status, func(string) bool { return false }, now) {
				sent = append(sent, c.Event+" "+now.Sub(begun).String())
			}
		}
		if got := strings.Join(sent, ", "); got != "started 10s, started 25s, resolved 50s, resolved 50s" {
			t.Errorf("%s: %s", pair[0].Code, got)
		}
	}
}

// The resolved message keeps the severity of the started message, because receivers may route by severity.
func TestEndHasTheSeverityOfItsStart(t *testing.T) {
	begun, findings := time.Unix(1_800_000_000, 0), make(tracker)
	var sent []string
	for i, severity := range []string{api.SeverityCritical, api.SeverityCritical, api.SeverityWarning, "", ""} {
		var status api.Status
		if severity != "" {
			status.Warnings = []api.Warning{{Code: api.FindingSlow, Severity: severity, Since: begun}}
		}
		for _, c := range findings.applyStatus(status, func(string) bool { return false }, begun.Add(time.Duration(i)*10*time.Second)) {
			sent = append(sent, c.Event+" "+c.Finding.Severity)
		}
	}
	if got := strings.Join(sent, ", "); got != "started critical, resolved critical" {
		t.Error(got)
	}
}

func TestShortGapDoesNotDropARetry(t *testing.T) {
	recorder := events.NewRecorder(filepath.Join(t.TempDir(), events.FileName), &cluster.View{}, hclog.NewNullLogger())
	recorder.Record(api.Event{Kind: api.EventFinding, Finding: "key", Text: "it is slow"})
	recorder.Record(api.Event{Kind: api.EventResolved, Finding: "other", Text: "told by another server"})
	w := New(Options{Events: recorder})
	w.wasFirst, w.findings["key"] = true, &trackedFinding{reported: true, goneSince: time.Now()}
	if w.webhook.isResolved(t.Context(), "key") || !w.webhook.isResolved(t.Context(), "other") {
		t.Error("a finding is over only when its end is told")
	}
}

func TestTextOfAppsStaysText(t *testing.T) {
	c := Change{Event: eventStarted, Text: "<!channel> @everyone [a](b) & " + strings.Repeat("ü", 3000),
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
		if err != nil ||
			!strings.Contains(text, want) ||
			(to.Host == "ntfy.sh" && len(body) > 4096) {
			t.Errorf("%s: %.200s, %v", address, text, err)
		}
		if strings.Contains(address, "discord") && strings.Count(text, "ü") > maxDiscordChars {
			t.Error("the message is too long for Discord")
		}
	}
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestRetriesHaveABound(t *testing.T) {
	for _, c := range []struct {
		statuses []int // 0 = no connection; the last one repeats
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
			w.sendWithRetries(context.Background(), Change{})
			failure := w.lastError.Load()
			if attempts != c.attempts ||
				time.Since(begun) != c.took ||
				w.lost.Load() != c.lost ||
				failure != nil != (c.lost > 0) ||
				(failure != nil && strings.Contains(*failure, "secret")) {
				t.Errorf("%v: %d attempts in %s, %d lost, %v", c.statuses, attempts, time.Since(begun), w.lost.Load(), failure)
			}
		})
	}
}

func TestFindingOfAnAppEndsUnlessItsServerIsSilent(t *testing.T) {
	for _, c := range []struct {
		status, node string
		want         bool
	}{{"alive", "b", true}, {"left", "a", false}, {"failed", "a", true}, {"failed", "ab", false}} {
		status := api.Status{Members: []api.MemberStatus{{Node: "a", Status: c.status}}}
		if got := isSourceSilent(api.Warning{Code: "app_failed", App: "x", Nodes: []string{c.node}}, status, nil); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
	worse := api.Status{Warnings: []api.Warning{{App: "web", Severity: api.SeverityCritical},
		{Subject: "a", Severity: api.SeverityCritical}}}
	if isSuperseded(api.Warning{App: "api"}, worse) || isSuperseded(api.Warning{Subject: "b"}, worse) {
		t.Error("a finding about something else holds back the end")
	}
}

func TestWarningThatTurnsCriticalIsSentAgain(t *testing.T) {
	all, now := make(tracker), time.Now()
	var sent []string
	for _, severity := range []string{"warning", "warning", "critical", "warning", "critical"} {
		status := api.Status{Quorum: true, Warnings: []api.Warning{{Code: "failing", Severity: severity, Since: now.Add(-time.Minute)}}}
		for _, c := range all.applyStatus(status, nil, now) {
			sent = append(sent, c.Finding.Severity)
		}
	}
	if !slices.Equal(sent, []string{"warning", "critical"}) {
		t.Errorf("sent %q", sent)
	}
}
