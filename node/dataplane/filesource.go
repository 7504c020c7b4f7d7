package dataplane

import (
	"fmt"
	"maps"
	"slices"

	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/proxy/web"
	"meshnode/balancer/proxy/web/cache"
	"meshnode/balancer/proxy/web/http1"
	"meshnode/node/dataplane/files"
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

func (f *fileSource) Find(path string) bool {
	return f.Folder != nil && f.Folder.Find(path) || f.Assets != nil && f.Assets.Find(f.App, f.Bundle, path)
}

func (f *fileSource) Connect() (web.WorkerConn, error) {
	fd, err := f.server.Connect(f.Source)
	return web.WorkerConn{Side: relay.Side{FD: fd}}, err
}

func (f *fileSource) Shelf() *cache.Shelf { return f.shelf }

func (f *fileSource) Read(path, version string) (web.File, error) {
	c, err := f.Folder.Read(path, version, cache.MaxBody)
	file := web.File{Body: c.Body, Version: c.Version, Lifetime: c.Lifetime}
	for _, name := range slices.Sorted(maps.Keys(c.Header)) {
		file.Headers = append(file.Headers, http1.Header{Name: []byte(name), Value: []byte(c.Header.Get(name))})
	}
	return file, err
}

func (f *fileSource) ListNeighbours(path string) (neighbours []string, isAppFile bool) {
	if f.Assets == nil || f.Folder != nil && f.Folder.Find(path) {
		return nil, false
	}
	return f.Assets.ListNeighbours(f.App, path)
}
