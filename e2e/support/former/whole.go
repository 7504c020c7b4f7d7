package former

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// ExpectWhole checks by content, through every server, that the shop is as DeployShop has left it. It changes no data.
func (s *Shop) ExpectWhole() {
	s.T.Helper()
	s.awaitServing()
	s.expectProduction("2")
	for _, n := range s.Nodes {
		s.expect(n, "staging.shop.test", "/", `200 .*"3 sesame-3 production hi"}`)
		s.expect(n, "staging.shop.test", "/style.css", `200 /\* 3 \*/`)
		s.expect(n, "staging.shop.test", "/admin", "401 .*")
		s.expect(n, "staging.ledger.test", "/", "200 sample")
	}
	s.expectFile("shop-staging", "h3", "uploads/sketch", "draft")
	s.expectFile("shop-staging", "h1", "uploads/migrations", "3")
	s.expectFile("shop", "h1", "uploads/migrations", "12") // a migration that has run again would show
	s.expectJob()
}

// ExpectRollback returns the shop to its first release, whose files and secret must still be there. The data stays.
func (s *Shop) ExpectRollback() {
	s.T.Helper()
	s.Nodes[1].Must("rollback", "-old-secrets", "shop")
	s.awaitServing()
	s.expectProduction("1")
}

// awaitServing waits until every server knows a ready worker of each site.
func (s *Shop) awaitServing() {
	s.T.Helper()
	for _, n := range s.Nodes {
		for _, host := range []string{"shop.test", "ledger.test", "staging.shop.test", "staging.ledger.test"} {
			lab.Eventually(s.T, time.Minute, func() error { return s.check(n, host, "/", "", "200 .*") })
		}
	}
}

func (s *Shop) expectProduction(version string) {
	s.T.Helper()
	for _, n := range s.Nodes {
		page := fmt.Sprintf(`200 .*"%[1]s sesame-%[1]s production hello"}`, version)
		s.expect(n, "shop.test", "/", page)
		s.expect(n, "shop.test", "/style.css", `200 /\* `+version+` \*/`)
		s.expect(n, "shop.test", "/admin", "401 .*")
		s.expectAs(n, "shop.test", "/admin", "ann:guess", "401 .*")
		s.expectAs(n, "shop.test", "/admin", "ann:secret", page)
		s.expect(n, "shop.test", "/office", "403 .*")
		s.expect(n, "ledger.test", "/", "200 tea milk")
		s.expectFile("shop", n.Name, "uploads/photo", "\xff\x00"+n.Name)
	}
}

// expectFile reads a file as the app does: as its user, and from the folder of its release.
func (s *Shop) expectFile(app, server, path, want string) {
	s.T.Helper()
	r := s.Nodes[0].Run("exec", app, "-node", server, "--", "cat", path)
	if r.Code != 0 || r.Out != want {
		s.T.Errorf("%s of %s on %s is %q, want %q: %s", path, app, server, r.Out, want, r.Err)
	}
}

// expectJob checks that the job is still scheduled, and that it runs with its secret.
func (s *Shop) expectJob() {
	s.T.Helper()
	n := s.Nodes[0]
	lab.Eventually(s.T, time.Minute, func() error {
		var described []struct{ Job struct{ Next time.Time } }
		out := n.Must("describe", "-json", "report").Out
		err := json.Unmarshal([]byte(out), &described)
		if err != nil || len(described) != 1 || described[0].Job.Next.Hour() != 3 {
			return fmt.Errorf("the job is not due at three: %s", out)
		}
		return nil
	})
	n.Must("flush", "report")
	n.Must("reload", "report")
	suite.AwaitOutput(s.T, n, "report with SESAME-2", "logs", "-nostream", "report")
}

func (s *Shop) expect(n *lab.Node, host, path, pattern string) {
	s.T.Helper()
	s.expectAs(n, host, path, "", pattern)
}

func (s *Shop) expectAs(n *lab.Node, host, path, login, pattern string) {
	s.T.Helper()
	err := s.check(n, host, path, login, pattern)
	if err != nil {
		s.T.Error(err)
	}
}

// check sends one request by HTTPS. The pattern has to match the status code and the whole body, with a space between them.
func (s *Shop) check(n *lab.Node, host, path, login, pattern string) error {
	request, err := http.NewRequestWithContext(s.T.Context(), http.MethodGet, "https://"+n.IP+path, nil)
	if err != nil {
		return err
	}
	if user, password, ok := strings.Cut(login, ":"); ok {
		request.SetBasicAuth(user, password)
	}
	response, err := s.Lab.SiteClient(host, s.Certificate, true).Do(request)
	if err != nil {
		return fmt.Errorf("%s: %w", host, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return fmt.Errorf("%s%s through %s: %w", host, path, n.Name, err)
	}
	got := fmt.Sprint(response.StatusCode, " ", strings.TrimSpace(string(body)))
	if !regexp.MustCompile("(?s)^" + pattern + "$").MatchString(got) {
		return fmt.Errorf("%s%s through %s: %q, want %s", host, path, n.Name, got, pattern)
	}
	return nil
}
