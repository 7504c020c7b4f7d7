package cli

import (
	"slices"
	"strings"
	"testing"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
)

// crowded returns a cluster with long names and many problems.
func crowded() *fakeNode {
	f := example()
	for i, name := range []string{"web-eu-central-1a-production-01", "web-eu-central-1b-production-02", "web-eu-central-1c-production-03"} {
		f.status.Members[i].Node = name
		f.status.Members[i].Version = "v0.0.0-20261218155218-27cec30abcde"
	}
	f.status.Apps = append(f.status.Apps,
		api.AppStatus{App: "payments-api-worker-for-refunds", ID: 13, Release: 12, Listen: []string{"10.0.0.1:8080", "10.0.0.1:8081", "10.0.0.1:8082/udp"}, Workers: 24, Ready: 24, Connections: 123456},
		api.AppStatus{App: "payments-api-worker-for-invoices", ID: 14, Release: 7, Workers: 3, Ready: 1, Restarts: 1234, Rollout: &api.Rollout{Stable: 6, Node: "web-eu-central-1b-production-02", Done: 1, Nodes: 3}})
	f.status.Warnings[0].What = "payments-api-worker-for-invoices on web-eu-central-1b-production-02, web-eu-central-1c-production-03: exited with code 1: Error: Cannot find module 'express'"
	for _, w := range f.workers {
		w.App, w.Node, w.ID = "payments-api-worker-for-refunds", "web-eu-central-1a-production-01", 13
		f.workers = append(f.workers, w)
	}
	return f
}

// The output of status, list and members fits 80 columns and shows problems first.
func TestScreensOfEightyColumns(t *testing.T) {
	for name, f := range map[string]*fakeNode{"": example(), "-crowded": crowded()} {
		term := online(t, f)
		term.width = 80
		for _, verb := range []string{"status", "list", "members"} {
			if code := term.run(t, verb); code != exitDone {
				t.Errorf("%s: exit code %d, %s", verb, code, term.errs)
			}
			golden(t, verb+"-80"+name, term.out.String())
			for line := range strings.Lines(term.out.String()) {
				if line = strings.TrimSuffix(line, "\n"); layout.Columns(line) > 80 {
					t.Errorf("%s%s: %d columns: %s", verb, name, layout.Columns(line), line)
				}
			}
		}
	}
}

// A wide terminal shows everything that redirected output contains, though in a different order.
func TestWideScreenHidesNothing(t *testing.T) {
	term := online(t, crowded())
	cells := func(line string) []string {
		term.run(t, line)
		out := strings.Fields(term.out.String())
		slices.Sort(out)
		return slices.Compact(out)
	}
	for _, verb := range []string{"status", "list", "members"} {
		term.width = 0
		all := cells(verb)
		term.width = 400
		wide := cells(verb)
		for _, word := range all {
			if strings.Trim(word, "─┬┐┌└┴┘├┼┤") != "" && !slices.Contains(wide, word) {
				t.Errorf("%s: %s is not there on a wide terminal", verb, word)
			}
		}
	}
}

// If the output is taller than the screen, its last line points to the problems that scrolled away.
func TestTallScreens(t *testing.T) {
	term := online(t, crowded())
	term.width = 80
	for verb, want := range map[string]string{"status": "\n^ 2 warnings at the top\n", "list": "\n^ 2 failing workers at the top\n"} {
		for height, hinted := range map[int]bool{0: false, 8: true, 50: false} {
			term.height = height
			if term.run(t, verb); strings.HasSuffix(term.out.String(), want) != hinted ||
				strings.Contains(term.out.String(), "^") != hinted {
				t.Errorf("%s in %d lines:\n%s", verb, height, term.out)
			}
		}
	}
}

func TestShorten(t *testing.T) {
	for _, c := range []struct {
		text  string
		width int
		want  string
	}{
		{"payments", 8, "payments"}, {"payments-api", 8, "paym…api"}, {"магазин-один", 6, "маг…ин"}, {"決済サービス", 7, "決済…ス"}, {"abc", 1, "…"},
	} {
		if got := layout.Shorten(c.text, c.width); layout.Columns(got) > c.width || got != c.want {
			t.Errorf("%q in %d: %q, want %q", c.text, c.width, got, c.want)
		}
	}
}

// A job between runs has no worker and is not listed as a problem. A server that sent no report shows no figures.
func TestStatusOfJobsAndSilentServers(t *testing.T) {
	apps := []api.AppStatus{{App: "nightly", Workers: 1, Ended: 1}, {App: "web", Workers: 2, Ready: 1}}
	if text := appsTable(apps, 80); !strings.Contains(text, "has run") || strings.Index(text, "nightly") < strings.Index(text, "web") {
		t.Errorf("apps:\n%s", text)
	}
	if text := membersTable([]api.MemberStatus{{Node: "web-1", Status: "alive"}}, 0); strings.Contains(text, "%") {
		t.Errorf("servers:\n%s", text)
	}
}
