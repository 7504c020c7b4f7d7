package web

import (
	"bytes"

	"meshnode/balancer"
)

// Files provides a site's static files, which take precedence over its workers.
type Files interface {
	// Name uniquely identifies this set of files. It differs between releases of a site.
	Name() string
	// Lookup reports whether a file exists for a raw request path, without blocking on the disk.
	Lookup(path []byte) Presence
	// Find checks the disk when Lookup is unsure. It blocks for a limited time.
	Find(path string) bool
	// HasPages reports whether a path may resolve to a file with another name, such as index.html.
	HasPages() bool
	// Connect connects to the file server. It does not block.
	Connect() (WorkerConn, error)
}

// Presence indicates whether a static file exists.
type Presence uint8

// Results of a file lookup.
const (
	Absent Presence = iota
	Present
	Unsure     // Unsure requires a disk check.
	MaybeAsset // MaybeAsset is like Unsure, for an asset: a file that is identical for clients of any release.
)

// kindFiles is the target kind of a static file server. The balancer never picks it.
const kindFiles balancer.Kind = 255

// connectToFiles sends the request to the site's file server. If it returns false, the caller falls back to the workers.
func (x *exchange) connectToFiles() bool {
	files := x.site.Files
	to := target{app: x.site.App, Target: balancer.Target{Kind: kindFiles, ID: files.Name()}}
	if up := x.client.shard.getIdle(to); up != nil {
		x.sendOn(up)
		return true
	}
	conn, err := files.Connect()
	return err == nil && x.sendOnNewConn(to, conn) == nil
}

// recheckAssets diverts a queued request to the static files if a deploy or rollback has made its path an asset. It reports whether it did.
func (x *exchange) recheckAssets() bool {
	_, target, _ := bytes.Cut(x.rawReq, []byte(" "))
	end := bytes.IndexAny(target, "? ")
	if end < 0 || x.site.Files.Lookup(target[:end]) != MaybeAsset {
		return false
	}
	x.info.sources.tryFiles = false
	x.releaseClaim(balancer.DoneInfo{})
	x.findOnDisk(string(target[:end]))
	return true
}

// findOnDisk looks for the file in a goroutine, as the disk may hang. The request then resumes, unless it has ended (x.gen has changed).
func (x *exchange) findOnDisk(path string) {
	c, gen, files := x.client, x.gen, x.site.Files
	if !c.shard.engine.tryGo(func() {
		found := files.Find(path)
		c.shard.loop.Run(func() {
			if x.gen != gen {
				return
			}
			if !found || !x.connectToFiles() {
				x.dispatch()
			}
			c.wake()
		})
	}) {
		x.fail(refuseNoneFree())
	}
}
