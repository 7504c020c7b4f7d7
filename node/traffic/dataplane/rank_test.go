package dataplane

import (
	"testing"

	"meshnode/store/spec"
)

func TestUnrecordedPredecessorLosesItsHost(t *testing.T) {
	old := siteApp("old", spec.Web{Hosts: []string{"a.test"}, Paths: []string{"/a"}})
	next := siteApp("next", spec.Web{Hosts: []string{"a.test"}, Paths: []string{"/a", "/b"}})
	old.Project, old.Bundle.Name = "shop", "first"
	next.Project, next.Bundle.Name = "shop", "second"
	c := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"old": old, "next": next}),
		Sources: map[string]spec.Source{"shop": {MainApp: "next"}}}
	if rankForHost(c, "old") <= rankForHost(c, "next") {
		t.Error("the predecessor ranks as high as the project's main app")
	}
}
