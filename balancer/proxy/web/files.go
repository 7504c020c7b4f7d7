package web

import (
	"bytes"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/cache"
	"meshnode/balancer/proxy/web/http1"
)

// Files provides a site's static files, which take precedence over its workers.
type Files interface { //nolint:interfacebloat // a site has one source of files, which the engine asks all of this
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
	// Shelf returns where the files of the site's folder are kept in memory, or nil.
	Shelf() *cache.Shelf
	// Read returns a file of that folder, unless it still has the given version. It may block.
	Read(path, version string) (File, error)
	// ListNeighbours reports whether Find has found a file of another release that the app's workers have served. It then returns the
	// nearest file of each release that serves now, as far as they have any. It does not block.
	ListNeighbours(path string) (neighbours []string, isAppFile bool)
}

// File is the response for a static file. Headers is nil for one that is not to be kept in memory.
type File struct {
	Headers  []http1.Header
	Body     []byte
	Version  string
	Lifetime time.Duration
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

// maxLoadWait is how long a request waits for its file to be read and compressed.
const maxLoadWait = time.Second

func loadFile(files Files, path string) <-chan struct{} {
	return files.Shelf().Load(path, func(version string) (cache.Response, error) {
		f, err := files.Read(path, version)
		switch {
		case err != nil:
			return cache.Response{}, err
		case f.Version == version:
			return cache.Response{IsUnchanged: true, Lifetime: f.Lifetime}, nil
		case f.Headers == nil:
			return cache.Response{Version: f.Version, Lifetime: f.Lifetime}, nil
		}
		return toStored(f.Headers, f.Body, f.Version, f.Lifetime), nil
	})
}

// findStoredFile returns nil unless the file is in memory, and was seen on the disk within its lifetime.
func findStoredFile(files Files, path []byte) *cache.Entry {
	shelf := files.Shelf()
	if shelf.IsEmpty() {
		return nil
	}
	e, isDue := shelf.Get(path)
	if isDue {
		loadFile(files, string(path))
	}
	return e
}

// sendFile serves a file that the site's folder has, from memory if it can be kept there.
func (x *exchange) sendFile(path []byte) {
	c, gen, files := x.client, x.gen, x.site.Files
	if files.Shelf() == nil || !x.info.usesStore || findStoredFile(files, path) != nil {
		x.sendFileFromDisk()
		return
	}
	name, since := string(path), time.Now()
	loaded := loadFile(files, name)
	if loaded == nil { // more files are asked for than fit, and compressing each again would only add to that
		x.info.sources.sparesCPU = true
		x.sendFileFromDisk()
		return
	}
	resume := func() {
		if x.gen == gen {
			x.sendLoadedFile(name, since)
			c.wake()
		}
	}
	if !c.shard.engine.tryGo(func() { awaitLoad(loaded); c.shard.loop.Run(resume) }) {
		x.fail(refuseNoneFree())
	}
}

func awaitLoad(loaded <-chan struct{}) {
	select {
	case <-loaded:
	case <-time.After(maxLoadWait):
	}
}

func (x *exchange) sendLoadedFile(path string, since time.Time) {
	r := &x.client.shard.req
	e := x.site.Files.Shelf().GetLoaded(path, since)
	if e == nil || r.ParseWithLimit(x.rawReq[:x.bodyStart], http1.MaxInternal) != nil {
		x.sendFileFromDisk()
		return
	}
	r.Minor = x.info.minor
	if !x.serveStored(e, r) {
		x.sendFileFromDisk()
	}
}

func (x *exchange) sendFileFromDisk() {
	if !x.connectToFiles() {
		x.dispatch()
	}
}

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
	request := keptRequest{site: x.site, client: x.info.client, raw: bytes.Clone(x.rawReq), path: path}
	if !c.shard.engine.tryGo(func() {
		found := files.Find(path)
		neighbours, isAppFile := files.ListNeighbours(path)
		var headers []http1.Header
		if found && isAppFile {
			headers, found = c.shard.engine.askAboutKept(request, neighbours)
		}
		c.shard.loop.Run(func() {
			switch {
			case x.gen != gen:
				return
			case !found:
				x.dispatch()
			case isAppFile:
				x.info.sources.appHeaders = headers
				x.sendFileFromDisk()
			default:
				x.sendFile([]byte(path))
			}
			c.wake()
		})
	}) {
		x.fail(refuseNoneFree())
	}
}
