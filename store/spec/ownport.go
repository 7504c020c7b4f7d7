package spec

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
)

// BindHost returns the host to bind for an app's own port, as opposed to the ports that all sites share. bind is the default host.
func (w Web) BindHost(host, bind string) string {
	host = cmp.Or(host, bind)
	if w.OwnPortClosed && !isLoopback(host) {
		return "127.0.0.1"
	}
	return host
}

// Addresses returns the app's configured addresses and the ones it opened itself (Learned). OwnPortClosed moves TCP ones to loopback.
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

// GuardKeys returns the names of the access control settings that the site uses.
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

// CloseOwnPort is the advice shown when an app's own port bypasses its site's access control.
const CloseOwnPort = "close it with own_port: false, or -no-own-port"

// DescribeBypass returns a warning if the app's own TCP ports (Streams) bypass the site's access control, or else "". bind is the default
// host, and sitePort the HTTP port of all sites. portUnknown means that the program will open a port that is not known yet.
func (a App) DescribeBypass(bind, sitePort string, portUnknown bool) string {
	keys := a.Web.GuardKeys()
	if a.Web.IsHTTPOnOwnPort() { // the proxy enforces the rules there too, except client_ca, which needs TLS
		keys = slices.DeleteFunc(keys, func(key string) bool { return key != "client_ca" })
	}
	if len(keys) == 0 || a.Stopped || a.Web.OwnPortClosed {
		return ""
	}
	var open []string
	for _, addr := range Streams(a.Addresses()) {
		host, port, _ := net.SplitHostPort(addr)
		if !isLoopback(cmp.Or(host, bind)) && (port != sitePort || len(a.Web.Hosts)+len(a.Web.Paths) == 0) && !slices.Contains(open, addr) {
			open = append(open, addr)
		}
	}
	switch guards := strings.Join(keys, ", "); {
	case len(open) > 0:
		return fmt.Sprintf("%s: its own port %s is open to the network, and clients there bypass %s", a.Name,
			strings.Join(open, ", "), guards)
	case portUnknown:
		return fmt.Sprintf("%s: its own port is open to the network unless it listens on 127.0.0.1, and clients there bypass %s",
			a.Name, guards)
	}
	return ""
}
