package control

import (
	"fmt"
	"testing"

	"meshnode/node/api"
	"meshnode/store/spec"
)

func TestStandbyWarningQuotesAFewServersUntilOneServes(t *testing.T) {
	app := spec.App{Name: "db"}
	app.Service.Serves = "postgres-primary"
	apps := spec.NewApps(map[string]spec.App{"db": app})
	all := make(map[string]api.LocalStatus)
	for i := range maxReasonsPerWarning + 1 {
		all[fmt.Sprint("h", i)] = api.LocalStatus{Progress: map[string]api.NodeProgress{"db": {Standby: "replica"}},
			Workers: []api.WorkerStatus{{App: "db", Status: api.WorkerStandby}, {App: "web", Status: api.WorkerReady}}}
	}
	equal(t, "all stand by", summaries(standbyWarnings(all, apps)),
		[]string{"no_instance_serves: db: no instance accepts connections (h0: replica; h1: replica; h2: replica)"})
	all["h0"] = api.LocalStatus{Workers: []api.WorkerStatus{{App: "db", Status: api.WorkerReady}}}
	equal(t, "one serves", summaries(standbyWarnings(all, apps)), nil)
	all["h1"].Progress["db"] = api.NodeProgress{Standby: "two primaries: " + "h0 is newer"}
	equal(t, "two primaries", summaries(standbyWarnings(all, apps)),
		[]string{"two_primaries: db has two primaries, and the one on h1 gets no connections: h0 is newer"})
}
