package api

import (
	"context"
	"iter"
	"maps"
	"net/url"
	"slices"

	"meshnode/store/spec"
)

// Scope limits a question to some apps, so that its cost does not grow with the others. The zero value means all apps.
// An answer may hold more than its scope: older releases ignore it.
type Scope struct {
	Limited bool     // Limited: the question is about Apps alone, which may be none.
	Apps    []string // Apps need not exist.
	Brief   bool     // Brief leaves warnings, listeners and exits out of a LocalStatus.
	Data    bool     // Data asks for LocalStatus.Data, and for the server's shared folders.
}

// Only returns the scope of everything about the named apps.
func Only(apps ...string) Scope { return Scope{Limited: true, Apps: apps} }

// Brief returns the scope of the server itself, and of the workers and the progress of the named apps.
func Brief(apps ...string) Scope { return Scope{Limited: true, Apps: apps, Brief: true} }

// DataScope returns the scope of the server itself, and of the files that apps have written there.
func DataScope() Scope { return Scope{Limited: true, Brief: true, Data: true} }

// Has reports whether an app is in the scope.
func (s Scope) Has(app string) bool { return !s.Limited || slices.Contains(s.Apps, app) }

// In yields the apps of a configuration that are in the scope.
func (s Scope) In(c *spec.Cluster) iter.Seq2[string, spec.App] {
	if !s.Limited {
		return c.Apps.All()
	}
	return func(yield func(string, spec.App) bool) {
		for _, name := range s.Apps {
			if app, ok := c.Apps.Lookup(name); ok && !yield(name, app) {
				return
			}
		}
	}
}

// maxScope is how many bytes the names may take in an address. A larger scope asks for all apps.
const maxScope = 8 << 10

func (s Scope) values() url.Values {
	v := url.Values{"limited": {"true"}, "app": s.Apps}
	if !s.Limited || len(v.Encode()) > maxScope {
		clear(v)
	}
	if s.Brief {
		v.Set("brief", "true")
	}
	if s.Data {
		v.Set("data", "true")
	}
	return v
}

func (Scope) from(r Request) (Scope, error) {
	v := r.http.URL.Query()
	return Scope{Limited: v.Has("limited"), Apps: v["app"], Brief: v.Has("brief"), Data: v.Has("data")}, nil
}

// Apps are apps by name, as the configuration has them.
type Apps map[string]spec.App

// shownTo hides the same values as a Description does.
func (a Apps) shownTo(c Caller) Apps {
	out := make(Apps, len(a))
	for name, app := range a {
		out[name] = Description{App: app}.shownTo(c).App
	}
	return out
}

// Apps returns the named apps that exist. The node asks no other server.
func (c *Client) Apps(ctx context.Context, names []string) (Apps, error) {
	scope := Only(names...)
	apps, err := Ask(ctx, c, OpApps, scope)
	if CodeOf(err) == CodeNotFound { // an older release has no such route
		return c.describeEach(ctx, scope)
	}
	maps.DeleteFunc(apps, func(name string, _ spec.App) bool { return !scope.Has(name) })
	return apps, err
}

func (c *Client) describeEach(ctx context.Context, scope Scope) (Apps, error) {
	status, err := Ask(ctx, c, OpStatus, None{})
	if err != nil {
		return nil, err
	}
	apps := Apps{}
	for _, a := range status.Apps {
		if !scope.Has(a.App) {
			continue
		}
		d, err := Ask(ctx, c, OpDescribe, None{}, a.App)
		if err != nil {
			return nil, err
		}
		apps[a.App] = d.App
	}
	return apps, nil
}
