//go:build linux && !client

package local

import (
	"cmp"
	"context"

	"meshnode/node/traffic/dataplane/files"
	"meshnode/store/spec"
)

// ServeFiles serves static files from this process until ctx is done.
func ServeFiles(ctx context.Context, f FileServer) error {
	setting := func(name string) string { return f.Getenv(files.EnvPrefix + name) }
	site := files.Site{Root: f.Abs(cmp.Or(f.Folder, setting("PATH"), ".")), SPA: f.SPA, Listing: f.Listing,
		User: f.User, Password: f.Password}.WithEnv(f.Getenv)
	if f.User+f.Password == "" {
		var err error
		if site.User, site.Password, err = spec.ReadBasicAuth(f.Getenv); err != nil {
			return err
		}
	}
	addr := ":" + cmp.Or(f.Port, setting("PORT"), "8080")
	if port := f.Getenv("PORT"); f.Getenv("MESHNODE_WORKER") != "" && port != "" { // running as a worker behind the node's proxy
		addr = "127.0.0.1:" + port
	} else {
		f.Printf("%s is served at http://localhost%s until Ctrl-C", site.Root, addr)
	}
	return site.Serve(ctx, addr)
}
