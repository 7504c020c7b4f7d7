package servers

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"meshnode/cmd/meshnode/setup"
	"meshnode/node/api"
	"meshnode/node/host/dns"
)

// Removal is a server that is to be removed.
type Removal struct {
	// Node is "" if the cluster does not know the server any more.
	Node string
	// Client and Status are those of a server that stays.
	Client *api.Client
	Status api.Status

	cluster *Cluster
	logins  []*server // that lead to it
}

// PlanRemoval finds a server by its name in the cluster, its host, or its address in the context.
func (c *Cluster) PlanRemoval(word string) (*Removal, error) {
	members, err := c.needMembers()
	if err != nil {
		return nil, err
	}
	r := &Removal{cluster: c, Node: FindMember(members[0].Status, word).Node}
	r.logins = c.filter(func(s *server) bool { return s.isNamed || s.ssh.Host == word || s.addr == word })
	for _, s := range r.logins {
		if s.Key != "" && s.Key != members[0].Key && s.isNamed {
			return nil, fmt.Errorf("%s belongs to another cluster; name that with -context", s.ssh.Host)
		}
		node := s.findNode(members[0].Status)
		if r.Node != "" && node != "" && node != r.Node {
			return nil, fmt.Errorf("%s means both %s and %s; give a login, like root@web-1", word, r.Node, node)
		}
		r.Node = cmp.Or(r.Node, node)
	}
	if r.Node != "" {
		r.logins = c.filter(func(s *server) bool { return slices.Contains(r.logins, s) || s.findNode(members[0].Status) == r.Node })
	}
	stays := slices.IndexFunc(members, func(s *server) bool { return s.Status.Node != r.Node })
	switch {
	case r.Node == "" && !slices.ContainsFunc(r.logins, func(s *server) bool { return slices.Contains(c.saved.Addresses, s.addr) }):
		return nil, fmt.Errorf("the cluster has no server %q; see: meshnode members", word)
	case stays < 0:
		return nil, fmt.Errorf("%s is the only server of the context that answers; to end a cluster, run there: meshnode unstartup", r.Node)
	}
	r.Client, r.Status = members[stays].newClient(), members[stays].Status
	if FindMember(r.Status, r.Node).Status == "alive" && !slices.ContainsFunc(r.logins, (*server).isMember) {
		return nil, cmp.Or(forEach(r.logins, func(s *server) error { return cmp.Or(s.err, errStopped) }),
			fmt.Errorf("the context has no login for %s; give one: meshnode server remove root@%[1]s", r.Node))
	}
	return r, nil
}

// findNode returns the server's name in the cluster, also if it is down; "" if it is not known.
func (s *server) findNode(status api.Status) string {
	if s.isMember() {
		return s.Status.Node
	}
	for _, m := range status.Members {
		at, _ := netip.ParseAddrPort(m.Addr) // a zero one matches nothing
		// Other clusters may have the same private addresses.
		isThere := m.Status != "alive" && slices.Contains(s.Addresses, at.Addr())
		if isThere || !s.isReached() && (s.ssh.Host == m.Node || s.ssh.Host == at.Addr().String()) {
			return m.Node
		}
	}
	return ""
}

// ListRecords returns a warning for each site whose DNS still leads to the server.
func (r *Removal) ListRecords(ctx context.Context) (warnings []string) {
	own := listAddresses(FindMember(r.Status, r.Node))
	for _, s := range r.logins {
		own = slices.Concat(own, s.Addresses, resolveLogin(ctx, s.addr, r.cluster.o.Environ))
	}
	for host, found := range dns.FindAll(ctx, ListHosts(r.Status.Apps)) {
		if found = slices.DeleteFunc(found, func(ip netip.Addr) bool { return !slices.Contains(own, ip) }); len(found) > 0 {
			warnings = append(warnings, fmt.Sprintf("%s still leads to %s; delete that DNS record first, and wait for its TTL", host,
				joinAddresses(found)))
		}
	}
	slices.Sort(warnings)
	return warnings
}

// Run removes the server from the cluster and from the context.
func (r *Removal) Run(ctx context.Context) error {
	c, key := r.cluster, r.cluster.filter((*server).isMember)[0].Key
	if i := slices.IndexFunc(r.logins, func(s *server) bool { return s.isReached() && s.HasState && s.Key == key }); i >= 0 {
		s := r.logins[i]
		s.say("leaving; open requests may finish")
		if err := tellAgent(s, setup.Remove, api.None{}); err != nil {
			return cmp.Or(ctx.Err(), s.nameError(err))
		}
		s.say("its service is off; shared files and logs stay in " + s.DataDir)
	}
	err := awaitStatus(ctx, r.Client, func(now api.Status) error {
		switch m := FindMember(now, r.Node); {
		case m.Node == "" || m.Status == "left" && m.Role == "":
			return nil
		case m.Status == "failed":
			_, err := api.Ask(ctx, r.Client, api.OpForceLeave, api.None{}, r.Node)
			return err
		}
		return fmt.Errorf("%s is still a member; see: meshnode status", r.Node)
	})
	if err != nil {
		return err
	}
	c.saved.Addresses = slices.DeleteFunc(c.saved.Addresses, func(addr string) bool {
		return slices.ContainsFunc(r.logins, func(s *server) bool { return s.addr == addr })
	})
	return c.o.Contexts.SaveContext(c.o.Context, c.saved)
}
