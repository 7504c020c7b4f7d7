package random

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/traffic"
)

// filesSite is the feature that gets an added host. It serves files, so its answer does not depend on its version.
const filesSite = "pages"

func sitesForHosts(s *state) []string {
	if !slices.Contains(s.serving(), filesSite) {
		return nil
	}
	return []string{filesSite}
}

// addAndRemoveHost checks that every server serves a domain after it was added, and none after it was removed.
func addAndRemoveHost(w *world, target string, via *lab.Node) error {
	const domain = "customer.test"
	for _, action := range []string{"add", "remove"} {
		err := w.runCLI(via, "host", action, target, domain)
		if err != nil {
			return err
		}
		for _, name := range w.want.up() {
			err = w.awaitHost(w.nodes[name], domain, action == "add")
			if err != nil {
				return fmt.Errorf("after host %s: %w", action, err)
			}
		}
	}
	return nil
}

func (w *world) awaitHost(n *lab.Node, domain string, isServed bool) error {
	for begun := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		got, err := traffic.AskSite(w.t.Context(), w.lab, n.URL(80, "/hello.txt"), domain)
		if err == nil && strings.Contains(got, helloText) == isServed {
			return nil
		}
		if time.Since(begun) > rejoinTimeout {
			return fmt.Errorf("%s answers %q for %s: %w", n.Name, got, domain, err)
		}
	}
}
