package node

import (
	"slices"
	"strings"

	"meshnode/mesh"
	"meshnode/node/address"
	"meshnode/store/spec"
)

const maxUnservedNames = 3

// maxLinkedServers is the largest cluster in which every server has the load records (per-app worker status) of all others. In a larger
// cluster, a server counts unserved apps only when it cannot reach a majority.
const maxLinkedServers = 17

// measureReach finds the apps that this server cannot serve, locally or through a peer. The result decides where visitors go.
func (n *Node) measureReach() address.Reach {
	reach := n.measureWorkerReach()
	reach.Unserved += n.plane.CountClosedSitePorts()
	return reach
}

func (n *Node) measureWorkerReach() address.Reach {
	records := [][]mesh.AppLoad{n.plane.Loads.Reported()}
	members := n.cluster.Members()
	reachable := 1 // temporary servers do not count towards a majority
	for name, l := range n.cluster.Gossip.Loads() {
		if m := members[name]; m.Status == mesh.Alive && !l.Draining {
			if records = append(records, l.Apps); !m.IsTemporary() {
				reachable++
			}
		}
	}
	// Raft also knows the servers that gossip has not seen since this process started.
	servers := len(n.cluster.PermanentServers())
	if len(n.cluster.Store.Servers()) > maxLinkedServers {
		if reachable = 1 + len(n.cluster.PermanentPeers()); 2*reachable > servers {
			return address.Reach{}
		}
	}
	return computeReach(n.cluster.State().Apps, records, 2*reachable < servers)
}

// computeReach counts the apps that have clients but no healthy worker. records holds one load record, sorted by app, per reachable server.
// Learned are ports that an app opened itself, Serves is the check that finds a database's primary, and TierFront means public.
func computeReach(apps spec.Apps, records [][]mesh.AppLoad, minority bool) address.Reach {
	var r address.Reach
	for app := range apps.Pointers() {
		if app.Stopped || app.Job() || len(app.Listen)+len(app.Learned)+len(app.Web.Hosts)+len(app.Web.Paths) == 0 {
			continue
		}
		replicated := app.Service.Serves != "" && !app.Placement.IsSingle() && len(app.Placement.Nodes) != 1
		r.Minority = r.Minority || replicated && minority
		healthy, ready, exists := summarizeWorkers(app.Name, records)
		switch {
		case healthy:
			continue
		case ready: // hung workers still serve as a last resort, and status already reports them
			r.Impaired++
			continue
		case app.Tier() == spec.TierFront:
			r.Unserved++
		default:
			r.Impaired++
		}
		if !exists && len(r.Names) < maxUnservedNames { // status already reports starting, crashing and standby workers
			r.Names = append(r.Names, app.Name)
		}
	}
	return r
}

func summarizeWorkers(app string, records [][]mesh.AppLoad) (healthy, ready, exists bool) {
	for _, loads := range records {
		i, found := slices.BinarySearchFunc(loads, app, func(l mesh.AppLoad, name string) int { return strings.Compare(l.App, name) })
		if found {
			exists, ready = true, ready || loads[i].Ready > 0
			healthy = healthy || loads[i].Ready > 0 && !loads[i].Hung
		}
	}
	return healthy, ready, exists
}
