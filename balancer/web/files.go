package web

import (
	"bytes"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/cache"
)

// Files provides a site's static files, which take precedence over its workers.
type Files interface { //nolint:interfacebloat // a site has one source of files, which the engine asks all of this
	// Name uniquely identifies this set of files. It differs between releases of a site.
	Name() string
	// Lookup reports whether a file exists for a raw request path, without blocking on the disk.
	Lookup(path []byte) Presence
	// Find checks the disk when Lookup is unsure. It blocks for a limited time.
	Find(path string) Found
	// HasPages reports whether a path may resolve to a file with another name, such as index.html.
	HasPages() bool
	// Connect connects to the file server. It does not block.
	Connect() (WorkerConn, error)
	// Shelf returns where the files of the site's folder are kept in memory, or nil.
	Shelf() *cache.Shelf
	// Read returns a file of that folder, unless it still has the given version. It may block.
	Read(path, version string) (cache.Response, error)
	// Peek returns a file of that folder in buf, if it fits and the kernel has it in memory. It does not block.
	Peek(path string, buf []byte) (cache.Response, bool)
}

// Found is what Find knows about a path.
type Found struct {
	Exists bool
	// IsAppFile is set for a file of another release that the app's workers have served. It needs the app's consent.
	IsAppFile bool
	// Neighbours are then the nearest file of each release that serves now, as far as they have any.
	Neighbours []string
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
		r, err := files.Read(path, version)
		if err != nil || r.Headers == nil {
			return r, err
		}
		return toStored(r), nil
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
	if loaded == nil {
		x.sendUnstoredFile(name)
		return
	}
	resume := func() {
		if x.gen == gen {
			x.sendEntry(files.Shelf().GetLoaded(name, since))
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

// sendUnstoredFile is for a site whose files do not fit into memory. Compressing each again would only add to its load.
func (x *exchange) sendUnstoredFile(path string) {
	x.info.sources.sparesCPU = true
	r, ok := x.site.Files.Peek(path, x.client.shard.scratch.file[:])
	if ok {
		r = toStored(r)
	}
	if !ok || (r.Compresses && x.site.Compress) {
		x.sendFileFromDisk()
		return
	}
	x.sendEntry(cache.NewEntry(r))
}

// sendEntry leaves the request to the file server if e is nil, or cannot answer it.
func (x *exchange) sendEntry(e *cache.Entry) {
	r := x.reparseRequest()
	if e == nil || r == nil || !x.serveStored(e, r) {
		x.sendFileFromDisk()
	}
}

// isFromNode reports whether the response, which has begun, comes from memory or from the file server.
func (x *exchange) isFromNode() bool { return x.up == nil || x.up.target.Kind == kindFiles }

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
		var given *consent
		if found.IsAppFile {
			given = c.shard.engine.askAboutKept(request, found.Neighbours)
			found.Exists = given != nil
		}
		c.shard.loop.Run(func() {
			switch {
			case x.gen != gen:
				return
			case !found.Exists:
				x.servePageOrDispatch()
			case found.IsAppFile:
				x.info.sources.consent = given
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
