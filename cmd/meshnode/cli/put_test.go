package cli

import (
	"context"
	"fmt"
	"os"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/store/spec"
)

func TestDeployFlagsArriveInTheRequest(t *testing.T) {
	reqs := make(requests, 4)
	routes := []api.Route{capture(reqs, api.OpDeploy, api.Deployment{State: string(spec.Done)}), always(api.OpStatus, api.Status{}),
		always(api.OpMissingChunks, api.ChunkNames{}), always(api.OpProgress, allReady()), always(api.OpPreflight, nil),
		always(api.OpProjects, api.Projects{Level: feature.Current}), always(api.OpChooseNode, api.NodeChoice{}),
		api.OpDescribe.Handle(func(context.Context, api.Request, api.None) (api.Description, error) {
			return api.Description{}, api.Errorf(api.CodeNotFound, "", "there is no such app")
		}), always(api.OpMatchProduction, api.KeptAnswer{})}
	term := mockTerm(t, routes...)
	term.touch(t, "shop/server.js", "bin/node*")
	if err := os.WriteFile(term.dir+"/shop/server.js", []byte("// a server\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	term.dir += "/shop"
	for flags, want := range map[string]string{
		"":                               "shop: canary 0, 0%, settle 4, shared [], pinned false",
		"-canary 1 -settle 0":            "shop: canary 1, 0%, settle 0, shared [], pinned false",
		"-canary 99% -settle 9s -detach": "shop: canary 0, 99%, settle 0, shared [], pinned false",
		"-shared a/ -shared b -total 1":  "shop: canary 0, 0%, settle 4, shared [a b], pinned true",
		"-shared a -shared= -shared b":   "shop: canary 0, 0%, settle 4, shared [b], pinned false",
		"-stage test":                    "shop-test: canary 0, 0%, settle 4, shared [], pinned false",
		"-dry-run":                       "",

		"-shared a -total 1 -pinned=false": "shop: canary 0, 0%, settle 4, shared [a], pinned false",
	} {
		term.run(t, "deploy server.js -name shop "+flags)
		got := ""
		for _, req := range reqs.take() {
			r, _ := req.In.(api.DeployRequest)
			got += fmt.Sprintf("%s: canary %d, %d%%, settle %v, shared %v, pinned %t",
				r.Project, r.Canary, r.Share, r.Settle, r.Apps[0].Bundle.SharedPaths, r.Apps[0].Placement.Pinned)
		}
		if got != want {
			t.Errorf("%q: got %q, want %q\n%s", flags, got, want, term.errs)
		}
	}
}
