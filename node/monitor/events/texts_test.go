package events

import (
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

func TestEventsOfStandbyAndRollbacks(t *testing.T) {
	worker := supervisor.Worker{App: "db", Slot: 2}
	large := spec.Deployment{Project: "shop", Rollback: true}
	for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
		large.Items = append(large.Items, spec.Item{App: name, Release: 1})
	}
	failed := spec.Deployment{Items: []spec.Item{{App: "a", State: spec.Skipped, Failure: spec.Failure{Why: "it waits"}},
		{App: "b", State: spec.Failed, Failure: spec.Failure{Why: "exit 1", Node: "h1"}}}}
	for _, tt := range []struct {
		got                 api.Event
		app, text, severity string
	}{
		{DescribeStandby(worker, "", "h1"), "db", "db/2 on h1 serves", ""},
		{DescribeStandby(worker, "replica", "h1"), "db", "db/2 on h1 is on standby: replica", api.SeverityWarning},
		{describeDeployment(large, spec.Done), "shop", "the rollback of shop is done: a runs release 1, b runs release 1, " +
			"c runs release 1, d runs release 1, e runs release 1 and 1 more (see: meshnode status)", ""},
		{describeDeployment(failed, spec.Failed), "a", "the deploy of a has failed: b on h1: exit 1", api.SeverityWarning},
	} {
		if tt.got.App != tt.app || tt.got.Text != tt.text || tt.got.Severity != tt.severity {
			t.Errorf("got %+v, want %q of %s with severity %q", tt.got, tt.text, tt.app, tt.severity)
		}
	}
}
