package api

import (
	"cmp"
	"strings"
)

// AddTitles gives each finding a heading.
func AddTitles(all []Warning) {
	const isDown = "{app} is down"
	titles := map[string]string{
		FindingSlow: "{app} is slow", FindingFailing: "{app} fails", "route_failing": "{subject} fails", FindingServer: "{what}",
		FindingMajority: "The cluster has no majority", "app_failed": "{app} has failed", "crash_loop": "{app} keeps crashing",
		"app_down": isDown, "pinned_away": isDown, "no_instance_serves": isDown, "database_down": isDown,
		"files_missing": "Files of {app} are missing", "replica_failing": "{app} lacks a replica",
		"database_unprotected": "PostgreSQL would not survive one more failure", "release_worse": "The new release of {app} fails",
	}
	for i, w := range all {
		all[i].Title = cmp.Or(w.App, w.Subject, "The cluster") + " needs attention"
		if titles[w.Code] != "" {
			all[i].Title = strings.NewReplacer("{app}", w.App, "{subject}", w.Subject, "{what}", w.What).Replace(titles[w.Code])
		}
	}
}
