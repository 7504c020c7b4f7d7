package rollout

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/appfile"
)

// checkReachable fails if an app runs, but a client address is not open on some server. With tell, it also notes where the app itself
// keeps clients away.
func (r *Runner) checkReachable(ctx context.Context, o *Outcome, tell bool) error {
	if !slices.ContainsFunc(o.Nodes, func(n api.NodeProgress) bool { return n.Ready > 0 }) {
		return nil
	}
	d, err := api.Ask(ctx, r.Client, api.OpDescribe, api.None{}, o.App)
	if err != nil {
		return nil //nolint:nilerr // the change is made, as it was asked for
	}
	why, everywhere := findClosedPorts(d, o.Nodes)
	for _, w := range d.Warnings {
		if (w.Sites || w.Standby || w.Exposed) && (!w.IsAboutOwnPort() || !r.WarnedOfOwnPort[o.App]) {
			r.note("warning: %s; %s", w.What, w.Remedy)
		}
		tell = tell && !w.Standby && !w.Exposed // the note would contradict the warning
	}
	if len(why) == 0 {
		if note := describeAccess(d); tell && note != "" {
			r.note("%s: %s", o.App, note)
		}
		return nil
	}
	who := "no client reaches it"
	if !everywhere {
		who = "clients do not reach it by every server"
	}
	o.Outcome = Failed
	return fmt.Errorf("%s: runs, but %s (%s); it is opened by itself once that is mended", o.App, who, strings.Join(why, "; "))
}

// findClosedPorts says which client addresses are not open, and whether that is so on all servers that run the app. A Node.js worker that
// is not given its port asks for
// another one, or fails: what it asked for counts only where no worker runs.
func findClosedPorts(d api.Description, nodes []api.NodeProgress) (why []string, everywhere bool) {
	everywhere = true
	isSite := d.App.Web.IsSite() // many sites listen on 3000, and their clients come by the host
	for _, n := range nodes {
		i := slices.IndexFunc(d.Listeners, func(l api.Listener) bool {
			return l.Node == n.Node && l.State == api.ListenerFailed && (!l.Learned || n.Want == 0 && !isSite)
		})
		if i >= 0 {
			why = append(why, fmt.Sprintf("%s: %s is not open: %s", n.Node, d.Listeners[i].Addr, d.Listeners[i].Error))
		} else if n.Ready > 0 {
			everywhere = false
		}
	}
	return why, everywhere
}

// describeAccess says what keeps clients from an app that runs as it wants to; empty where they reach it.
func describeAccess(d api.Description) string {
	addrs := d.App.Addresses()
	switch {
	// clients come by the ports of all sites
	case (len(addrs) == 0 || d.App.Web.OwnPortClosed) && d.App.Web.IsSite():
		return ""
	case len(addrs) == 0 && appfile.StartsNode(d.App.Command):
		return "it listens on no port"
	case len(addrs) == 0: // nobody has looked
		return "if it listens on a port, it serves that by itself; for connections that are balanced, say which: port"
	}
	for _, addr := range addrs {
		host, _, _ := strings.Cut(strings.TrimSuffix(addr, "/udp"), ":")
		if at, err := netip.ParseAddrPort(strings.TrimSuffix(addr, "/udp")); err == nil {
			host = at.Addr().String()
		}
		if ip, err := netip.ParseAddr(host); host != "localhost" && (err != nil || !ip.IsLoopback()) {
			return ""
		}
	}
	slices.Sort(addrs)
	text := fmt.Sprintf("programs on every server of the cluster reach it at %s; that address is closed to other machines",
		strings.Join(slices.Compact(addrs), ", "))
	if len(d.App.Listen)+len(d.App.Web.Hosts)+len(d.App.Web.Paths) == 0 { // the program chose the address, as one behind NGINX does
		text += ". To publish a web app, name its site with -host"
	}
	return text
}
