package packs

import (
	"archive/tar"
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/node/copies"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/bundle/backup"
)

// Folder has a folder for each project, and in that one for each server.
const Folder = "files/"

// Series is the versions of one project's files on one server.
type Series struct{ Project, Node string }

// Folder has the objects of the series.
func (s Series) Folder() string { return Folder + s.Project + "/" + s.Node + "/" }

// Version is the object with a root. Numbers order the versions of one place, whatever the clocks say.
type Version struct {
	Series
	Place  string
	Number int
	Time   time.Time
	// IsPartial is true if the server was known to have lost files.
	IsPartial bool
}

const (
	versionFormat = "%08d.%d.%t.version"
	packFormat    = "%d-%d-" // and a random part
	packSuffix    = ".pack"
)

// Object returns its name.
func (v Version) Object() string {
	return v.Folder() + fmt.Sprintf(versionFormat, v.Number, v.Time.Unix(), v.IsPartial)
}

// ListVersions returns those of one place, by series and number.
func ListVersions(c copies.Content) (versions []Version) {
	for _, object := range c.Objects {
		parts := strings.Split(object, "/")
		if len(parts) != 4 || strings.HasSuffix(object, packSuffix) {
			continue
		}
		v := Version{Series: Series{parts[1], parts[2]}, Place: c.Name}
		var second int64
		_, err := fmt.Sscanf(parts[3], versionFormat, &v.Number, &second, &v.IsPartial)
		if err == nil {
			v.Time = time.Unix(second, 0).UTC()
			versions = append(versions, v)
		}
	}
	return versions
}

// ListNewestFirst returns the versions of all places. At the same time, a server comes before the bucket.
func ListNewestFirst(listing copies.Listing) (versions []Version) {
	for _, c := range listing {
		versions = append(versions, ListVersions(c)...)
	}
	slices.SortStableFunc(versions, func(a, b Version) int { return cmp.Or(b.Time.Compare(a.Time), b.Number-a.Number) })
	return versions
}

// parsePack returns the number and the time of the version for which a pack was written. The number is 0 for another object.
func parsePack(object string) (number int, begun time.Time) {
	var second int64
	if strings.HasSuffix(object, packSuffix) {
		_, _ = fmt.Sscanf(path.Base(object), packFormat, &number, &second) // zeros for another name
	}
	return number, time.Unix(second, 0)
}

// chunk is a frame of zstd in a pack.
type chunk struct {
	Sum    bundle.Name `json:"h"`
	Pack   string      `json:"p"`
	Offset int         `json:"o"`
	Length int         `json:"l"`
}

// root is the stored JSON of a version.
type root struct {
	Paths   []backup.Path `json:"paths"`
	Missing []string      `json:"missing,omitempty"` // what could not be read
	// Index has the entries, each as a line of JSON.
	Index []chunk `json:"index"`
	// Packs has the size of each that the version needs.
	Packs map[string]int `json:"packs"`
}

// Entry is a file, a folder or a link, as backup.Writer names it.
type Entry struct {
	Name     string `json:"n"`
	Type     byte   `json:"t"`
	Link     string `json:"l,omitempty"`
	Mode     int64  `json:"m"`
	UID      int    `json:"u"`
	GID      int    `json:"g"`
	User     string `json:"un,omitempty"`
	Group    string `json:"gn,omitempty"`
	IsFound  bool   `json:"f,omitempty"`
	Size     int64  `json:"s,omitempty"`
	Modified int64  `json:"mt,omitempty"` // in Unix nanoseconds
	// Changed is the inode's time, or 0 if the file may have changed again within the same tick of that clock.
	Changed int64   `json:"ct,omitempty"`
	Chunks  []chunk `json:"c,omitempty"`
}

// newEntry leaves out the times of folders, which a restore does not set.
func newEntry(h *tar.Header) Entry {
	e := Entry{Name: h.Name, Type: h.Typeflag, Link: h.Linkname, Mode: h.Mode, UID: h.Uid, GID: h.Gid, User: h.Uname, Group: h.Gname,
		IsFound: backup.BeginsFoundData(h), Size: h.Size}
	if h.Typeflag == tar.TypeReg {
		e.Modified, e.Changed = h.ModTime.UnixNano(), h.ChangeTime.UnixNano()
	}
	return e
}

// Header returns the entry for a backup.Writer.
func (e Entry) Header() *tar.Header {
	h := &tar.Header{Name: e.Name, Typeflag: e.Type, Linkname: e.Link, Mode: e.Mode, Uid: e.UID, Gid: e.GID, Uname: e.User, Gname: e.Group,
		Size: e.Size, ModTime: time.Unix(0, e.Modified)}
	if e.IsFound {
		backup.MarkFoundData(h)
	}
	return h
}

// mapNames converts the names that are any bytes on a disk, and must be text in JSON.
func (e Entry) mapNames(convert func(string) string) Entry {
	e.Name, e.Link = convert(e.Name), convert(e.Link)
	return e
}

func quoteName(name string) string {
	quoted := strconv.Quote(name)
	return quoted[1 : len(quoted)-1]
}

func unquoteName(text string) string {
	name, _ := strconv.Unquote(`"` + text + `"`) // quoteName has made it, and the chunk's sum holds
	return name
}
