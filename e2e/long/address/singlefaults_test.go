package address

import (
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// maxOutage is the limit that docs/reference-traffic.md promises.
const maxOutage = 6 * time.Second

// singleFault is the failure of one link or process.
type singleFault struct {
	suite.OwnerFault
	endsServer bool // the server's workers are unreachable until the repair
}

func singleFaults(t *testing.T) []singleFault {
	fault := func(name string, begin, repair func(*lab.Node), endsServer bool) singleFault {
		return singleFault{suite.OwnerFault{Name: name, Begin: begin, Repair: repair}, endsServer}
	}
	signal := func(s syscall.Signal) func(*lab.Node) {
		return func(n *lab.Node) {
			if pid := n.Inner(); pid <= 0 || syscall.Kill(pid, s) != nil {
				t.Errorf("no node process runs on %s", n.Name)
			}
		}
	}
	killWorkers := func(n *lab.Node) {
		node := n.Inner()
		for _, pid := range n.Processes()[1:] {
			if pid != node {
				_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended with its parent
			}
		}
	}
	noRepair := func(*lab.Node) {}
	return []singleFault{
		fault("private carrier", (*lab.Node).Cut, (*lab.Node).Mend, false),
		fault("private silence", (*lab.Node).Detach, (*lab.Node).Attach, false),
		fault("public carrier", (*lab.Node).CutPublic, (*lab.Node).MendPublic, false),
		fault("public silence", (*lab.Node).DetachPublic, (*lab.Node).MendPublic, false),
		fault("node killed", signal(syscall.SIGKILL), noRepair, false),
		fault("node frozen", signal(syscall.SIGSTOP), func(n *lab.Node) { n.SignalAll(syscall.SIGCONT) }, true),
		fault("keeper killed", (*lab.Node).Kill, (*lab.Node).Restart, true),
		fault("workers killed", killWorkers, noRepair, false),
	}
}

// Each fault hits the owner, the database's server (h1) and a third one, unless no server could serve afterwards.
func TestAddressServesAfterEachSingleFault(t *testing.T) {
	rounds := max(addressRounds(t)/20, 1)
	var running sync.WaitGroup
	for _, servers := range []int{2, 3} {
		for owner := range 2 {
			running.Go(func() {
				t.Run(fmt.Sprintf("%d servers owner h%d", servers, owner+1), func(t *testing.T) {
					s := suite.NewPublicSegment(t, servers)
					for range rounds {
						applySingleFaults(s, s.Nodes[owner], s.Nodes[:min(servers, owner+2)])
					}
				})
			})
		}
	}
	running.Wait()
}

func applySingleFaults(s *suite.Segment, owner *lab.Node, victims []*lab.Node) {
	ip, database := lab.PublicIP(100), s.Nodes[0]
	for _, victim := range victims {
		for _, f := range singleFaults(s.T) {
			if f.endsServer && victim == database {
				continue
			}
			s.PlacePublic(ip, owner)
			suite.WaitRandomTime()
			f.Begin(victim)
			took := measureOutage(s, ip)
			s.T.Logf("%s on %s: served after %.2f s", f.Name, victim.Name, took.Seconds())
			if took > maxOutage {
				s.T.Errorf("%s on %s: want an outage of at most %s", f.Name, victim.Name, maxOutage)
			}
			f.Repair(victim)
		}
	}
}

// The address stays put when its owner loses the database briefly or, in the last event, permanently.
func TestAddressStaysWhileItsDatabaseRestarts(t *testing.T) {
	addressRounds(t)
	s := suite.NewPublicSegment(t, 3)
	ip, database, owner := lab.PublicIP(100), s.Nodes[0], s.Nodes[1]
	s.PlacePublic(ip, owner)
	for i, event := range []func(){
		func() { database.Must("restart", "store") },
		func() { database.Must("reload", "shop") },
		func() { database.Must("upgrade", lab.Binary(t)) },
		func() { owner.Must("upgrade", lab.Binary(t)) },
		func() { s.RestartNodeProcess(database) },
		func() { s.RestartNodeProcess(owner) },
		database.Kill,
	} {
		event()
		time.Sleep(maxOutage) // longer than a hand-over
		if now := s.Owner(ip); now != owner {
			t.Fatalf("event %d moved the address to %s", i, now.Name)
		}
	}
}

// measureOutage sends a request every 100 ms and returns the time until the first response after the last failure.
func measureOutage(s *suite.Segment, ip string) time.Duration {
	const gap, window = 100 * time.Millisecond, maxOutage + time.Second
	client := s.Client(true)
	client.Timeout = 2 * time.Second
	answered := make([]time.Duration, window/gap) // zero for a failure
	begun := time.Now()
	var running sync.WaitGroup
	for i := range answered {
		time.Sleep(time.Until(begun.Add(time.Duration(i) * gap)))
		running.Go(func() {
			if _, err := lab.Get(client, "http://"+ip+":8080"); err == nil {
				answered[i] = time.Since(begun)
			}
		})
	}
	running.Wait()
	took := window
	for _, at := range slices.Backward(answered) {
		if at == 0 {
			break
		}
		took = min(took, at)
	}
	return took
}
