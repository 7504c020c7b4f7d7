package rollout

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
)

// checkReachable fails if a running app's client address is closed on some server. showHints adds notes on apps that limit access.
func (r *Runner) checkReachable(ctx context.Context, o *Outcome, showHints bool) error {
	if !slices.ContainsFunc(o.Nodes, func(n api.NodeProgress) bool { return n.Ready > 0 }) {
		return nil
	}
	d, err := api.Ask(ctx, r.Client, api.OpDescribe, api.None{}, o.App)
	if err != nil {
		return nil //nolint:nilerr // the change itself has succeeded
	}
	reasons, everywhere := findClosedPorts(d, o.Nodes)
	for _, w := range d.Warnings {
		// Show the warnings about access: host problems (Sites), all workers on standby, or a service port open to the network.
		if (w.Sites || w.Standby || w.Exposed) &&
			(!w.IsAboutOwnPort() || !r.WarnedOfOwnPort[o.App]) {
			r.notef("warning: %s; %s", w.What, w.Remedy)
		}
		showHints = showHints && !w.Standby && !w.Exposed // the note would contradict the warning
	}
	for _, w := range d.Advice {
		if showHints {
			r.notef("warning: %s; %s", w.What, w.Remedy)
		}
	}
	if len(reasons) == 0 {
		if note := describeAccess(d); showHints && note != "" {
			r.notef("%s: %s", o.App, note)
		}
		return nil
	}
	impact := "no client reaches it"
	if !everywhere {
		impact = "clients cannot reach it through every server"
	}
	o.Outcome = Failed
	return fmt.Errorf("%s: runs, but %s (%s); the port opens once that is fixed", o.App, impact, strings.Join(reasons, "; "))
}

// findClosedPorts describes the client addresses that failed to open, and reports whether all servers that run the app are affected. A
// Learned port (opened by the app itself) counts only on servers without workers; elsewhere the worker gets the error and handles it.
func findClosedPorts(d api.Description, nodes []api.NodeProgress) (reasons []string, everywhere bool) {
	everywhere = true
	isSite := d.App.Web.IsSite() // a site is routed by host name, so a clash on its own port is harmless
	for _, n := range nodes {
		i := slices.IndexFunc(d.Listeners, func(l api.Listener) bool {
			return l.Node == n.Node &&
				l.State == api.ListenerFailed &&
				(!l.Learned || (n.Want == 0 && !isSite))
		})
		if i >= 0 {
			reasons = append(reasons, fmt.Sprintf("%s: %s is not open: %s", n.Node, d.Listeners[i].Addr, d.Listeners[i].Error))
		} else if n.Ready > 0 {
			everywhere = false
		}
	}
	return reasons, everywhere
}

// describeAccess explains why clients may not reach a healthy app, or returns "" if they can.
func describeAccess(d api.Description) string {
	addrs := d.App.Addresses()
	switch {
	case d.App.IsJobWithoutClients():
		return ""
	// Sites are reached through the shared HTTP ports.
	case (len(addrs) == 0 || d.App.Web.OwnPortClosed) && d.App.Web.IsSite():
		return ""
	case len(addrs) == 0 && appfile.StartsNode(d.App.Command):
		return "it listens on no port"
	case len(addrs) == 0: // ports are only detected for Node.js
		return "if it listens on a port, its connections are not balanced; to balance them, set port or -port"
	}
	for _, addr := range addrs {
		host, _, _ := strings.Cut(strings.TrimSuffix(addr, "/udp"), ":")
		if addrPort, err := netip.ParseAddrPort(strings.TrimSuffix(addr, "/udp")); err == nil {
			host = addrPort.Addr().String()
		}
		if ip, err := netip.ParseAddr(host); host != "localhost" && (err != nil || !ip.IsLoopback()) {
			return ""
		}
	}
	slices.Sort(addrs)
	text := fmt.Sprintf("programs on every server of the cluster reach it at %s; that address is closed to other machines",
		strings.Join(slices.Compact(addrs), ", "))
	if len(d.App.Listen)+len(d.App.Web.Hosts)+len(d.App.Web.Paths) == 0 { // the app chose loopback, as is usual behind NGINX
		text += ". To publish a web app, name its site with -host"
	}
	return text
}
