package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// addressRounds returns how often each fault is repeated. These tests measure time, so only their make target runs them.
func addressRounds(t *testing.T) int {
	t.Helper()
	rounds, _ := strconv.Atoi(os.Getenv("MESHNODE_E2E_ADDRESS"))
	if rounds <= 0 {
		t.Skip("run by: make test-address")
	}
	lab.Alone(t)
	return rounds
}

// anyMoment waits for a random time, so that faults fall anywhere between two heartbeats.
func anyMoment() { <-time.After(rand.N(time.Second)) }

func timesText(all []time.Duration) string {
	slices.Sort(all)
	load, _ := os.ReadFile("/proc/loadavg")
	return fmt.Sprintf("%d times, median %.2f s, longest %.2f s (load %.5s)", len(all), all[len(all)/2].Seconds(),
		slices.Max(all).Seconds(), load)
}

func withTwoOwners(all []lab.Sample) []lab.Sample {
	return slices.DeleteFunc(slices.Clone(all), func(s lab.Sample) bool { return len(s.Owners) < 2 })
}

type ownerFault struct {
	name          string
	begin, repair func(*lab.Node)
}

func ownerFaults() []ownerFault {
	return []ownerFault{
		{"killed", func(n *lab.Node) { n.SignalAll(syscall.SIGKILL) }, func(n *lab.Node) { n.Kill(); n.Restart() }},
		{"stopped", func(n *lab.Node) { n.SignalAll(syscall.SIGSTOP) }, func(n *lab.Node) { n.SignalAll(syscall.SIGCONT) }},
		{"cut", (*lab.Node).Cut, (*lab.Node).Mend},
	}
}

// oneEach sets as many new addresses as there are servers, and returns the address of each server.
func (s *segment) oneEach(round int) map[*lab.Node]string {
	s.t.Helper()
	var all []string
	for i := range s.nodes {
		all = append(all, s.SpareIP(round%2*len(s.nodes)+i))
	}
	// A server that was away may apply changes late. The spread is tested when all of them follow the leader.
	s.whole().Must("set", "-json", "address=")
	for _, n := range s.nodes {
		lab.Eventually(s.t, time.Minute, func() error {
			status, err := n.Status()
			if err == nil && len(status.Addresses) > 0 {
				return fmt.Errorf("%s is behind", n.Name)
			}
			return err
		})
	}
	s.whole().Must("set", "address="+strings.Join(all, ","))
	held := make(map[*lab.Node]string)
	for _, ip := range all {
		held[s.owner(ip)] = ip
	}
	if len(held) != len(s.nodes) {
		s.t.Fatalf("%d addresses are on %d servers", len(all), len(held))
	}
	return held
}

// outage applies a fault to the owner of ip. It returns the time without an answer, and whether two machines had ip.
func (s *segment) outage(ip string, fault func()) (time.Duration, bool) {
	s.answered(ip)
	stop := s.observer.Observe(ip)
	anyMoment()
	begun := time.Now()
	fault()
	<-time.After(100 * time.Millisecond) // signals arrive asynchronously: a last answer of the owner must not count
	took := s.answered(ip).Sub(begun)
	<-time.After(200 * time.Millisecond) // for the observer
	return took, len(withTwoOwners(stop())) > 0
}

func (s *segment) failover(f ownerFault, role string, round int) time.Duration {
	held := s.oneEach(round)
	victim := s.whole()
	var lost []*lab.Node
	if leader := victim; role != "leader" {
		followers := s.others(leader)
		if victim = followers[0]; role == "minority" { // only the victim and one other server remain
			lost = append(followers[2:], leader)
		}
	}
	for _, n := range lost {
		n.Kill()
	}
	for _, n := range lost {
		s.answered(held[n])
	}
	took, two := s.outage(held[victim], func() { f.begin(victim) })
	if took > 3500*time.Millisecond || two {
		s.t.Errorf("%s, round %d at %s: answered after %s, two owners: %v", role, round, time.Now().Format(time.TimeOnly), took, two)
	}
	f.repair(victim)
	for _, n := range lost {
		n.Restart()
	}
	if s.whole(); s.owner(held[victim]) == victim {
		s.t.Errorf("%s, round %d: the address moved back to %s", role, round, victim.Name)
	}
	return took
}

