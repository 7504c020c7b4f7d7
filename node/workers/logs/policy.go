package logs

import (
	"path/filepath"
	"strconv"
	"strings"
)

// Defaults of a Policy.
const (
	DefaultFileBytes = 50 << 20
	DefaultKeep      = 9
	DefaultCapBytes  = 1 << 30
)

// Bounds that a policy cannot leave.
const (
	minFileBytes = 64 << 10
	minCapBytes  = 256 << 10
)

// Policy says how an app's output is kept. The zero value is the default.
type Policy struct {
	Merge     bool  `json:"Merge"`     // Merge has one file per stream for all workers of the app.
	FileBytes int64 `json:"FileBytes"` // the size at which a file turns over; 0 = DefaultFileBytes.
	Keep      int   `json:"Keep"`      // how many older files are kept beside each; 0 = DefaultKeep, negative = none.
	// CapBytes bounds all files of the app together, those being written and the custom ones too; 0 = DefaultCapBytes. The disk may set a
	// lower one.
	CapBytes int64  `json:"CapBytes"`
	Disabled bool   `json:"Disabled"` // Disabled stores nothing. Lines can still be followed.
	Private  bool   `json:"Private"`  // other users may not read the custom files.
	Custom   Custom `json:"Custom"`
}

// Custom are files in which the app's lines stand as they were printed, as PM2 keeps them: beside the stored ones. "" means none; "NULL"
// and "/dev/null" for a stream mean that nothing of it is stored at all.
type Custom struct {
	Out      string `json:"Out"`      // where standard output goes.
	Err      string `json:"Err"`      // where standard error goes.
	Combined string `json:"Combined"` // where both go.
	Exact    bool   `json:"Exact"`    // Exact leaves the number of the worker out of the names.
	Dates    string `json:"Dates"`    // a format as PM2's log_date_format has it; "" = no date.
	JSON     bool   `json:"JSON"`     // JSON writes each line as an object.
}

func (p Policy) filled() Policy {
	if p.FileBytes <= 0 {
		p.FileBytes = DefaultFileBytes
	}
	if p.Keep == 0 {
		p.Keep = DefaultKeep
	}
	if p.CapBytes <= 0 {
		p.CapBytes = DefaultCapBytes
	}
	p.Keep, p.FileBytes, p.CapBytes = max(p.Keep, 0), max(p.FileBytes, minFileBytes), max(p.CapBytes, minCapBytes)
	return p
}

// nowhere reports whether a path is one by which PM2's users say that nothing is to be kept.
func nowhere(path string) bool { return path == "NULL" || path == "/dev/null" }

// own is the custom file of one stream.
func (p Policy) own(stream string) string {
	if stream == StreamErr {
		return p.Custom.Err
	}
	return p.Custom.Out
}

// paths are the custom files of one stream of one worker.
func (p Policy) paths(slot int, stream string) []string {
	var out []string
	for _, path := range []string{p.own(stream), p.Custom.Combined} {
		if path == "" || nowhere(path) {
			continue
		}
		if !p.Merge && !p.Custom.Exact {
			end := filepath.Ext(path)
			path = strings.TrimSuffix(path, end) + "-" + strconv.Itoa(slot) + end
		}
		if len(out) == 0 || out[0] != path {
			out = append(out, path)
		}
	}
	if len(out) == 2 && out[0] > out[1] { // whoever locks several files does so in this order
		out[0], out[1] = out[1], out[0]
	}
	return out
}
