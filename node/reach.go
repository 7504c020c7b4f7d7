package node

import (
	"cmp"
	"slices"
	"strings"

	"meshnode/mesh"
	"meshnode/node/traffic/address"
	"meshnode/store/spec"
)

const maxUnservedNames = 3

// sight is what a server knows of the cluster's workers.
type sight struct {
	records    [][]mesh.AppLoad // of each server that it reaches, sorted by app
	isMinority bool
	sampleSize int // how many servers of each app it follows; 0 if it follows all members
}

// canJudge reports whether an app is down if the records have no worker of it. Beyond the sample it may run where this server does not
// look, unless the server is cut off from those too.
func (s sight) canJudge(app *spec.App) bool {
	hosts := cmp.Or(len(app.Placed), len(app.Placement.Nodes))
	return s.sampleSize == 0 ||
		s.isMinority ||
		(hosts > 0 && hosts <= s.sampleSize)
}

// measureReach finds the apps that this server cannot serve, locally or through a peer. The result decides where visitors go.
func (n *Node) measureReach() address.Reach {
	reach := computeReach(n.cluster.State().Apps, n.gatherSight())
	reach.Unserved += n.plane.CountClosedSitePorts()
	return reach
}

func (n *Node) gatherSight() sight {
	seen := sight{records: [][]mesh.AppLoad{n.plane.Loads.Reported()}, isMinority: !n.cluster.Store.Status().Quorum}
	// Raft's list is the same on both sides of a split, and gossip's is not.
	if size := n.cluster.Gossip.SampleSize(); len(n.cluster.Store.Servers())-1 > size {
		seen.sampleSize = size
	}
	members := n.cluster.Members()
	for name, l := range n.cluster.Gossip.Loads() {
		isFresh := l.Link || seen.sampleSize == 0 // a member that is not followed stays alive until gossip fails it
		if members[name].Status == mesh.Alive && !l.Draining && isFresh {
			seen.records = append(seen.records, l.Apps)
		}
	}
	return seen
}

// computeReach counts the apps that have clients but no healthy worker.
// Learned are ports that an app opened itself, Serves is the check that finds a database's primary, and TierFront means public.
func computeReach(apps spec.Apps, seen sight) address.Reach {
	r := address.Reach{IsMinority: seen.isMinority}
	var sites []publicApp
	lostDatabases := make(map[string]bool) // by project; false if it has lost none of those that it has
	for app := range apps.Pointers() {
		if app.Stopped || app.Job() || len(app.Listen)+len(app.Learned)+len(app.Web.Hosts)+len(app.Web.Paths) == 0 {
			continue
		}
		if app.IsPreview() { // no pull request decides where production's visitors go
			continue
		}
		replicated := app.Service.Serves != "" && !app.Placement.IsSingle() && len(app.Placement.Nodes) != 1
		r.MayHaveOldPrimary = r.MayHaveOldPrimary || (replicated && seen.isMinority)
		healthy, ready, exists := summarizeWorkers(app.Name, seen.records)
		if !seen.canJudge(app) {
			healthy, ready = true, true
		}
		tier := app.Tier()
		if tier == spec.TierFront {
			sites = append(sites, publicApp{project: app.ProjectName(), hasWorker: ready})
		}
		if tier == spec.TierData {
			project := findOwningProject(app)
			lostDatabases[project] = lostDatabases[project] || !ready
		}
		switch {
		case healthy:
			continue
		case ready: // hung workers still serve as a last resort, and status already reports them
			r.Impaired++
			continue
		case tier == spec.TierFront:
			r.Unserved++
		default:
			r.Impaired++
		}
		if !exists && len(r.Names) < maxUnservedNames { // status already reports starting, crashing and standby workers
			r.Names = append(r.Names, app.Name)
		}
	}
	return judgeSites(r, sites, lostDatabases)
}

type publicApp struct {
	project   string
	hasWorker bool
}

// findOwningProject returns "" for a database that any app may use.
func findOwningProject(database *spec.App) string {
	if !database.IsDatabase() {
		return database.ProjectName()
	}
	id, _ := spec.ParseDatabaseID(database.Env[spec.DatabaseMark]) // the mark is always a record's name
	return id.Project
}

// judgeSites adds what the lost databases mean for the sites. A worker without its database only responds with errors.
func judgeSites(r address.Reach, sites []publicApp, lostDatabases map[string]bool) address.Reach {
	if len(sites) == 0 {
		return r
	}
	served, selfSufficient := 0, 0
	for _, site := range sites {
		hasLostOwn, hasOwn := lostDatabases[site.project]
		switch {
		case site.project != "" && hasLostOwn:
			r.WithoutDatabase++
		case !site.hasWorker:
		case site.project != "" && hasOwn:
			served, selfSufficient = served+1, selfSufficient+1
		default:
			served++
		}
	}
	r.IsUseless = served == 0
	r.ServesNone = r.IsUseless || (lostDatabases[""] && selfSufficient == 0)
	return r
}

func summarizeWorkers(app string, records [][]mesh.AppLoad) (healthy, ready, exists bool) {
	for _, loads := range records {
		i, found := slices.BinarySearchFunc(loads, app, func(l mesh.AppLoad, name string) int { return strings.Compare(l.App, name) })
		if found {
			exists, ready = true, ready || loads[i].Ready > 0
			healthy = healthy || (loads[i].Ready > 0 && !loads[i].Hung)
		}
	}
	return healthy, ready, exists
}
