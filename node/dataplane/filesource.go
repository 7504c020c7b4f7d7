package dataplane

import (
	"fmt"

	"meshnode/balancer/proxy/relay"
	"meshnode/balancer/proxy/web"
	"meshnode/node/dataplane/files"
)

// fileSource is the root and the assets of a site as the engine wants them.
type fileSource struct {
	files.Source
	server *files.Server
	name   string
}

func newFileSource(s files.Source, by *files.Server) *fileSource {
	return &fileSource{s, by, fmt.Sprintf("%p", s.Folder)} // connections keep the folder, so its address is no other one's
}

// Name implements web.Files.
func (f *fileSource) Name() string { return f.name }

// Look implements web.Files.
func (f *fileSource) Look(path []byte) web.Presence {
	has, sure := false, true
	if f.Folder != nil {
		has, sure = f.Folder.Look(string(path))
	}
	switch {
	case has:
		return web.Present
	case f.Assets != nil && f.Assets.Look(f.App, f.Bundle, path):
		return web.MaybeAsset
	case !sure:
		return web.Unsure
	}
	return web.Absent
}

// HasPages implements web.Files.
func (f *fileSource) HasPages() bool { return f.Folder != nil }

// Find implements web.Files.
func (f *fileSource) Find(path string) bool {
	return f.Folder != nil && f.Folder.Find(path) || f.Assets != nil && f.Assets.Find(f.App, f.Bundle, path)
}

// Connect implements web.Files.
func (f *fileSource) Connect() (web.Way, error) {
	fd, err := f.server.Connect(f.Source)
	return web.Way{Side: relay.Side{FD: fd}}, err
}
