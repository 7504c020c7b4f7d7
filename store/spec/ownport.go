package spec

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
)

// BindHost is the host on which the app's own address is opened. bind applies to addresses that name no host.
func (w Web) BindHost(host, bind string) string {
	host = cmp.Or(host, bind)
	if w.OwnPortClosed && !loopbackHost(host) {
		return "127.0.0.1"
	}
	return host
}

// Addresses are the app's given and learned addresses, as clients reach them.
func (a App) Addresses() []string {
	all := slices.Concat([]string{}, a.Listen, a.Learned)
	for i, addr := range all {
		if _, udp := Datagrams(addr); a.Web.OwnPortClosed && !udp {
			host, port, _ := net.SplitHostPort(addr)
			all[i] = net.JoinHostPort(a.Web.BindHost(host, ""), port)
		}
	}
	return all
}

// GuardKeys are the keys by which the site keeps clients out.
func (w Web) GuardKeys() (keys []string) {
	has := func(count func(Rules) int) bool {
		found := count(w.Rules) > 0
		for _, l := range w.Locations {
			found = found || count(l.Rules) > 0
		}
		return found
	}
	if has(func(r Rules) int { return len(r.Allow) }) {
		keys = append(keys, "allow")
	}
	if has(func(r Rules) int { return len(r.Deny) }) {
		keys = append(keys, "deny")
	}
	if has(func(r Rules) int { return len(r.Users) }) {
		keys = append(keys, "basic_auth")
	}
	if w.ClientCA != "" {
		keys = append(keys, "client_ca")
	}
	return keys
}

// CloseOwnPort is the remedy for an open port of a site with guards.
const CloseOwnPort = "close it with own_port: false, or -no-own-port"

// Bypass describes how clients get past a site's guards by the app's own addresses; it is empty if they cannot. bind applies
// to addresses that name no host, and sitePort is the HTTP port of all sites. unknown says that the program will open a port
// that is not known yet.
func (a App) Bypass(bind, sitePort string, unknown bool) string {
	keys := a.Web.GuardKeys()
	if a.Web.AtOwnPort() { // requests are read there too, but without TLS
		keys = slices.DeleteFunc(keys, func(key string) bool { return key != "client_ca" })
	}
	if len(keys) == 0 || a.Stopped || a.Web.OwnPortClosed {
		return ""
	}
	var open []string
	for _, addr := range Streams(a.Addresses()) {
		host, port, _ := net.SplitHostPort(addr)
		if !loopbackHost(cmp.Or(host, bind)) && (port != sitePort || len(a.Web.Hosts)+len(a.Web.Paths) == 0) && !slices.Contains(open, addr) {
			open = append(open, addr)
		}
	}
	switch guards := strings.Join(keys, ", "); {
	case len(open) > 0:
		return fmt.Sprintf("%s: its own port %s is open to the network, and clients there bypass %s", a.Name, strings.Join(open, ", "), guards)
	case unknown:
		return fmt.Sprintf("%s: its own port is open to the network unless it listens on 127.0.0.1, and clients there bypass %s", a.Name, guards)
	}
	return ""
}
