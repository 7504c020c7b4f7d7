package api

import (
	"maps"
	"slices"
)

// FileKind says how many processes can share some of an app's data.
type FileKind string

// Values of FileKind.
const (
	FileOther   FileKind = ""        // as far as is known, only one process may write it
	FileSQLite  FileKind = "sqlite"  // it has locks for the processes of one server
	FileUploads FileKind = "uploads" // each file is written once
	FileKey     FileKind = "key"     // it is written at the first start
)

// Observation is what running workers show of their state.
type Observation struct {
	// The leader's look at a new release fills these:
	Database        string `json:"database,omitempty"`        // a file that it holds open or has locked
	SharesDatabase  bool   `json:"shares_database,omitempty"` // all such files are SQLite, and other processes may open them
	DataFolder      string `json:"data_folder,omitempty"`     // one that it has made, and not filled yet
	NamedData       string `json:"named_data,omitempty"`      // files outside its release that a variable names
	HasNoPort       bool   `json:"no_port,omitempty"`
	WarnsOfSessions bool   `json:"warns_of_sessions,omitempty"`
	IsEarly         bool   `json:"early,omitempty"` // a report that matters is yet to come

	Files      map[string]FileKind `json:"files,omitempty"`   // by path of a spec.DataMap
	HasStreams bool                `json:"streams,omitempty"` // visitors have opened WebSockets or lasting event streams

	LacksPreload bool `json:"lacks_preload,omitempty"` // a ready worker runs without it, as in Bun

	// Node.js workers report these:
	HasReport       bool     `json:"report,omitempty"`
	Packages        []string `json:"packages,omitempty"` // the loaded ones that matter
	IsCommonJS      bool     `json:"commonjs,omitempty"`
	TakesWebSockets bool     `json:"websockets,omitempty"`
	HasBroker       bool     `json:"broker,omitempty"`      // it has reached Redis or NATS
	OnlyCaches      bool     `json:"only_caches,omitempty"` // and has subscribed to nothing there
	HasTimer        bool     `json:"timer,omitempty"`       // its own code has set a repeating one outside any request
}

// Add returns what both show, of the fields that every status has.
func (o Observation) Add(other Observation) Observation {
	files := maps.Collect(maps.All(o.Files))
	maps.Copy(files, other.Files)
	subscribes := o.HasBroker != o.OnlyCaches || other.HasBroker != other.OnlyCaches
	return Observation{Files: files, HasStreams: o.HasStreams || other.HasStreams, HasReport: o.HasReport || other.HasReport,
		Packages:   slices.Compact(slices.Sorted(slices.Values(slices.Concat(o.Packages, other.Packages)))),
		IsCommonJS: o.IsCommonJS || other.IsCommonJS, TakesWebSockets: o.TakesWebSockets || other.TakesWebSockets,
		HasBroker: o.HasBroker || other.HasBroker, LacksPreload: o.LacksPreload || other.LacksPreload,
		OnlyCaches: !subscribes && (o.HasBroker || other.HasBroker)}
}
