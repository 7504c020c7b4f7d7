package servers

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Removal is the planned removal of a server.
type Removal struct {
	// Node is the server's node name, or "" if the cluster no longer knows it.
	Node string
	// Client and Status belong to one of the remaining servers.
	Client *api.Client
	Status api.Status

	isUnseen bool // Status lacks the server
	cluster  *Cluster
	logins   []*server // SSH logins of the server being removed
}

// PlanRemoval prepares to remove a server, given its node name, its host, or its entry in the context (the client's saved addresses).
func (c *Cluster) PlanRemoval(ctx context.Context, name string) (*Removal, error) {
	members, err := c.requireMembers()
	if err != nil {
		return nil, err
	}
	r := &Removal{cluster: c, Node: FindMember(members[0].Status, name).Node}
	r.logins = c.filterServers(func(s *server) bool {
		return s.inArgs ||
			s.ssh.Host == name ||
			s.addr == name ||
			s.savedNode == name
	})
	for _, s := range r.logins {
		if s.Key != "" && s.Key != members[0].Key && s.inArgs {
			return nil, fmt.Errorf("%s belongs to another cluster; name that with -context", s.ssh.Host)
		}
		node := s.findNode(members[0].Status)
		if r.Node != "" && node != "" && node != r.Node {
			return nil, fmt.Errorf("%s means both %s and %s; give a login, like root@web-1", name, r.Node, node)
		}
		r.Node = cmp.Or(r.Node, node)
	}
	if r.Node != "" {
		r.logins = c.filterServers(func(s *server) bool { return slices.Contains(r.logins, s) || s.findNode(members[0].Status) == r.Node })
	}
	// After a day, or a restart of all servers, only the list of voters knows a dead server.
	id, _ := api.Ask(ctx, members[0].newClient(), api.OpIdentify, api.None{})
	for _, s := range append([]*server{{savedNode: name}}, r.logins...) {
		if r.Node == "" && id.Servers[s.savedNode] != "" {
			r.Node, r.isUnseen = s.savedNode, true
		}
	}
	remaining := slices.IndexFunc(members, func(s *server) bool { return s.Status.Node != r.Node })
	switch {
	case r.Node == "" && !slices.ContainsFunc(r.logins, func(s *server) bool { return slices.Contains(c.savedContext.Addresses, s.addr) }):
		return nil, fmt.Errorf("the cluster has no server %q; see: meshnode members", name)
	case remaining < 0:
		return nil, fmt.Errorf("%s is the only server of the context that answers; to end a cluster, run there: meshnode unstartup", r.Node)
	}
	r.Client, r.Status = members[remaining].newClient(), members[remaining].Status
	if FindMember(r.Status, r.Node).Status == "alive" && !slices.ContainsFunc(r.logins, (*server).isMember) {
		return nil, cmp.Or(forEach(r.logins, func(s *server) error { return cmp.Or(s.err, errStopped) }),
			fmt.Errorf("the context has no login for %s; give one: meshnode server remove root@%[1]s", r.Node))
	}
	return r, nil
}

// findNode returns the server's node name, even if it is down, or "" if the name is unknown.
func (s *server) findNode(status api.Status) string {
	if s.isMember() {
		return s.Status.Node
	}
	if s.savedNode != "" && FindMember(status, s.savedNode).Node != "" {
		return s.savedNode
	}
	for _, m := range status.Members {
		addr, _ := netip.ParseAddrPort(m.Addr) // the zero value matches nothing
		// Match by IP only if the member is down: a server of another cluster may have the same private IP.
		hasSameAddr := m.Status != "alive" && slices.Contains(s.Addresses, addr.Addr())
		if hasSameAddr ||
			(!s.isReachable() && (s.ssh.Host == m.Node || s.ssh.Host == addr.Addr().String())) {
			return m.Node
		}
	}
	return ""
}

// IsReachable reports whether the server still runs with its data.
func (r *Removal) IsReachable() bool {
	return slices.ContainsFunc(r.logins, func(s *server) bool { return s.isReachable() && s.HasState })
}

