package api

import "strings"

// Purge says that what an app has cached under a tag is outdated.
type Purge struct {
	Tag   uint64 `json:"tag"`             // a hash of its name
	At    int64  `json:"at"`              // when it was made, in Unix microseconds
	Grace uint32 `json:"grace,omitempty"` // for how many seconds a worker may still serve it while it renews it
}

// Purges is what one server has for another.
type Purges struct {
	Node string             `json:"node"`
	Apps map[string][]Purge `json:"apps"`
}

// PurgeRequest names what to drop from an app's caches. Without paths and tags, that is everything.
type PurgeRequest struct {
	Paths []string `json:"paths,omitempty"`
	Tags  []string `json:"tags,omitempty"`
}

// PurgeResult says which servers have a purge.
type PurgeResult struct {
	App     string   `json:"app"`     // the app whose caches were purged
	Servers int      `json:"servers"` // how many have confirmed it
	Behind  []string `json:"behind"`  // those that are up and have not; they follow when they can be reached
}

func (r PurgeRequest) note(audit *draft) {
	audit.note("paths", strings.Join(r.Paths, " "))
	audit.note("tags", strings.Join(r.Tags, " "))
}
