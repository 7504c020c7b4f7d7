package lab

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/e2e/lab/wire"
)

// SpareIP returns the i-th address of the lab's network that no host has, for i from 0 to 49.
func (l *Lab) SpareIP(i int) string { return l.address(100 + i) }

// ClientIP returns the address at which hosts reach listeners in the client's namespace.
func (l *Lab) ClientIP() string { return l.address(clientNumber) }

// AddIPv6 gives the client and all hosts on the bridge an address in fd77::/64.
func (l *Lab) AddIPv6() {
	l.t.Helper()
	l.ip("-n", l.sw(), "addr", "add", fmt.Sprintf("fd77::%d/64", clientNumber), "dev", "br0", "nodad")
	for _, h := range l.hosts {
		l.ip("-n", h.ns, "addr", "add", fmt.Sprintf("fd77::%d/64", h.number), "dev", "eth0", "nodad")
	}
}

// PinBridge gives the client a MAC of its own. By default a bridge borrows one from a port, and Detach would change it.
func (l *Lab) PinBridge() { l.ip("-n", l.sw(), "link", "set", "br0", "address", "02:77:00:00:00:fe") }

// Detach takes the host off the bridge. Unlike Cut, it leaves the carrier up, as a fault behind the first switch does.
func (h *Host) Detach() {
	h.lab.ip("-n", h.lab.sw(), "link", "set", fmt.Sprintf("p%d", h.number), "nomaster")
}

// Attach undoes Detach.
func (h *Host) Attach() {
	h.lab.ip("-n", h.lab.sw(), "link", "set", fmt.Sprintf("p%d", h.number), "master", "br0")
}

// Shell runs a command line in the host's namespace and returns its output. The command must succeed.
func (h *Host) Shell(format string, args ...any) string {
	h.lab.t.Helper()
	if h.ns == "" {
		h.lab.t.Skip("needs network namespaces")
	}
	line := fmt.Sprintf(format, args...)
	out, err := h.Command("sh", "-ec", line).CombinedOutput()
	if err != nil {
		h.lab.t.Fatalf("%s on %s: %v: %s", line, h.Name, err, out)
	}
	return strings.TrimSpace(string(out))
}

// HasIP reports whether the host's kernel has the address.
func (h *Host) HasIP(ip string) bool {
	h.lab.t.Helper()
	var all []net.Addr
	if err := wire.Inside(h.ns, func() (err error) { all, err = net.InterfaceAddrs(); return err }); err != nil {
		h.lab.t.Fatal(err)
	}
	return slices.ContainsFunc(all, func(a net.Addr) bool { return strings.HasPrefix(a.String(), ip+"/") })
}

// Sample is one ARP request of an observer, with the machines that answered it.
type Sample struct {
	At     time.Time
	Owners []string // Owners are MAC addresses.
}

// An observer cycles through these sender addresses (last byte), so that a late reply can be matched to its request.
const (
	firstSender = 150
	senders     = 100
)

// Observe sends an ARP request every 50 ms to find which machines have an IPv4 address, until stop is called.
func (h *Host) Observe(ip string) (stop func() []Sample) {
	h.lab.t.Helper()
	fd, self, to := h.arpSocket()
	target := netip.MustParseAddr(ip).AsSlice()
	var samples []Sample
	var running sync.WaitGroup
	done := make(chan struct{})
	running.Go(func() {
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for {
			sender := append(slices.Clone(target[:3]), byte(firstSender+len(samples)%senders))
			request := slices.Concat([]byte{0, 1, 8, 0, 6, 4, 0, 1}, self, sender, make([]byte, 6), target)
			samples = append(samples, Sample{At: time.Now()})
			if err := unix.Sendto(fd, request, 0, to); err != nil {
				h.lab.t.Errorf("the observer cannot ask: %v", err)
			}
			<-tick.C
			readReplies(fd, target, samples)
			select {
			case <-done:
				return
			default:
			}
		}
	})
	stop = sync.OnceValue(func() []Sample {
		close(done)
		running.Wait()
		unix.Close(fd)
		return samples
	})
	h.lab.t.Cleanup(func() { stop() })
	return stop
}

// readReplies adds pending ARP replies to their samples. In a packet, byte 7 is the operation (2 = reply), bytes 8-17 are the replying MAC
// and IP address, and byte 27 identifies the request.
func readReplies(fd int, target []byte, samples []Sample) {
	for b := make([]byte, 28); ; {
		if _, err := unix.Read(fd, b); err != nil {
			return
		}
		if b[7] != 2 ||
			!slices.Equal(b[14:18], target) ||
			b[27] < firstSender ||
			b[27] >= firstSender+senders {
			continue
		}
		last := len(samples) - 1
		if i := last - (last+senders-int(b[27]-firstSender))%senders; i >= 0 {
			samples[i].Owners = append(samples[i].Owners, net.HardwareAddr(b[8:14]).String())
		}
	}
}

func (h *Host) arpSocket() (fd int, self []byte, to *unix.SockaddrLinklayer) {
	h.lab.t.Helper()
	to = &unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16([]byte{8, 6}), Halen: 6,
		Addr: [8]byte{255, 255, 255, 255, 255, 255}}
	err := wire.Inside(h.ns, func() error {
		eth, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		self, to.Ifindex = eth.HardwareAddr, eth.Index
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(to.Protocol))
		return err
	})
	if err != nil {
		h.lab.t.Fatal(err)
	}
	return fd, self, to
}
