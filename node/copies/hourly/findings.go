package hourly

import (
	"errors"
	"fmt"
	"time"

	"meshnode/node/copies"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

// failureTime outlasts a reboot of the server that has the copies.
const failureTime = 10 * time.Minute

// slowTime allows for the hour between two copies, and one more for the second.
const slowTime = 2 * time.Hour

// ListFindings reports the copies that fail, and the files that cannot have one. valuable has the projects with files worth a copy.
func (c *Copier) ListFindings(valuable map[string][]string) (found []api.Warning) {
	servers := c.places.ListServers()
	if len(servers) == 1 && servers[0] == c.Node && !c.HasBucket() {
		for project := range valuable {
			if c.Config().UsesFolder(project) {
				found = append(found, findings.NoSecondCopy.New(findings.Subject(project)))
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, r := range c.routes {
		since, problem := r.failingSince, r.problem
		if problem == nil && c.Now().Sub(r.ended) > slowTime {
			since, problem = r.ended, errors.New("a large copy is still under way")
		}
		if problem == nil || c.Now().Sub(since) < failureTime {
			continue
		}
		place := "a second server"
		if id.isOffSite {
			place = copies.BucketName
		}
		found = append(found, findings.CopyFailed.New(findings.About{Subject: id.project, Nodes: []string{c.Node}}, place,
			since.UTC().Format(time.DateTime)+" UTC", fmt.Sprintf("%.400s", problem)))
	}
	return found
}