// CheckDNSRecords returns a warning for each site whose DNS records still point to the server.
func (r *Removal) CheckDNSRecords(ctx context.Context) (warnings []string) {
	serverIPs := listAddresses(FindMember(r.Status, r.Node))
	for _, s := range r.logins {
		serverIPs = slices.Concat(serverIPs, s.Addresses, resolveLogin(ctx, s.addr, r.cluster.opts.Environ))
	}
	member, name := FindMember(r.Status, r.Node), r.Status.Settings[spec.SettingDNS]
	serverIPs = append(serverIPs, api.ListPublicAddresses(member.Tags, member.PublicIPs)...)
	if name != "" {
		warnings = checkNameServers(ctx, name, serverIPs)
	}
	for host, found := range dns.FindAll(ctx, ListHosts(r.Status.Apps)) {
		found = slices.DeleteFunc(found, func(ip netip.Addr) bool { return !slices.Contains(serverIPs, ip) })
		switch {
		case len(found) == 0 || (name != "" && dns.IsAliasOf(ctx, host, name)):
		case name != "" && dns.IsBareDomain(host): // a flattened alias looks like plain records
			warnings = append(warnings, fmt.Sprintf("%s leads to %s; unless it is an ALIAS of %s, delete that DNS record first", host,
				joinAddresses(found), name))
		default:
			warnings = append(warnings, fmt.Sprintf("%s still leads to %s; delete that DNS record first, and wait for its TTL", host,
				joinAddresses(found)))
		}
	}
	slices.Sort(warnings)
	return warnings
}

// Run makes the server leave the cluster, by force if it is down, and deletes its saved addresses.
func (r *Removal) Run(ctx context.Context) error {
	c, key := r.cluster, r.cluster.filterServers((*server).isMember)[0].Key
	if i := slices.IndexFunc(r.logins, func(s *server) bool { return s.isReachable() && s.HasState && s.Key == key }); i >= 0 {
		s := r.logins[i]
		s.report("leaving; open requests may finish")
		if err := runOnAgent(s, setup.Remove, api.None{}); err != nil {
			return cmp.Or(ctx.Err(), s.prefixError(err))
		}
		if err := r.stopReplicas(ctx, s); err != nil {
			return s.prefixError(err)
		}
		s.report("its service is off; shared files and logs stay in " + s.DataDir)
	}
	err := awaitStatus(ctx, r.Client, func(status api.Status) error {
		switch m := FindMember(status, r.Node); {
		case m.Status == "failed" || r.isUnseen:
			_, err := api.Ask(ctx, r.Client, api.OpForceLeave, api.None{}, r.Node)
			return err
		case r.Node == "":
			return r.keepOutForgotten(ctx)
		case m.Node == "" || (m.Status == "left" && m.Role == ""):
			return nil
		}
		return fmt.Errorf("%s is still a member; see: meshnode status", r.Node)
	})
	if err != nil {
		return err
	}
	c.savedContext.Addresses = slices.DeleteFunc(c.savedContext.Addresses, func(addr string) bool {
		return slices.ContainsFunc(r.logins, func(s *server) bool { return s.addr == addr })
	})
	return c.opts.Contexts.SaveContext(c.opts.Context, c.savedContext)
}

// stopReplicas keeps a server that has left from getting a primary, which no client would reach.
func (r *Removal) stopReplicas(ctx context.Context, s *server) error {
	if r.Status.Replication.Has(r.Node) {
		err := runOnAgent(s, setup.SetDataAside, dbsetup.Replica{})
		if err != nil {
			return err
		}
	}
	all, err := api.Ask(ctx, r.Client, api.OpDatabases, api.None{})
	for _, d := range all {
		if err == nil && d.Engine == spec.Redis && d.Replication.Has(r.Node) {
			err = runOnAgent(s, setup.SetDataAside, dbsetup.Replica{Database: api.DatabaseResult{Database: d}})
		}
	}
	return err
}

// keepOutForgotten removes a server that the cluster no longer lists, if an app still names it.
func (r *Removal) keepOutForgotten(ctx context.Context) error {
	s := r.logins[0]
	if s.isReachable() {
		return nil
	}
	_, err := api.Ask(ctx, r.Client, api.OpForceLeave, api.None{}, cmp.Or(s.savedNode, s.ssh.Host))
	if api.CodeOf(err) == api.CodeNotFound {
		s.report("the cluster no longer knows it; to be sure that it stays out: meshnode key rotate")
		return nil
	}
	return err
}
