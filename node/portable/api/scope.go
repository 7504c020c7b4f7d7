package api

import (
	"context"
	"iter"
	"maps"
	"net/url"
	"slices"

	"meshnode/store/spec"
)

// Scope limits a request to some apps, to bound its cost. The zero value means all.
type Scope struct {
	Limited bool     // include only Apps, which may be empty
	Apps    []string // may name apps that do not exist
	Brief   bool     // omit warnings, listeners and exits from a LocalStatus
	Data    bool     // include which persistent folders and files the server holds
}

// Only returns a scope with full detail for the named apps.
func Only(apps ...string) Scope { return Scope{Limited: true, Apps: apps} }

// Brief returns a scope that covers the server itself, and the workers and progress of the named apps.
func Brief(apps ...string) Scope { return Scope{Limited: true, Apps: apps, Brief: true} }

// DataScope returns a scope that covers the server itself, and the files that apps have written there.
func DataScope() Scope { return Scope{Limited: true, Brief: true, Data: true} }

// Has reports whether an app is in the scope.
func (s Scope) Has(app string) bool { return !s.Limited || slices.Contains(s.Apps, app) }

// Select yields the apps of a configuration that are in the scope.
func (s Scope) Select(c *spec.Cluster) iter.Seq2[string, spec.App] {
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

const maxScopeQueryBytes = 8 << 10

// values encodes the scope as a URL query, which from decodes. A list of apps that is too long is widened to all apps.
func (s Scope) values() url.Values {
	v := url.Values{"limited": {"true"}, "app": s.Apps}
	if !s.Limited || len(v.Encode()) > maxScopeQueryBytes {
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

// Apps maps app names to their configuration.
type Apps map[string]spec.App

func (a Apps) redactFor(c Caller) Apps {
	out := make(Apps, len(a))
	for name, app := range a {
		out[name] = Description{App: app}.redactFor(c).App
	}
	return out
}

// Apps returns the named apps that exist. The node responds without contacting its peers.
func (c *Client) Apps(ctx context.Context, names []string) (Apps, error) {
	scope := Only(names...)
	apps, err := Ask(ctx, c, OpApps, scope)
	maps.DeleteFunc(apps, func(name string, _ spec.App) bool { return !scope.Has(name) }) // a long list is widened to all apps
	return apps, err
}
