package cli

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// Doctor finds nothing in a healthy cluster, and then reports exactly the three faults that the test introduces.
func TestDoctorFindsWhatIsWrong(t *testing.T) {
	lab.Alone(t)
	l, nodes := newFirewallLab(t, 3)
	nodes[1].Must("start", "-n", "web", "-i", "1", lab.App(t, "plain.js"))
	suite.Ready(t, nodes[0], 3, 20*time.Second)
	lab.Eventually(t, 5*time.Second, func() error { // a server that has just joined may not have a vote yet, and status says so
		_, err := runDoctor(t, nodes[0], 0)
		return err
	})

	block(t, l.Host(2), "ip saddr "+l.Host(1).IP+" udp dport 7946 drop")
	block(t, l.Host(3), "ip saddr "+l.Host(1).IP+" tcp dport 7946 tcp flags syn drop")
	if err := unix.Prlimit(nodes[1].Inner(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1024, Max: 1024}, nil); err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	d, err := runDoctor(t, nodes[0], 2)
	if err != nil {
		t.Fatal(err)
	}
	if took := time.Since(begun); took > 10*time.Second {
		t.Errorf("it took %s", took)
	}
	expectFindings(t, d, []api.Check{
		{Subject: "open files", Node: "h2", What: "only 1024 files open on h2", Remedy: "LimitNOFILE"},
		{Subject: "tcp", Node: "h1", What: "h1 cannot connect to h3 (" + l.Host(3).IP + ":7946) over TCP: no answer", Remedy: "have its firewall let h1 in at port 7946"},
		{Subject: "udp", Node: "h2", What: "UDP from h1 (" + l.Host(1).IP + ":7946) does not arrive at h2", Remedy: "let " + l.Host(1).IP + " in at port 7946 over UDP"},
	})
}

// Doctor works on a server without a running node: with a correct setup, with the wrong key, and behind a firewall.
func TestDoctorBeforeTheNode(t *testing.T) {
	lab.Beside(t)
	l, nodes := newFirewallLab(t, 1)
	h := l.AddHost()
	before, err := nodes[0].Status()
	if err != nil {
		t.Fatal(err)
	}
	diagnose := func(key string, code int) api.Diagnosis {
		t.Helper()
		c := h.Command(lab.Binary(t), "doctor", "-json", "-node", h.Name, "-data-dir", t.TempDir(), "-join", "seed")
		c.Env = append(c.Environ(), "MESHNODE_KEY="+key)
		out, _ := c.Output()
		if c.ProcessState.ExitCode() != code {
			t.Errorf("exit code %d, want %d: %s", c.ProcessState.ExitCode(), code, out)
		}
		var d api.Diagnosis
		if err := json.Unmarshal(out, &d); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return d
	}
	expectFindings(t, diagnose(l.Key, 0), nil)
	other, err := exec.Command(lab.Binary(t), "keygen").Output()
	if err != nil {
		t.Fatal(err)
	}
	expectFindings(t, diagnose(strings.TrimSpace(string(other)), 2),
		[]api.Check{{Subject: "key", Node: h.Name, What: "different cluster keys", Remedy: "MESHNODE_KEY"}})
	block(t, h, "ip saddr "+l.Host(1).IP+" udp dport 7946 drop")
	block(t, h, "ip saddr "+l.Host(1).IP+" tcp dport 7946 tcp flags & (syn | ack) == syn drop")
	expectFindings(t, diagnose(l.Key, 2), []api.Check{
		{Subject: "tcp", Node: "h1", What: "h1 cannot connect to " + h.Name + " (" + h.IP + ":7946) over TCP", Remedy: "firewall"},
		{Subject: "udp", Node: h.Name, What: "UDP from h1 (" + l.Host(1).IP + ":7946) does not arrive at " + h.Name, Remedy: "over UDP"},
	})
	if after, err := nodes[0].Status(); err != nil || len(after.Members) != len(before.Members) || len(after.Warnings) != len(before.Warnings) {
		t.Errorf("the server that was looked at has %v and %v after it, %v before (%v)", after.Members, after.Warnings, before.Members, err)
	}
}

// newFirewallLab starts a cluster on hosts that support nftables rules, or skips the test.
func newFirewallLab(t *testing.T, hosts int) (*lab.Lab, []*lab.Node) {
	t.Helper()
	lab.NeedNode(t)
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skip("needs nft")
	}
	l := lab.New(t, hosts)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	return l, l.Cluster()
}

// block adds a rule to the input chain of a host's firewall.
func block(t *testing.T, h *lab.Host, rule string) {
	t.Helper()
	text := "add table inet test\nadd chain inet test in { type filter hook input priority 0; }\nadd rule inet test in " + rule + "\n"
	c := h.Command("nft", "-f", "-")
	c.Stdin = strings.NewReader(text)
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("nft: %v: %s", err, out)
	}
}

// runDoctor runs doctor on n. It returns an error if the exit code differs from code.
func runDoctor(t *testing.T, n *lab.Node, code int) (d api.Diagnosis, err error) {
	t.Helper()
	r := n.Run("doctor", "-json")
	if err := json.Unmarshal([]byte(r.Out), &d); err != nil {
		t.Fatalf("%v: %s%s", err, r.Out, r.Err)
	}
	if r.Code != code {
		err = &exitError{r}
	}
	return d, err
}

type exitError struct{ r lab.Result }

func (e *exitError) Error() string { return "doctor: " + e.r.Out + e.r.Err }

// expectFindings compares the findings with want, in order. What and Remedy match as substrings.
func expectFindings(t *testing.T, d api.Diagnosis, want []api.Check) {
	t.Helper()
	var got []api.Check
	for _, c := range d.Checks {
		if c.State == api.CheckFinding {
			got = append(got, c)
		}
	}
	for i, w := range want {
		if i < len(got) &&
			(got[i].Subject != w.Subject ||
				got[i].Node != w.Node ||
				!strings.Contains(got[i].What, w.What) ||
				!strings.Contains(got[i].Remedy, w.Remedy)) {
			t.Errorf("found %+v, want %+v", got[i], w)
		}
	}
	if len(got) != len(want) {
		t.Errorf("%d findings, want %d: %+v", len(got), len(want), got)
	}
}
