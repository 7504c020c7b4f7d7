package join

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/node/cluster/advertise"
	"meshnode/node/portable/config"
	"meshnode/store/wholefile"
)

// Files of the data folder.
const (
	addressFile = "address"      // the advertised address
	joinFile    = "address-join" // the join addresses with which it was chosen
)

// routeLookupTimeout limits the DNS lookup of each join address when a cluster member starts.
const routeLookupTimeout = 2 * time.Second

type chosenAddress struct {
	addr      netip.AddrPort
	automatic bool // not fixed by -advertise or -bind
	host      advertise.Host
}

func (f *Folder) chooseAddress(s config.Settings, bound netip.AddrPort, isMember bool) (chosenAddress, error) {
	configured := bound
	if s.Advertise != "" {
		var err error
		if configured, err = resolveAdvertise(s.Advertise, bound.Addr()); err != nil {
			return chosenAddress{}, err
		}
	}
	if !configured.Addr().IsUnspecified() {
		return chosenAddress{addr: configured}, nil
	}
	host, err := advertise.ReadHost()
	if err != nil {
		return chosenAddress{}, fmt.Errorf("this server's addresses cannot be read: %w; name one with -advertise", err)
	}
	stored, _ := netip.ParseAddrPort(f.readLine(addressFile)) // a new server has none
	join, err := os.ReadFile(f.Path(joinFile))
	ip := host.Choose(advertise.Startup{Stored: stored.Addr(), Member: isMember, JoinChanged: err == nil && string(join) != formatJoin(s),
		Routes: func() []advertise.Route { return findRoutes(s.Join, isMember) }})
	return chosenAddress{addr: netip.AddrPortFrom(ip, configured.Port()), automatic: true, host: host}, nil
}

// resolveAdvertise resolves -advertise. A name that yields 127.0.1.1, Debian's entry for the host's own name, means the bound address.
func resolveAdvertise(setting string, bound netip.Addr) (netip.AddrPort, error) {
	name, service, err := net.SplitHostPort(setting)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("-advertise %s: %w", setting, err)
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("-advertise %s: the port must be a number up to 65535", setting)
	}
	ips, err := net.DefaultResolver.LookupNetIP(context.Background(), "ip", name)
	if err != nil || len(ips) == 0 {
		return netip.AddrPort{}, fmt.Errorf("-advertise %s: the name has no address; give an IP address", setting)
	}
	ip := ips[max(0, slices.IndexFunc(ips, func(ip netip.Addr) bool { return !ip.IsLoopback() }))].Unmap()
	if ip == netip.AddrFrom4([4]byte{127, 0, 1, 1}) && net.ParseIP(name) == nil {
		ip = bound
	}
	return netip.AddrPortFrom(ip, uint16(port)), nil
}

// findRoutes asks the kernel for the route to each join address. Dialing UDP sends no packet.
func findRoutes(join []string, isMember bool) []advertise.Route {
	var dialer net.Dialer
	dialer.SetMultipathTCP(false)
	if isMember {
		dialer.Timeout = routeLookupTimeout
	}
	var routes []advertise.Route
	for _, addr := range join {
		if c, err := dialer.Dial("udp", addr); err == nil {
			routes = append(routes, advertise.Route{From: parseIP(c.LocalAddr().String()), To: parseIP(c.RemoteAddr().String())})
			c.Close()
		}
	}
	return routes
}

func parseIP(addr string) netip.Addr {
	addrPort, _ := netip.ParseAddrPort(addr)
	return addrPort.Addr().Unmap()
}

func formatJoin(s config.Settings) string { return strings.Join(s.Join, ",") + "\n" }

func (f *Folder) readLine(name string) string {
	raw, _ := os.ReadFile(f.Path(name)) // a file that cannot be read counts as missing
	return strings.TrimSpace(string(raw))
}

func (f *Folder) storeAddress(addr string, s config.Settings) error {
	write := func(name, text string) error {
		if old, err := os.ReadFile(f.Path(name)); err == nil && string(old) == text {
			return nil
		}
		return wholefile.Write(f.Path(name), []byte(text), 0o600)
	}
	return errors.Join(write(addressFile, addr+"\n"), write(joinFile, formatJoin(s)))
}
