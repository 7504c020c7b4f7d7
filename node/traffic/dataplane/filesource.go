package dataplane

import (
	"fmt"
	"maps"
	"slices"

	"meshnode/balancer/relay"
	"meshnode/balancer/web"
	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
	"meshnode/node/traffic/dataplane/files"
)

// fileSource implements web.Files for the HTTP engine. It serves a site's root folder, then Assets (files kept from other releases).
type fileSource struct {
	files.Source
	server *files.Server
	name   string
	shelf  *cache.Shelf // nil without a folder
}

func newFileSource(s files.Source, server *files.Server, shelf *cache.Shelf) *fileSource {
	return &fileSource{s, server, fmt.Sprintf("%p", s.Folder), shelf} // connections keep the folder alive, so its address is unique
}

func (f *fileSource) Name() string { return f.name }

// Lookup checks for a file without waiting for the disk. If the result is not definite, the engine calls Find, which may block.
func (f *fileSource) Lookup(path []byte) web.Presence {
	exists, certain := false, true
	if f.Folder != nil {
		exists, certain = f.Folder.Peek(string(path))
	}
	switch {
	case exists:
		return web.Present
	case f.Assets != nil && f.Assets.MayServe(f.App, f.Bundle, path):
		return web.MaybeAsset
	case !certain:
		return web.Unsure
	}
	return web.Absent
}

// HasPages reports whether a path may resolve to a file with another name, such as index.html.
func (f *fileSource) HasPages() bool { return f.Folder != nil }

func (f *fileSource) Find(path string) web.Found {
	if f.Folder != nil && f.Folder.Find(path) {
		return web.Found{Exists: true}
	}
	if f.Assets == nil || !f.Assets.Find(f.App, f.Bundle, path) {
		return web.Found{}
	}
	neighbours, isAppFile := f.Assets.ListNeighbours(f.App, path)
	return web.Found{Exists: true, IsAppFile: isAppFile, Neighbours: neighbours}
}

func (f *fileSource) Connect() (web.WorkerConn, error) {
	fd, err := f.server.Connect(f.Source)
	return web.WorkerConn{Side: relay.Side{FD: fd}}, err
}

func (f *fileSource) Shelf() *cache.Shelf { return f.shelf }

func (f *fileSource) Read(path, version string) (cache.Response, error) {
	c, err := f.Folder.Read(path, version, cache.MaxBody)
	r := toResponse(c)
	r.IsUnchanged = c.Version == version
	return r, err
}

func (f *fileSource) Peek(path string, buf []byte) (cache.Response, bool) {
	c, ok := f.Folder.PeekFile(path, buf)
	return toResponse(c), ok
}

func toResponse(c files.Copy) cache.Response {
	r := cache.Response{Body: c.Body, Version: c.Version, Lifetime: c.Lifetime}
	for _, name := range slices.Sorted(maps.Keys(c.Header)) {
		r.Headers = append(r.Headers, http1.Header{Name: []byte(name), Value: []byte(c.Header.Get(name))})
	}
	return r
}