// The clusters run side by side with keepalived, because they mostly wait. Of two servers the leader is the only voter.
func TestAddressFailover(t *testing.T) {
	rounds := addressRounds(t)
	for _, f := range ownerFaults() {
		var running sync.WaitGroup
		running.Go(func() { t.Run("keepalived "+f.name, func(t *testing.T) { keepalivedFailover(t, f, rounds) }) })
		for _, servers := range []int{2, 3, 5} {
			running.Go(func() {
				t.Run(fmt.Sprintf("%d servers %s", servers, f.name), func(t *testing.T) {
					s := newSegment(t, servers)
					for _, role := range []string{"follower", "leader", "minority"}[:min(servers, 3)] {
						var times []time.Duration
						for round := range rounds {
							times = append(times, s.failover(f, role, round))
						}
						t.Logf("%d servers, %s %s: %s", servers, role, f.name, timesText(times))
					}
				})
			})
		}
		running.Wait()
	}
}

// daemon prepares a shell script on a host, with a private /run. It stands in the place of the host's node.
func (s *segment) daemon(h *lab.Host, script string) *lab.Node {
	n := h.Prepare()
	n.Program = filepath.Join(s.t.TempDir(), "daemon")
	// ip netns exec has made a mount namespace.
	runnable(s.t, n.Program, []byte("#!/bin/sh -e\nmount -t tmpfs -o mode=755 none /run\n"+script+"\n"), 0o755)
	return n
}

func keepalivedFailover(t *testing.T, f ownerFault, rounds int) {
	if _, err := exec.LookPath("keepalived"); err != nil {
		t.Skip("needs keepalived: apt-get install keepalived")
	}
	s := emptySegment(t, 3)
	s.observer = s.Host(3)
	ip := s.SpareIP(0)
	for i := range 2 {
		s.nodes = append(s.nodes, s.daemon(s.Host(i+1), fmt.Sprintf(`cat >/run/keepalived.conf <<END
vrrp_instance web {
  interface eth0
  virtual_router_id 1
  virtual_ipaddress {
    %s
  }
}
END
nft 'flush ruleset; table ip n { chain c { type nat hook prerouting priority -100; tcp dport 8080 redirect to 8000; }; }'
%s &
exec keepalived --dont-fork --vrrp --log-console --no-syslog -f /run/keepalived.conf`, ip, goProgram(t))))
		s.nodes[i].Restart()
	}
	var times []time.Duration
	doubled := 0
	for range rounds {
		victim := s.owner(ip)
		took, two := s.outage(ip, func() { f.begin(victim) })
		if times = append(times, took); two {
			doubled++
		}
		f.repair(victim)
		<-time.After(5 * time.Second) // VRRP settles within its master down interval
	}
	t.Logf("keepalived, %s: %s; two owners in %d", f.name, timesText(times), doubled)
}

// separate drops all IP packets between the servers. ARP and clients still pass.
func (s *segment) separate() (repair func()) {
	for _, n := range s.nodes {
		n.Shell("nft 'table ip apart { chain in { type filter hook input priority 0; iif eth0 ip saddr %s-%s drop; }; }'",
			s.nodes[0].IP, s.nodes[len(s.nodes)-1].IP)
	}
	return func() {
		for _, n := range s.nodes {
			n.Shell("nft delete table ip apart")
		}
	}
}

func TestAddressNeverHasTwoOwners(t *testing.T) {
	faults := addressRounds(t) * 5 / 2
	s := newSegment(t, 3)
	ip := s.SpareIP(0)
	s.nodes[0].Must("set", "address="+ip)
	stop := s.observer.Observe(ip)
	var times []time.Duration
	for i := range faults {
		owner, repair := s.owner(ip), func() {}
		separated, stopped := i%3 != 0, i%3 != 1
		if separated {
			repair = s.separate()
		}
		anyMoment()
		begun := time.Now()
		if stopped {
			owner.SignalAll(syscall.SIGSTOP)
		}
		// A DHCP client renews a lease like this. In the last second of the floating address it delays the removal.
		<-time.After(time.Second + rand.N(time.Second))
		owner.Shell("ip addr change %s/24 dev eth0 valid_lft 3600 preferred_lft 3600", owner.IP)
		if at := s.answered(ip); stopped {
			times = append(times, at.Sub(begun))
		}
		<-time.After(time.Until(begun.Add(4 * time.Second)))
		owner.SignalAll(syscall.SIGCONT)
		<-time.After(time.Second)
		repair()
		if moved := s.owner(ip) != owner; moved != stopped {
			t.Errorf("fault %d: separated %v, stopped %v, moved %v", i, separated, stopped, moved)
		}
	}
	samples := stop()
	if two := withTwoOwners(samples); len(two) > 0 || len(samples[len(samples)-1].Owners) != 1 {
		t.Errorf("two owners in %+v; the last sample is %+v", two, samples[len(samples)-1])
	}
	t.Logf("%d faults, %d samples; stopped with a DHCP renewal: %s", faults, len(samples), timesText(times))
}

