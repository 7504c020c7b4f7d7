package web

import (
	"bytes"

	"meshnode/balancer"
)

// Files are the files of a site, which come before what its workers answer.
type Files interface {
	// Name distinguishes these files from all others, including the site's former release.
	Name() string
	// Look tells whether there is a file for a path, as it stands in a request. It does not wait for a disk.
	Look(path []byte) Presence
	// Find tells the same where Look is unsure. It waits for the disk, within a limit.
	Find(path string) bool
	// HasPages reports whether a path may stand for a file of another name, such as index.html.
	HasPages() bool
	// Connect connects to the server that answers with the files. It does not block.
	Connect() (Way, error)
}

// Presence is whether a site has a file.
type Presence uint8

// The presences.
const (
	Absent Presence = iota
	Present
	Unsure     // Unsure: only the disk can tell.
	MaybeAsset // MaybeAsset is Unsure for a file that is the same whichever release a client is meant for.
)

// kindFiles is the kind of a target that answers with files. The balancer does not place it.
const kindFiles balancer.Kind = 255

// connectToFiles gives the request to the server that answers with the site's files; false means that the workers have to answer.
func (x *exchange) connectToFiles() bool {
	files := x.site.Files
	to := target{app: x.site.App, Target: balancer.Target{Kind: kindFiles, ID: files.Name()}}
	if up := x.c.s.take(to); up != nil {
		x.give(up)
		return true
	}
	way, err := files.Connect()
	return err == nil && x.use(to, way) == nil
}

// recheckAssets takes a request that has waited away from the workers if a deploy or rollback has made its file an asset meanwhile.
func (x *exchange) recheckAssets() bool {
	_, target, _ := bytes.Cut(x.head, []byte(" "))
	end := bytes.IndexAny(target, "? ")
	if end < 0 || x.site.Files.Look(target[:end]) != MaybeAsset {
		return false
	}
	x.about.sources.recheck = false
	x.release(balancer.DoneInfo{})
	x.find(string(target[:end]))
	return true
}

// find asks the disk for a file, in a goroutine of its own: a disk may hang, and the loop serves other sites.
func (x *exchange) find(path string) {
	c, life, files := x.c, x.life, x.site.Files
	if !c.s.e.start(func() {
		has := files.Find(path)
		c.s.loop.Run(func() {
			if x.life != life {
				return
			}
			if !has || !x.connectToFiles() {
				x.place()
			}
			c.wake()
		})
	}) {
		x.fail(noWorkerHere())
	}
}
