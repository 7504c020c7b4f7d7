package suite

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// Segment is a cluster with one app, a client and an observer on one bridge.
type Segment struct {
	*lab.Lab
	T        *testing.T
	Nodes    []*lab.Node
	Observer *lab.Host
}

// NewEmptySegment returns a segment on which no server runs yet.
func NewEmptySegment(t *testing.T, servers int) *Segment {
	t.Helper()
	l := lab.New(t, servers)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	l.PinBridge()
	return &Segment{Lab: l, T: t}
}

// NewSegment returns a segment whose servers run the app.
func NewSegment(t *testing.T, servers int) *Segment {
	t.Helper()
	s := NewEmptySegment(t, servers)
	s.Nodes = s.Cluster()
	s.Observer = s.AddHost()
	s.Nodes[0].Must("start", "-n", "web", "-i", "1", "-mode", "port", "-port", "8080", fixture.GoProgram(t))
	return s
}

// Owner waits until the kernel of exactly one server has the address.
func (s *Segment) Owner(ip string) *lab.Node {
	s.T.Helper()
	var owners []*lab.Node
	lab.Eventually(s.T, 30*time.Second, func() error {
		owners = slices.DeleteFunc(slices.Clone(s.Nodes), func(n *lab.Node) bool { return !n.HasIP(ip) })
		if len(owners) != 1 {
			return fmt.Errorf("%d servers have %s", len(owners), ip)
		}
		return nil
	})
	return owners[0]
}

// Others returns all servers but one.
func (s *Segment) Others(except *lab.Node) []*lab.Node {
	return slices.DeleteFunc(slices.Clone(s.Nodes), func(n *lab.Node) bool { return n == except })
}

// AwaitHealthy waits until every server sees all others with their workers, and returns the leader.
func (s *Segment) AwaitHealthy() *lab.Node {
	s.T.Helper()
	var leader string
	for _, n := range s.Nodes {
		n.Voters(90*time.Second, len(s.Nodes), (len(s.Nodes)-1)|1)
		lab.Eventually(s.T, time.Minute, func() error {
			status, err := n.Status()
			if leader = status.Leader; err == nil &&
				(leader == "" || len(status.Apps) == 0 || status.Apps[0].Ready < len(s.Nodes)) {
				return fmt.Errorf("leader %q, apps %+v", leader, status.Apps)
			}
			return err
		})
	}
	return s.Nodes[slices.IndexFunc(s.Nodes, func(n *lab.Node) bool { return n.Name == leader })]
}

// AwaitResponse opens a connection every 20 ms, and returns the time of the first response.
func (s *Segment) AwaitResponse(ip string) time.Time {
	s.T.Helper()
	client := s.Client(true)
	client.Timeout = time.Second
	ctx, cancel := context.WithTimeout(s.T.Context(), 30*time.Second)
	defer cancel()
	first := make(chan time.Time, 1)
	var once sync.Once
	for tick := time.Tick(20 * time.Millisecond); ; {
		go func() {
			if _, err := lab.Get(client, "http://"+net.JoinHostPort(ip, "8080")); err == nil {
				once.Do(func() { first <- time.Now() })
			}
		}()
		select {
		case at := <-first:
			return at
		case <-ctx.Done():
			s.T.Fatalf("%s does not answer", ip)
		case <-tick:
		}
	}
}

// AwaitStatus waits until the output of status has the text.
func (s *Segment) AwaitStatus(n *lab.Node, format string, args ...any) {
	s.T.Helper()
	lab.Eventually(s.T, 30*time.Second, func() error {
		if want, out := fmt.Sprintf(format, args...), n.Run("status").Out; !strings.Contains(out, want) {
			return fmt.Errorf("status lacks %q:\n%s", want, out)
		}
		return nil
	})
}

// RestartNodeProcess kills the node process of a server, which its keeper then starts again.
func (s *Segment) RestartNodeProcess(n *lab.Node) {
	s.T.Helper()
	old := n.Inner()
	if old <= 0 {
		s.T.Fatal("no node process runs")
	}
	if err := syscall.Kill(old, syscall.SIGKILL); err != nil {
		s.T.Fatal(err)
	}
	lab.Eventually(s.T, 30*time.Second, func() error {
		if syscall.Kill(old, 0) == nil {
			return fmt.Errorf("process %d still runs", old)
		}
		_, err := n.Status()
		return err
	})
}

// StartAsService starts a node as systemd does: as a user without privileges, with the given ambient capabilities.
func (s *Segment) StartAsService(h *lab.Host, capabilities string) *lab.Node {
	s.T.Helper()
	shared, err := fixture.CommonDir()
	if err != nil {
		s.T.Fatal(err)
	}
	binary, err := os.ReadFile(lab.Binary(s.T))
	if err != nil {
		s.T.Fatal(err)
	}
	n := h.Prepare("-join", s.Host(1).IP+":7946")
	home := filepath.Join(shared, "service-"+h.IP)
	h.Shell("install -d -o 65534 -g 65534 %s", home)
	n.Dir, n.Program = filepath.Join(home, "data"), filepath.Join(home, "start")
	n.IsPlainRoot = true // the script confines it
	list := "-all" + strings.ReplaceAll(" "+strings.ToLower(capabilities), " cap_", ",+")
	fixture.WriteExecutable(s.T, filepath.Join(home, "meshnode"), binary, 0o755)
	fixture.WriteExecutable(s.T, n.Program,
		fmt.Appendf(nil, "#!/bin/sh\ncd %s\nexec setpriv --reuid 65534 --regid 65534 --clear-groups --no-new-privs"+
			" --inh-caps=%s --ambient-caps=%[2]s --bounding-set=%[2]s ./meshnode \"$@\"\n", home, list), 0o755)
	n.Restart()
	return n
}