// With ARP cut too, each side has an owner. After the repair the one that the clients use remains.
func TestAddressAfterASplitNetwork(t *testing.T) {
	rounds := addressRounds(t)
	s := newSegment(t, 3)
	ip := s.SpareIP(0)
	s.nodes[0].Must("set", "address="+ip)
	var times []time.Duration
	for round := range rounds {
		away := s.owner(ip)
		if round%2 == 1 {
			away = s.others(away)[0]
		}
		away.Detach()
		<-time.After(3500 * time.Millisecond)
		if s.answered(ip); !away.HasIP(ip) {
			t.Fatal("the detached server does not have the address: there is no conflict to resolve")
		}
		stop := s.observer.Observe(ip)
		anyMoment()
		repaired := time.Now()
		away.Attach()
		<-time.After(2 * time.Second)
		var took time.Duration
		for _, sample := range stop() {
			if len(sample.Owners) != 1 {
				took = sample.At.Sub(repaired) + 50*time.Millisecond
			}
		}
		if times = append(times, took); took > time.Second || s.owner(ip) == away {
			t.Errorf("round %d: one owner after %s: %s; %s was detached", round, took, s.owner(ip).Name, away.Name)
		}
	}
	t.Logf("one owner after the repair: %s", timesText(times))
}

func TestAddressStays(t *testing.T) {
	rounds := max(addressRounds(t)/4, 1)
	s := newSegment(t, 3)
	for round := range rounds {
		held := s.oneEach(round)
		leader := s.whole()
		owner := s.others(leader)[0]
		stop := s.observer.Observe(held[owner])
		for _, event := range []func(){
			leader.Kill,
			func() { leader.Restart(); s.restartNodeProcess(owner) },
			func() { owner.Must("upgrade", lab.Binary(t)) },
		} {
			event()
			<-time.After(4 * time.Second) // longer than a failover
		}
		want := []string{owner.Shell("cat /sys/class/net/eth0/address")}
		for _, sample := range stop() {
			if !slices.Equal(sample.Owners, want) {
				t.Fatalf("round %d: %+v, want %v", round, sample, want)
			}
		}
	}
	t.Logf("leader killed, node process killed, upgrade: %d times each, and the owner answered every ARP request", rounds)
}

// Each move is counted over 4 s of 500 new connections a second, whose requests take 10 ms.
func TestAddressPlannedMove(t *testing.T) {
	const connections, work = 2000, 10 * time.Millisecond
	rounds := max(addressRounds(t)/2, 1)
	s := newSegment(t, 3)
	ip, client := s.SpareIP(0), s.Client(true)
	s.nodes[0].Must("set", "address="+ip)
	for range rounds {
		s.whole()
		owner := s.owner(ip)
		idle, err := s.Dial(ip+":8080", time.Now().Add(time.Second))
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		times, errs := make([]time.Duration, connections), make([]error, connections)
		for i, begun := 0, time.Now(); i < connections; i++ {
			<-time.After(time.Until(begun.Add(time.Duration(i) * 2 * time.Millisecond)))
			if i == connections/4 {
				owner.Signal(syscall.SIGTERM)
			}
			running.Go(func() {
				sent := time.Now()
				_, errs[i] = lab.Get(client, fmt.Sprintf("http://%s:8080/?ms=%d", ip, work.Milliseconds()))
				times[i] = time.Since(sent) - work
			})
		}
		running.Wait()
		errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
		t.Logf("%d of %d failed, longest delay %s (connection %d) %v", len(errs), connections,
			slices.Max(times).Round(time.Millisecond), slices.Index(times, slices.Max(times)), errs)
		if len(errs)*1000 > connections || slices.Max(times) > 100*time.Millisecond || owner.HasIP(ip) {
			t.Error("want a move with at most 1 failure in 1,000 and no delay above 100 ms")
		}
		_ = idle.SetDeadline(time.Now().Add(time.Second))
		if _, err := idle.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("an idle connection to the former owner: %v, want a reset", err)
		}
		idle.Close()
		if _, _, err := owner.Exited(10 * time.Second); err != nil { // less than the drain time
			t.Fatal(err)
		}
		owner.Restart()
	}
}

