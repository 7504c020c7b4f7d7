package control

import (
	"testing"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
)

const newestFeature = feature.Feature(feature.Current)

func TestHowServersThatAreDownCount(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.setOthers(member("a", mesh.Failed))
		equal(t, "current", f.cluster.Supports(newestFeature), true)
		must(t, f.cluster.Require(newestFeature, "do it"))

		f.setOthers(mesh.Member{Name: "a", Status: mesh.Left}, mesh.Member{Name: "b", ID: "b-tmp12345678", Status: mesh.Failed})
		equal(t, "gone", f.cluster.Supports(newestFeature), true)
		must(t, f.cluster.Require(newestFeature, "do it"))

		f.setOthers(mesh.Member{Name: "a", Status: mesh.Failed, Level: int(feature.Current - 1)})
		equal(t, "older", f.cluster.Supports(newestFeature), false)
		wantError(t, f.cluster.Require(newestFeature, "do it"), api.CodeOutdated, "a runs an older version")
	})
}

func TestOnlyANewerFormatWaitsForAllServers(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.setOthers(mesh.Member{Name: "a", Status: mesh.Failed, Level: int(feature.Oldest - 1)})
		must(t, f.cluster.RequireFormat(int(feature.Oldest)))

		f.setOthers(mesh.Member{Name: "a", Status: mesh.Alive, Level: int(feature.Oldest)})
		wantError(t, f.cluster.RequireFormat(int(feature.Oldest+1)), api.CodeOutdated, "a runs an older version")
	})
}

func TestServerThatGossipForgotHoldsBackOnlyAutomaticChanges(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.cluster.Node, f.cluster.ID = "h9", "h9-9" // the store's only server becomes a peer
		f.cluster.SetMembers(nil)
		equal(t, "level", f.cluster.Level(), feature.Oldest)
		must(t, f.cluster.Require(newestFeature+1, "do it"))
	})
}
