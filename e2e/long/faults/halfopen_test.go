package faults

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// hostileHosts are the addresses in the client's place from which half-open clients come (count).
const hostileHosts = 20

// ear is a listener, and how an honest client finds out whether it serves.
type ear struct {
	name    string
	at      *lab.Node
	network string
	addr    string
	half    int // half-open clients that are held (count)
	honest  ask
	relayed bool // some or all half-open clients wait for a stream to a peer
}

// ask is one honest request on a connection of its own.
type ask struct {
	network, addr, request string
	tls                    *tls.Config // nil for plain text
}

func (a ask) once(l *lab.Lab) error {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	c, err := l.DialContext(ctx, a.network, a.addr)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(begun.Add(5 * time.Second))
	if a.tls != nil {
		c = tls.Client(c, a.tls)
	}
	if _, err := io.WriteString(c, a.request); err != nil {
		return err
	}
	raw, err := io.ReadAll(c)
	if err == nil && len(raw) == 0 {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// times asks for a while, at an even rate, from the client's place. Each request is another client's, and waits for no other
// request: one client that sends them in turn falls behind by seconds as soon as an answer takes longer than the interval.
func (a ask) times(l *lab.Lab, d time.Duration) (took []time.Duration, failed []error) {
	const every = 10 * time.Millisecond
	var mu sync.Mutex
	var wg sync.WaitGroup
	for due := time.Now(); d > 0; d, due = d-every, due.Add(every) {
		time.Sleep(time.Until(due))
		begun := due
		wg.Go(func() {
			err := a.once(l)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = append(failed, err)
			} else {
				took = append(took, time.Since(begun))
			}
		})
	}
	wg.Wait()
	return took, failed
}

func p99(took []time.Duration) time.Duration {
	if len(took) == 0 {
		return 0
	}
	slices.Sort(took)
	return took[len(took)*99/100]
}

// beginnings are what a client may say before it falls silent.
func beginnings() [][]byte {
	return [][]byte{nil, []byte("GET / HTTP/1.1\r\nHost:"), {22, 3, 1, 2, 0, 1, 0, 1, 252}, []byte("PROXY TCP4 10.0.0.1"), []byte("mesh\n\x01")}
}

// pace is how fast half-open clients come (a second). Faster is a burst, which takes its time where each one is given to a worker.
const pace = 1000

// besiege opens half-open clients, from many addresses, which stay until the function that it returns is called. Those that the server closes are
// not opened again.
func besiege(l *lab.Lab, e ear, hosts []netip.Addr) (open int, end func()) {
	var held []net.Conn
	_ = l.Inside(func() error {
		begun := time.Now()
		for i := range e.half {
			time.Sleep(time.Until(begun.Add(time.Duration(i) * time.Second / pace)))
			d := net.Dialer{Timeout: time.Second}
			if e.network == "tcp" {
				d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(hosts[i%len(hosts)], 0))
			}
			c, err := d.Dial(e.network, e.addr)
			if err != nil {
				continue
			}
			_, _ = c.Write(beginnings()[i%len(beginnings())])
			held = append(held, c)
		}
		return nil
	})
	return len(held), func() {
		for _, c := range held {
			_ = c.Close()
		}
	}
}

// pester sends junk to a listener until over: random bytes, other protocols, connections that are reset at once, and SYNs that are never followed up.
func pester(l *lab.Lab, e ear, hosts []netip.Addr, over <-chan struct{}) {
	_ = l.Inside(func() error {
		raw := -1
		if e.network == "tcp" {
			raw, _ = unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
			defer unix.Close(raw)
		}
		for i := 0; ; i++ {
			select {
			case <-over:
				return nil
			default:
			}
			if raw >= 0 {
				for range 25 {
					_ = sendSYN(raw, hosts[0], netip.MustParseAddrPort(e.addr))
				}
			}
			c, err := net.DialTimeout(e.network, e.addr, time.Second)
			if err != nil {
				continue
			}
			switch t, ok := c.(*net.TCPConn); i % 5 {
			case 0:
				junk := make([]byte, rand.IntN(2000))
				for k := range junk {
					junk[k] = byte(rand.Uint32())
				}
				_, _ = c.Write(junk)
			case 1:
				_, _ = c.Write([]byte("GET / HTTP/1.0\r\n\r\n"))
			case 2:
				_, _ = c.Write([]byte{22, 3, 1, 0, 5, 1, 0, 0, 1, 3})
			case 3:
				_, _ = c.Write([]byte("PROXY TCP6 ::1"))
			default:
				if ok {
					_ = t.SetLinger(0)
				}
			}
			_ = c.Close()
			time.Sleep(5 * time.Millisecond)
		}
	})
}