// The daemon gets SIGTERM and is started again, as by systemctl restart. The test also removes the address itself.
func TestAddressSurvivesNetworkd(t *testing.T) {
	const program = "/lib/systemd/systemd-networkd"
	rounds := addressRounds(t)
	if _, err := os.Stat(program); err != nil {
		t.Skip("needs systemd-networkd: apt-get install systemd")
	}
	s := newSegment(t, 2)
	ip := s.SpareIP(0)
	s.nodes[0].Must("set", "address="+ip)
	owner := s.owner(ip)
	// The daemon waits for the record that udev writes for an interface.
	networkd := s.daemon(owner.Host, fmt.Sprintf(`mount -t tmpfs -o mode=755 none /etc/systemd
mkdir -p /run/systemd/network /run/udev/data
echo I:1 >/run/udev/data/n$(cat /sys/class/net/eth0/ifindex)
printf '[Match]\nName=eth0\n[Address]\nAddress=%s/24\nBroadcast=no\n' >/run/systemd/network/10-eth0.network
SYSTEMD_LOG_TARGET=console exec %s`, owner.IP, program))
	for name, remove := range map[string]func(){
		"systemd-networkd": networkd.Restart,
		"ip addr del":      func() { owner.Shell("ip addr del %s/32 dev eth0", ip) },
	} {
		var times []time.Duration
		removals := 0
		for range rounds {
			stop, begun := s.observer.Observe(ip), time.Now()
			anyMoment()
			remove()
			<-time.After(1500 * time.Millisecond)
			if err := networkd.Stop(10 * time.Second); err != nil {
				t.Fatal(err)
			}
			if !owner.Logged("another program removed", begun).IsZero() {
				removals++
			}
			times = append(times, longestVacancy(stop()))
		}
		if removals == 0 || strings.Contains(networkd.Output(), "eth0: Failed") {
			t.Errorf("%s did not cause the fault:\n%s", name, networkd.Output())
		}
		t.Logf("%s removed the address %d times; between two answers: %s", name, removals, timesText(times))
		if slices.Max(times) > 500*time.Millisecond || s.owner(ip) != owner {
			t.Error("want the address back on the same server within 0.5 s")
		}
	}
}

func longestVacancy(all []lab.Sample) (longest time.Duration) {
	last := all[0].At
	for _, s := range all {
		if longest = max(longest, s.At.Sub(last)); len(s.Owners) > 0 {
			last = s.At
		}
	}
	return longest
}

// A server of a release without addresses stays in a cluster that has an address, and can hold the address after its upgrade.
func TestAddressBesideAnOlderRelease(t *testing.T) {
	addressRounds(t)
	s := emptySegment(t, 2)
	ip, first := s.SpareIP(0), s.Host(1).Start("-join", s.Host(1).IP)
	old := s.Host(2).Prepare("-join", first.IP)
	old.Program = lab.Release(t, released()[1])
	old.Restart()
	first.Voters(time.Minute, 2, 1)
	first.Must("set", "address="+ip, "acme_dns=/bin/true")
	first.Must("start", "-n", "web", "-i", "1", "-mode", "port", "-port", "8080", goProgram(t))
	s.answered(old.IP)
	s.shows(first, "%s cannot move to h2: the setting is not known there", ip)
	old.Must("upgrade", lab.Binary(t))
	first.Voters(time.Minute, 2, 1)
	first.Kill()
	s.shows(old, "%s on h2", ip)
	s.answered(ip)
}