// WaitRandomTime waits for a random time, so that faults fall anywhere between two heartbeats.
func WaitRandomTime() { <-time.After(rand.N(time.Second)) }

// KeepDoubleOwned keeps the samples in which more than one server has the address.
func KeepDoubleOwned(all []lab.Sample) []lab.Sample {
	return slices.DeleteFunc(slices.Clone(all), func(s lab.Sample) bool { return len(s.Owners) < 2 })
}

// OwnerFault is a way to lose the owner of an address.
type OwnerFault struct {
	Name          string
	Begin, Repair func(*lab.Node)
}

// SpreadAddresses sets as many new addresses as there are servers, and returns the address of each server.
func (s *Segment) SpreadAddresses(round int) map[*lab.Node]string {
	s.T.Helper()
	var all []string
	for i := range s.Nodes {
		all = append(all, s.SpareIP(round%2*len(s.Nodes)+i))
	}
	// A server that was away may apply changes late. Test the spread only once all servers have caught up.
	s.AwaitHealthy().Must("set", "-json", "address=")
	for _, n := range s.Nodes {
		lab.Eventually(s.T, time.Minute, func() error {
			status, err := n.Status()
			if err == nil && len(status.Addresses) > 0 {
				return fmt.Errorf("%s is behind", n.Name)
			}
			return err
		})
	}
	s.AwaitHealthy().Must("set", "address="+strings.Join(all, ","))
	held := make(map[*lab.Node]string)
	for _, ip := range all {
		held[s.Owner(ip)] = ip
	}
	if len(held) != len(s.Nodes) {
		s.T.Fatalf("%d addresses are on %d servers", len(all), len(held))
	}
	return held
}

// Outage applies a fault to the owner of ip. It returns the time without an answer, and whether two machines had ip.
func (s *Segment) Outage(ip string, fault func()) (time.Duration, bool) {
	s.AwaitResponse(ip)
	stop := s.Observer.Observe(ip)
	WaitRandomTime()
	begun := time.Now()
	fault()
	time.Sleep(100 * time.Millisecond) // signals arrive asynchronously: a last answer of the owner must not count
	took := s.AwaitResponse(ip).Sub(begun)
	time.Sleep(200 * time.Millisecond) // for the observer
	return took, len(KeepDoubleOwned(stop())) > 0
}

// Failover returns how long an address is unanswered after a fault of its owner.
func (s *Segment) Failover(f OwnerFault, role string, round int) time.Duration {
	held := s.SpreadAddresses(round)
	victim := s.AwaitHealthy()
	var lost []*lab.Node
	if leader := victim; role != "leader" {
		followers := s.Others(leader)
		if victim = followers[0]; role == "minority" { // only the victim and one other server remain
			lost = append(followers[2:], leader)
		}
	}
	for _, n := range lost {
		n.Kill()
	}
	for _, n := range lost {
		s.AwaitResponse(held[n])
	}
	took, two := s.Outage(held[victim], func() { f.Begin(victim) })
	if took > 3500*time.Millisecond || two {
		s.T.Errorf("%s, round %d at %s: answered after %s, two owners: %v", role, round, time.Now().Format(time.TimeOnly), took, two)
	}
	f.Repair(victim)
	for _, n := range lost {
		n.Restart()
	}
	if s.AwaitHealthy(); s.Owner(held[victim]) == victim {
		s.T.Errorf("%s, round %d: the address moved back to %s", role, round, victim.Name)
	}
	return took
}

// Daemon prepares a shell script that runs on a host instead of its node, with a private /run.
func (s *Segment) Daemon(h *lab.Host, script string) *lab.Node {
	n := h.Prepare()
	n.Program = filepath.Join(s.T.TempDir(), "daemon")
	n.IsPlainRoot = true // it is no node
	// ip netns exec has made a mount namespace.
	fixture.WriteExecutable(s.T, n.Program, []byte("#!/bin/sh -e\nmount -t tmpfs -o mode=755 none /run\n"+script+"\n"), 0o755)
	return n
}

// Separate drops all IP packets between the servers. ARP and clients still pass.
func (s *Segment) Separate() (repair func()) {
	for _, n := range s.Nodes {
		n.Shell("nft 'table ip apart { chain in { type filter hook input priority 0; iif eth0 ip saddr %s-%s drop; }; }'",
			s.Nodes[0].IP, s.Nodes[len(s.Nodes)-1].IP)
	}
	return func() {
		for _, n := range s.Nodes {
			n.Shell("nft delete table ip apart")
		}
	}
}
