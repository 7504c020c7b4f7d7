package address

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// addressRounds makes t run alone and returns how often each fault is repeated.
func addressRounds(t *testing.T) int {
	t.Helper()
	lab.Alone(t)
	return *suite.Times
}

func formatTimes(all []time.Duration) string {
	slices.Sort(all)
	load, _ := os.ReadFile("/proc/loadavg")
	return fmt.Sprintf("%d times, median %.2f s, longest %.2f s (load %.5s)", len(all), all[len(all)/2].Seconds(),
		slices.Max(all).Seconds(), load)
}

func ownerFaults() []suite.OwnerFault {
	return []suite.OwnerFault{
		{Name: "killed", Begin: func(n *lab.Node) { n.SignalAll(syscall.SIGKILL) }, Repair: func(n *lab.Node) { n.Kill(); n.Restart() }},
		{Name: "stopped", Begin: func(n *lab.Node) { n.SignalAll(syscall.SIGSTOP) },
			Repair: func(n *lab.Node) { n.SignalAll(syscall.SIGCONT) }},
		{Name: "cut", Begin: (*lab.Node).Cut, Repair: (*lab.Node).Mend},
	}
}

// Failover times are measured for meshnode and keepalived, concurrently because the clusters mostly wait. In a cluster of two, the leader
// is the only voter.
func TestAddressFailover(t *testing.T) {
	rounds := addressRounds(t)
	for _, f := range ownerFaults() {
		var running sync.WaitGroup
		running.Go(func() { t.Run("keepalived "+f.Name, func(t *testing.T) { keepalivedFailover(t, f, rounds) }) })
		for _, servers := range []int{2, 3, 5} {
			running.Go(func() {
				t.Run(fmt.Sprintf("%d servers %s", servers, f.Name), func(t *testing.T) {
					s := suite.NewSegment(t, servers)
					for _, role := range []string{"follower", "leader", "minority"}[:min(servers, 3)] {
						var times []time.Duration
						for round := range rounds {
							times = append(times, s.Failover(f, role, round))
						}
						t.Logf("%d servers, %s %s: %s", servers, role, f.Name, formatTimes(times))
					}
				})
			})
		}
		running.Wait()
	}
}

func keepalivedFailover(t *testing.T, f suite.OwnerFault, rounds int) {
	if _, err := exec.LookPath("keepalived"); err != nil {
		t.Skip("needs keepalived: apt-get install keepalived")
	}
	s := suite.NewEmptySegment(t, 3)
	s.Observer = s.Host(3)
	ip := s.SpareIP(0)
	for i := range 2 {
		s.Nodes = append(s.Nodes, s.Daemon(s.Host(i+1), fmt.Sprintf(`cat >/run/keepalived.conf <<END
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
exec keepalived --dont-fork --vrrp --log-console --no-syslog -f /run/keepalived.conf`, ip, fixture.GoProgram(t))))
		s.Nodes[i].Restart()
	}
	var times []time.Duration
	doubled := 0
	for range rounds {
		victim := s.Owner(ip)
		took, twoOwners := s.Outage(ip, func() { f.Begin(victim) })
		if times = append(times, took); twoOwners {
			doubled++
		}
		f.Repair(victim)
		time.Sleep(5 * time.Second) // VRRP settles within its master down interval
	}
	t.Logf("keepalived, %s: %s; two owners in %d", f.Name, formatTimes(times), doubled)
}

func TestAddressNeverHasTwoOwners(t *testing.T) {
	faults := addressRounds(t) * 5 / 2
	s := suite.NewSegment(t, 3)
	ip := s.SpareIP(0)
	s.Nodes[0].Must("set", "address="+ip)
	stop := s.Observer.Observe(ip)
	var times []time.Duration
	for i := range faults {
		owner, repair := s.Owner(ip), func() {}
		separated, stopped := i%3 != 0, i%3 != 1
		if separated {
			repair = s.Separate()
		}
		suite.WaitRandomTime()
		begun := time.Now()
		if stopped {
			owner.SignalAll(syscall.SIGSTOP)
		}
		// Imitate a DHCP lease renewal, which delays the floating address's removal if it comes in the last second before expiry.
		time.Sleep(time.Second + rand.N(time.Second))
		owner.Shell("ip addr change %s/24 dev eth0 valid_lft 3600 preferred_lft 3600", owner.IP)
		if at := s.AwaitResponse(ip); stopped {
			times = append(times, at.Sub(begun))
		}
		time.Sleep(time.Until(begun.Add(4 * time.Second)))
		owner.SignalAll(syscall.SIGCONT)
		time.Sleep(time.Second)
		repair()
		if moved := s.Owner(ip) != owner; moved != stopped {
			t.Errorf("fault %d: separated %v, stopped %v, moved %v", i, separated, stopped, moved)
		}
	}
	samples := stop()
	if twoOwners := suite.KeepDoubleOwned(samples); len(twoOwners) > 0 || len(samples[len(samples)-1].Owners) != 1 {
		t.Errorf("two owners in %+v; the last sample is %+v", twoOwners, samples[len(samples)-1])
	}
	t.Logf("%d faults, %d samples; stopped with a DHCP renewal: %s", faults, len(samples), formatTimes(times))
}

