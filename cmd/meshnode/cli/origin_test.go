package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"testing"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/store/spec"
)

func TestDeployFindsItsAppAmongMany(t *testing.T) {
	c := &console{dir: t.TempDir(), out: io.Discard, errs: io.Discard}
	apps, status := api.Apps{}, api.Status{}
	for i := range spec.MaxApps {
		app := spec.App{Name: fmt.Sprint("app", i)}
		app.Command, app.Bundle.Project = []string{"node"}, app.Name
		if i == 900 {
			app.Bundle.Name = project.Origin(c.dir)
		} else if i%2 == 0 {
			app.Bundle.Name = "/elsewhere"
		}
		apps[app.Name], status.Apps = app, append(status.Apps, api.AppStatus{App: app.Name})
	}
	projects := api.ListProjects(&spec.Cluster{Apps: spec.NewApps(apps)}, func(b spec.Bundle) string { return b.Name })
	projects.Level = feature.Current
	client := socketClient(t, always(api.OpStatus, status), always(api.OpApps, apps), always(api.OpProjects, projects))
	names, err := identity.FindDeployedApps(t.Context(), client, identity.Query{Dir: c.dir, Name: "guess"})
	if fmt.Sprint(names) != "[app900]" {
		t.Errorf("found %q: %v", names, err)
	}
}

// socketClient returns the client of a node that answers only the given routes.
func socketClient(t *testing.T, routes ...api.Route) *api.Client {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	server := api.NewServer(api.Options{Routes: routes, Access: api.Access{Caller: api.SocketCaller}})
	go func() { _ = server.Serve(l) }()
	client := api.NewClient(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", l.Addr().String())
	})
	t.Cleanup(func() {
		client.Close()
		_ = server.Close()
	})
	return client
}
