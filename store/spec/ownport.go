package spec

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
)

// SettingOwnPorts says whether other machines reach the own ports of sites that do not decide it themselves.
// Without it, each site's Protection says that.
const SettingOwnPorts = "own_ports"

// Values of SettingOwnPorts.
const (
	OwnPortsOpen   = "open"
	OwnPortsClosed = "closed"
)

// UsesSitePorts reports whether the app's visitors can come through the HTTP and HTTPS ports that all sites share.
func (w Web) UsesSitePorts() bool { return w.IsSite() && (w.IsHTTP() || w.TLS == TLSPassthrough) }

func (a App) followsOwnPorts() bool {
	return a.Web.UsesSitePorts() && !a.Web.OwnPortOpen && len(Streams(a.Listen)) == 0
}

// WithOwnPorts returns the app as it runs under a value of SettingOwnPorts. The result must not be stored.
func (a App) WithOwnPorts(setting string) App {
	isClosed := setting == OwnPortsClosed || (setting == "" && a.Protection.IsClosed)
	a.Web.OwnPortClosed = a.Web.OwnPortClosed || (isClosed && a.followsOwnPorts())
	return a
}

// HasUndecidedPort reports whether a site's own port is open only because it was before the default changed.
func (c *Cluster) HasUndecidedPort(a App) bool {
	return c.Settings[SettingOwnPorts] == "" && a.followsOwnPorts() && !c.ApplyOwnPorts(a).Web.OwnPortClosed
}

// ApplyOwnPorts is App.WithOwnPorts for this cluster.
func (c *Cluster) ApplyOwnPorts(a App) App { return a.WithOwnPorts(c.Settings[SettingOwnPorts]) }

// DescribeOpenPort tells what clients bypass on a site's port that is open though nobody has asked for that, or returns "". A site
// with access control is left to DescribeBypass.
func (a App) DescribeOpenPort(bind, sitePort string) string {
	open := a.listOpenAddresses(bind, sitePort)
	if len(open) == 0 ||
		a.Stopped ||
		!a.followsOwnPorts() ||
		!a.Web.IsHTTP() ||
		a.DescribeBypass(bind, sitePort, false) != "" {
		return ""
	}
	effect := "bypass HTTPS, limits and the access log, and can forge their address"
	if a.Web.IsHTTPOnOwnPort() {
		effect = "bypass HTTPS"
	}
	return fmt.Sprintf("%s: its own port %s is open to the network, and clients there %s", a.Name, strings.Join(open, ", "), effect)
}

func (a App) listOpenAddresses(bind, sitePort string) (open []string) {
	for _, addr := range Streams(a.Addresses()) {
		host, port, _ := net.SplitHostPort(addr)
		if !isLoopback(cmp.Or(host, bind)) &&
			(port != sitePort || !a.Web.IsSite()) &&
			!slices.Contains(open, addr) {
			open = append(open, addr)
		}
	}
	return open
}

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
	open := a.listOpenAddresses(bind, sitePort)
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