// With ARP cut too, each side has an owner. After the repair the one that the clients use remains.
func TestAddressAfterASplitNetwork(t *testing.T) {
	rounds := addressRounds(t)
	s := suite.NewSegment(t, 3)
	ip := s.SpareIP(0)
	s.Nodes[0].Must("set", "address="+ip)
	var times []time.Duration
	for round := range rounds {
		detached := s.Owner(ip)
		if round%2 == 1 {
			detached = s.Others(detached)[0]
		}
		detached.Detach()
		time.Sleep(3500 * time.Millisecond)
		if s.AwaitResponse(ip); !detached.HasIP(ip) {
			t.Fatal("the detached server does not have the address: there is no conflict to resolve")
		}
		stop := s.Observer.Observe(ip)
		suite.WaitRandomTime()
		repaired := time.Now()
		detached.Attach()
		time.Sleep(2 * time.Second)
		var took time.Duration
		for _, sample := range stop() {
			if len(sample.Owners) != 1 {
				took = sample.At.Sub(repaired) + 50*time.Millisecond
			}
		}
		if times = append(times, took); took > time.Second || s.Owner(ip) == detached {
			t.Errorf("round %d: one owner after %s: %s; %s was detached", round, took, s.Owner(ip).Name, detached.Name)
		}
	}
	t.Logf("one owner after the repair: %s", formatTimes(times))
}

func TestAddressStays(t *testing.T) {
	rounds := max(addressRounds(t)/4, 1)
	s := suite.NewSegment(t, 3)
	for round := range rounds {
		held := s.SpreadAddresses(round)
		leader := s.AwaitHealthy()
		owner := s.Others(leader)[0]
		stop := s.Observer.Observe(held[owner])
		for _, event := range []func(){
			leader.Kill,
			func() { leader.Restart(); s.RestartNodeProcess(owner) },
			func() { owner.Must("upgrade", lab.Binary(t)) },
		} {
			event()
			time.Sleep(4 * time.Second) // longer than a failover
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
	s := suite.NewSegment(t, 3)
	ip, client := s.SpareIP(0), s.Client(true)
	s.Nodes[0].Must("set", "address="+ip)
	for range rounds {
		s.AwaitHealthy()
		owner := s.Owner(ip)
		idle, err := s.Dial(ip+":8080", time.Now().Add(time.Second))
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		times, errs := make([]time.Duration, connections), make([]error, connections)
		for i, begun := 0, time.Now(); i < connections; i++ {
			time.Sleep(time.Until(begun.Add(time.Duration(i) * 2 * time.Millisecond)))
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
		if left := owner.Shell("ss -Htn state time-wait src %s | wc -l", ip); left != "0" {
			t.Errorf("%s closed connections are left, which make clients hang when the address returns", left)
		}
		owner.Restart()
	}
}

// The address returns quickly after a restart of systemd-networkd or "ip addr del" has removed it.
func TestAddressSurvivesNetworkd(t *testing.T) {
	const program = "/lib/systemd/systemd-networkd"
	rounds := addressRounds(t)
	if _, err := os.Stat(program); err != nil {
		t.Skip("needs systemd-networkd: apt-get install systemd")
	}
	s := suite.NewSegment(t, 2)
	ip := s.SpareIP(0)
	s.Nodes[0].Must("set", "address="+ip)
	owner := s.Owner(ip)
	// The daemon waits for the record that udev writes for an interface.
	networkd := s.Daemon(owner.Host, fmt.Sprintf(`mount -t tmpfs -o mode=755 none /etc/systemd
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
			stop, begun := s.Observer.Observe(ip), time.Now()
			suite.WaitRandomTime()
			remove()
			time.Sleep(1500 * time.Millisecond)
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
		t.Logf("%s removed the address %d times; between two answers: %s", name, removals, formatTimes(times))
		if slices.Max(times) > 500*time.Millisecond || s.Owner(ip) != owner {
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

// The address moves between a server of the last release and one of this version, in both directions.
func TestAddressBesideAnOlderRelease(t *testing.T) {
	addressRounds(t)
	s := suite.NewEmptySegment(t, 3)
	for i, program := range []string{lab.Release(t, fixture.LastRelease()), lab.Binary(t), lab.Binary(t)} {
		n := s.Host(i+1).Prepare("-join", s.Host(1).IP)
		n.Program = program
		n.Restart()
		s.Nodes = append(s.Nodes, n)
	}
	ip, old, upgraded := s.SpareIP(0), s.Nodes[0], s.Nodes[1]
	upgraded.Voters(time.Minute, 3, 3)
	upgraded.Must("start", "-n", "web", "-i", "1", "-mode", "port", "-port", "8080", fixture.GoProgram(t))
	upgraded.Must("set", "address="+ip)
	upgraded.Must("drain", "h3") // it votes, and takes no address
	for _, move := range [][2]*lab.Node{{old, upgraded}, {upgraded, old}, {old, upgraded}} {
		from, to := move[0], move[1]
		upgraded.Must("drain", from.Name)
		s.AwaitStatus(upgraded, "%s on %s", ip, to.Name)
		if owner := s.Owner(ip); owner != to {
			t.Errorf("%s has the address, want %s", owner.Name, to.Name)
		}
		s.AwaitResponse(ip)
		upgraded.Must("drain", "-undo", from.Name)
	}
}