// sendSYN sends the first packet of a handshake from an address next to a hostile one, which nobody has: the answer goes nowhere.
func sendSYN(fd int, near netip.Addr, to netip.AddrPort) error {
	src, dst := near.As4(), to.Addr().As4()
	src[3] = 199
	p := make([]byte, 40)
	p[0], p[8], p[9] = 0x45, 64, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(p[2:], 40)
	copy(p[12:], src[:])
	copy(p[16:], dst[:])
	tcp := p[20:]
	binary.BigEndian.PutUint16(tcp, uint16(1024+rand.IntN(60000)))
	binary.BigEndian.PutUint16(tcp[2:], to.Port())
	binary.BigEndian.PutUint32(tcp[4:], rand.Uint32())
	tcp[12], tcp[13] = 5<<4, 2 // SYN
	binary.BigEndian.PutUint16(tcp[14:], 64240)
	sum := uint32(unix.IPPROTO_TCP + 20)
	for i := 12; i < 40; i += 2 {
		sum += uint32(binary.BigEndian.Uint16(p[i:]))
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	binary.BigEndian.PutUint16(tcp[16:], ^uint16(sum))
	return unix.Sendto(fd, p, 0, &unix.SockaddrInet4{Addr: dst})
}

// TestHalfOpenClients has 10,000 clients open connections to each listener of a server and say nothing, or half of something, while junk comes
// in besides. Quiet times and besieged ones take turns.
func TestHalfOpenClients(t *testing.T) {
	suite.Covers(t, 60)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	join := l.Host(1).IP + ":7946"
	n := l.Host(1).Start("-join", join, "-http", l.Host(1).IP+":7947")
	l.Host(2).Start("-join", join)
	door := l.Host(3).Start("-join", join, "-no-workers")
	n.Voters(30*time.Second, 3, 3)
	n.Must("start", "-n", "web", "-i", "2", lab.App(t, "plain.js"))
	suite.Ready(t, n, 4, 20*time.Second)
	hosts := manyAddresses(t, l)
	const get = "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
	const health = "GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
	const status = "GET /v1/status HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
	sock := filepath.Join(n.Dir, "meshnode.sock")
	direct, relayed := ask{"tcp", n.IP + ":3000", get, nil}, ask{"tcp", door.IP + ":3000", get, nil}
	secure := startSecureSite(t, l, n)
	var worst siegeResult
	for _, e := range []ear{
		{"an app's port", n, "tcp", n.IP + ":3000", 10000, direct, true},
		{"an app's port, relayed", door, "tcp", door.IP + ":3000", 7000, relayed, true}, // two descriptors each, of 20,000
		{"the peer port", n, "tcp", n.IP + ":7946", 10000, relayed, false},
		{"-http", n, "tcp", n.IP + ":7947", 10000, ask{"tcp", n.IP + ":7947", health, nil}, false},
		{"the control socket", n, "unix", sock, 10000, ask{"unix", sock, status, nil}, false},
		{"port 443", n, "tcp", secure.addr, 10000, secure, false},
	} {
		t.Run(e.name, func(t *testing.T) {
			r := siege(t, l, e, hosts)
			if worst.arriving = max(worst.arriving, r.arriving); r.besieged > worst.besieged {
				worst.besieged, worst.quiet = r.besieged, r.quiet
			}
		})
	}
	suite.Measured(t, 60, "p99 %.0f ms at the slowest listener (quiet %.0f ms); up to %.0f ms while they arrive",
		worst.besieged.Seconds()*1e3, worst.quiet.Seconds()*1e3, worst.arriving.Seconds()*1e3)
}

// startSecureSite starts a site with HTTPS, and returns a request for it.
func startSecureSite(t *testing.T, l *lab.Lab, n *lab.Node) ask {
	t.Helper()
	dir := t.TempDir()
	config := &tls.Config{RootCAs: lab.SelfSigned(t, dir, "shop.test"), ServerName: "shop.test"}
	n.Must("cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	script := filepath.Join(lab.AppDir(t), "shop.js") // on a port of its own, so that the workers of port 3000 still accept directly
	err := os.WriteFile(script, []byte("require('http').createServer((q, r) => r.end('shop')).listen(3001)"), 0o644)
	if err != nil {
		t.Fatal(err)
	}
	n.Must("start", "-n", "shop", "-i", "1", "-host", "shop.test", "-tls", "manual", script)
	secure := ask{"tcp", n.IP + ":443", "GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n", config}
	lab.Eventually(t, 20*time.Second, func() error { return secure.once(l) })
	return secure
}

// siegeResult has the times of honest requests: the p99 before and after the half-open clients arrive, and the longest meanwhile.
type siegeResult struct{ quiet, arriving, besieged time.Duration }

// manyAddresses gives the client's place more addresses.
func manyAddresses(t *testing.T, l *lab.Lab) []netip.Addr {
	t.Helper()
	base := netip.MustParseAddr(l.Host(1).IP).As4()
	var hosts []netip.Addr
	err := l.Inside(func() error {
		for i := range hostileHosts {
			base[3] = byte(200 + i)
			a := netip.AddrFrom4(base)
			if out, err := exec.Command("ip", "addr", "add", a.String()+"/24", "dev", "br0").CombinedOutput(); err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			hosts = append(hosts, a)
		}
		return nil
	})
	if err != nil {
		t.Skipf("no further addresses: %v", err)
	}
	return hosts
}

// awaitRelayQueues returns when the half-open clients that go to a peer have their streams. How long that takes depends on the machine's
// speed. A client without a whole HTTP head waits behind them, and Node.js answers it at once with 400. Of twenty, each server gets some.
func awaitRelayQueues(t *testing.T, l *lab.Lab, e ear) {
	last := ask{e.network, e.addr, "no request\n", nil}
	lab.Eventually(t, 30*time.Second, func() error {
		_, failed := last.times(l, 200*time.Millisecond)
		return errors.Join(failed...)
	})
}

// awaitClosed returns when a server has closed the sockets of the half-open clients.
func awaitClosed(t *testing.T, n *lab.Node, idle lab.Usage) {
	const idleStreams = 1000 // the server keeps fewer to both peers
	lab.Eventually(t, 20*time.Second, func() error {
		if more := n.Usage().Files - idle.Files; more > idleStreams {
			return fmt.Errorf("the server still has %d more descriptors", more)
		}
		return nil
	})
}

func siege(t *testing.T, l *lab.Lab, e ear, hosts []netip.Addr) siegeResult {
	const spell = 3 * time.Second
	var quiet, quietP99s, arriving, hostile []time.Duration
	var failed, lost []error
	opened := 0
	idle := e.at.Usage()
	most := idle
	for range 2 {
		q, err := e.honest.times(l, spell)
		quiet, failed = append(quiet, q...), append(failed, err...)
		quietP99s = append(quietP99s, p99(q))
		over, come := make(chan struct{}), make(chan struct{})
		var wg sync.WaitGroup
		wg.Go(func() { pester(l, e, hosts, over) })
		wg.Go(func() {
			for {
				select {
				case <-come:
					return
				default:
				}
				a, err := e.honest.times(l, 100*time.Millisecond)
				arriving, failed = append(arriving, a...), append(failed, err...)
			}
		})
		k, end := besiege(l, e, hosts)
		if e.relayed {
			awaitRelayQueues(t, l, e)
		}
		close(come)
		opened = max(opened, k)
		time.Sleep(2 * time.Second) // the workers accept them
		h, err := e.honest.times(l, spell)
		hostile = append(hostile, h...)
		lost = append(lost, err...)
		if u := e.at.Usage(); u.RSS > most.RSS {
			most = u
		}
		close(over)
		end()
		wg.Wait()
		awaitClosed(t, e.at, idle)
		time.Sleep(time.Second) // the workers close them
	}
	failed = append(failed, lost...)
	a, b := slices.Min(quietP99s), p99(hostile) // the end of the first siege can disturb the second quiet time, and would raise the limit
	if opened < e.half*9/10 {
		t.Errorf("only %d of %d half-open clients have connected", opened, e.half)
	}
	if len(failed) > 0 {
		t.Errorf("%d honest requests failed: %v", len(failed), errors.Join(failed[:min(len(failed), 5)]...))
	}
	if b > 2*a && b > 20*time.Millisecond { // below that it is the machine's noise
		t.Errorf("p99 of honest requests %v, quiet %v", b, a)
	}
	// A slow answer holds up the next requests of this phase, so a p99 would hide a stall of seconds.
	longest := slices.Max(append(arriving, 0))
	suite.CheckTime(t, "while half-open clients arrive, an honest request is answered", longest, 2*time.Second)
	if s, err := e.at.Status(); err != nil || s.Leader == "" {
		t.Errorf("status after it: %v, %v", s, err)
	}
	t.Logf("%s: %d half-open clients from %d addresses, junk and lone SYNs besides: %d of %d honest requests failed, "+
		"p99 %.1f ms beside %.1f ms quiet (up to %.1f ms while they come, 1,000 a second); "+
		"the server has %d descriptors and %d MB more then",
		e.name, opened, len(hosts), len(failed), len(quiet)+len(arriving)+len(hostile)+len(failed),
		b.Seconds()*1e3, a.Seconds()*1e3, longest.Seconds()*1e3, most.Files-idle.Files, (most.RSS-idle.RSS)>>20)
	return siegeResult{quiet: a, arriving: longest, besieged: b}
}
