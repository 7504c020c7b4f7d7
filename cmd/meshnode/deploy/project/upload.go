package project

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
)

const chunkCacheTTL = 30 * 24 * time.Hour

// ChunkCache returns the path of root's chunk cache file, or "" if the user has no cache folder. It also removes expired files.
func ChunkCache(cache, root string) string {
	dir := filepath.Join(cache, "meshnode")
	if !filepath.IsAbs(dir) {
		return ""
	}
	all, _ := filepath.Glob(filepath.Join(dir, "chunks-*"))
	for _, path := range all {
		if info, err := os.Lstat(path); err == nil && time.Since(info.ModTime()) > chunkCacheTTL {
			_ = os.Remove(path) // the next deploy tries again
		}
	}
	return filepath.Join(dir, "chunks-"+bundle.NameOf([]byte(root)).String())
}

// Uploader sends chunks, the content-addressed parts of a release's files, to a node.
type Uploader struct {
	Client *api.Client
	Codec  *bundle.Codec
	DryRun bool          // count bytes without sending them
	Sent   atomic.Uint64 // bytes
	// Progress, if set, is called periodically during a long upload.
	Progress func(sent uint64)

	once       sync.Once
	inFlight   chan struct{} // semaphore for requests
	lastReport atomic.Int64  // Unix nanoseconds
}

// Upload limits. On a slow link, more requests would only compete with each other and delay progress reports.
const (
	maxInFlight    = 4
	reportInterval = 5 * time.Second
)

func (u *Uploader) sendBatch(ctx context.Context, body []byte) error {
	u.once.Do(func() {
		u.inFlight = make(chan struct{}, maxInFlight)
		u.lastReport.Store(time.Now().UnixNano())
	})
	if !u.DryRun {
		u.inFlight <- struct{}{} // no select needed: cancelling ctx ends the other requests
		defer func() { <-u.inFlight }()
		if _, err := api.Ask(ctx, u.Client, api.OpUploadChunks, api.Blob(body)); err != nil {
			return err
		}
	}
	sent, last, now := u.Sent.Add(uint64(len(body))), u.lastReport.Load(), time.Now().UnixNano()
	if u.Progress != nil &&
		!u.DryRun &&
		time.Duration(now-last) >= reportInterval &&
		u.lastReport.CompareAndSwap(last, now) {
		u.Progress(sent)
	}
	return nil
}

// FindMissing returns the chunks among names that the node lacks.
func (u *Uploader) FindMissing(ctx context.Context, names []bundle.Name) ([]bundle.Name, error) {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = name.String()
	}
	resp, err := api.Ask(ctx, u.Client, api.OpMissingChunks, api.ChunkNames{Names: texts})
	if err != nil {
		return nil, err
	}
	needed := make([]bundle.Name, len(resp.Names))
	for i, text := range resp.Names {
		if needed[i], err = bundle.ParseName(text); err != nil {
			return nil, err
		}
	}
	return needed, nil
}

// Upload sends the chunks that the node lacks.
func (u *Uploader) Upload(ctx context.Context, chunks []bundle.Chunk) error {
	names := make([]bundle.Name, len(chunks))
	for i, chunk := range chunks {
		names[i] = chunk.Name
	}
	needed, err := u.FindMissing(ctx, names)
	if err != nil {
		return err
	}
	missing := make(map[bundle.Name]bool, len(needed))
	for _, name := range needed {
		missing[name] = true
	}
	var body []byte
	flush := func() error {
		if len(body) == 0 {
			return nil
		}
		err := u.sendBatch(ctx, body)
		body = nil
		return err
	}
	for i, chunk := range chunks {
		if !missing[names[i]] {
			continue
		}
		delete(missing, names[i]) // chunks may contain duplicates
		frame := bundle.AppendFrame(nil, u.Codec.Pack(chunk))
		if len(body)+len(frame) > api.MaxBlob {
			if err := flush(); err != nil {
				return err
			}
		}
		body = append(body, frame...)
	}
	return flush()
}
