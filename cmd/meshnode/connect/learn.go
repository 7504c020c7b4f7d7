package connect

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
)

const maxFound = 5

// ListCurrent returns the saved addresses without those of departed servers.
func (c Context) ListCurrent() []string {
	return slices.DeleteFunc(slices.Clone(c.Addresses), func(addr string) bool { return slices.Contains(c.Gone, addr) })
}

// listInOrder returns all addresses, the most promising first.
func (c Context) listInOrder() []string {
	gone := slices.DeleteFunc(slices.Clone(c.Gone), func(addr string) bool { return !slices.Contains(c.Addresses, addr) })
	all := slices.Concat(c.ListCurrent(), c.Found, gone)
	i := slices.Index(all, c.Preferred)
	if i > 0 {
		all = slices.Insert(slices.Delete(all, i, i+1), 0, c.Preferred)
	}
	return all
}

func findHost(addr string) string {
	if IsSSH(addr) {
		login, _ := ParseSSHAddress(addr) // its login reports an invalid one
		return login.Host
	}
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// learn returns the context with what the server at addr has said of its cluster.
func (c Context) learn(addr string, id api.Identity, took time.Duration) Context {
	if !id.Quorum || id.Cluster == "" {
		return c
	}
	known := c.Nodes
	c.Cluster, c.Preferred, c.LoginSeconds = id.Cluster, addr, int(min(took, perServerTimeout)/time.Second)
	c.Nodes, c.Gone, c.Found = make(map[string]string), nil, nil
	for _, saved := range c.Addresses {
		node := cmp.Or(known[saved], guessNode(findHost(saved), id.Servers))
		if saved == addr {
			node = id.Node
		} else if node != "" && id.Servers[node] == "" {
			c.Gone = append(c.Gone, saved)
		}
		if node != "" {
			c.Nodes[saved] = node
		}
	}
	for _, node := range slices.Sorted(maps.Keys(id.Servers)) {
		guess := guessAddress(addr, id, node)
		if guess != "" && !slices.Contains(slices.Collect(maps.Values(c.Nodes)), node) && !slices.Contains(c.Addresses, guess) &&
			(len(c.Found) < maxFound || guess == addr) {
			c.Found = append(c.Found, guess)
		}
	}
	return c
}

func guessNode(host string, servers map[string]string) (found string) {
	for node, peerAddr := range servers {
		if host != node && host != findHost(peerAddr) && !strings.HasPrefix(host, node+".") {
			continue
		}
		if found != "" {
			return ""
		}
		found = node
	}
	return found
}

// guessAddress addresses a node in the way that has reached another: by its name, or at its peer address. Otherwise it returns "",
// because the cluster's private addresses may be other machines here.
func guessAddress(reached string, id api.Identity, node string) string {
	host, own, theirs := findHost(reached), id.Node, node
	switch {
	case reached == id.Servers[id.Node]:
		return id.Servers[node]
	case host == findHost(id.Servers[id.Node]):
		own, theirs = host, findHost(id.Servers[node])
	case host != own && !strings.HasPrefix(host, own+"."):
		return ""
	}
	start := max(strings.LastIndexByte(reached, '@'), strings.Index(reached, "//"), 0)
	return reached[:start] + strings.Replace(reached[start:], own, theirs, 1)
}

// Remember records that an address leads to the server that has given the status.
func (c *Context) Remember(addr string, status api.Status) {
	if c.Nodes == nil {
		c.Nodes = make(map[string]string)
	}
	isAddr := func(other string) bool { return other == addr }
	c.Cluster, c.Nodes[addr] = status.Cluster, status.Node
	c.Gone, c.Found = slices.DeleteFunc(c.Gone, isAddr), slices.DeleteFunc(c.Found, isAddr)
}
