package node

import (
	"slices"
	"strings"

	"meshnode/mesh"
	"meshnode/node/address"
	"meshnode/store/spec"
)

// maxUnservedNames limits the apps that a warning names.
const maxUnservedNames = 3

// maxLinkedServers is the largest cluster in which each server has the load records of all. In a larger one only a minority counts apps.
const maxLinkedServers = 17

// measureReach compares the apps with the load records of this server and of the peers that it reaches.
func (n *Node) measureReach() address.Reach {
	records := [][]mesh.AppLoad{n.plane.Loads.Reported()}
	members := n.cluster.Members()
	reached := 1 // temporary servers serve, but make no majority
	for name, l := range n.cluster.Gossip.Loads() {
		if m := members[name]; m.Status == mesh.Alive && !l.Draining {
			if records = append(records, l.Apps); !m.IsTemporary() {
				reached++
			}
		}
	}
	// Raft also remembers the servers that gossip has not met since this process started.
	servers := len(n.cluster.PermanentServers())
	if len(n.cluster.Store.Servers()) > maxLinkedServers {
		if reached = 1 + len(n.cluster.PermanentOthers()); 2*reached > servers {
			return address.Reach{}
		}
	}
	return reachOf(n.cluster.State().Apps, records, 2*reached < servers)
}

// reachOf takes one record, sorted by app, for each server that is reached.
func reachOf(apps spec.Apps, records [][]mesh.AppLoad, minority bool) address.Reach {
	var r address.Reach
	for app := range apps.Shared() {
		if app.Stopped || app.Job() || len(app.Listen)+len(app.Learned)+len(app.Web.Hosts)+len(app.Web.Paths) == 0 {
			continue
		}
		replicated := app.Service.Serves != "" && !app.Placement.Single() && len(app.Placement.Nodes) != 1
		r.Minority = r.Minority || replicated && minority
		healthy, ready, coming := findWorkers(app.Name, records)
		switch {
		case healthy:
			continue
		case ready: // as a last resort, of which status tells
			r.Impaired++
			continue
		case app.Tier() == spec.TierFront:
			r.Unserved++
		default:
			r.Impaired++
		}
		if !coming && len(r.Names) < maxUnservedNames { // status already tells of workers that start, crash or stand by
			r.Names = append(r.Names, app.Name)
		}
	}
	return r
}

func findWorkers(app string, records [][]mesh.AppLoad) (healthy, ready, coming bool) {
	for _, loads := range records {
		i, found := slices.BinarySearchFunc(loads, app, func(l mesh.AppLoad, name string) int { return strings.Compare(l.App, name) })
		if found {
			coming, ready = true, ready || loads[i].Ready > 0
			healthy = healthy || loads[i].Ready > 0 && !loads[i].Hung
		}
	}
	return healthy, ready, coming
}
