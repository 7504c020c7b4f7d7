package project

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/node/api"
	"meshnode/node/bundle"
)

// cacheKept is how long the cache of a folder stays after its last deploy.
const cacheKept = 30 * 24 * time.Hour

// ChunkCache returns the file below cache that remembers the chunks of a folder; empty where the user has no cache folder. It
// removes the old files of other folders.
func ChunkCache(cache, root string) string {
	dir := filepath.Join(cache, "meshnode")
	if !filepath.IsAbs(dir) {
		return ""
	}
	all, _ := filepath.Glob(filepath.Join(dir, "chunks-*"))
	for _, path := range all {
		if info, err := os.Lstat(path); err == nil && time.Since(info.ModTime()) > cacheKept {
			_ = os.Remove(path) // the next deploy tries again
		}
	}
	return filepath.Join(dir, "chunks-"+bundle.NameOf([]byte(root)).String())
}

// Uploader brings chunks to a node.
type Uploader struct {
	Client *api.Client
	Codec  *bundle.Codec
	DryRun bool          // it only counts
	Sent   atomic.Uint64 // bytes
	// Progress is told how much was sent, when an upload takes long.
	Progress func(sent uint64)

	once     sync.Once
	sending  chan struct{} // holds one for each request that is under way
	reported atomic.Int64  // when, in nanoseconds of Unix time
}

// Limits of an upload. On a slow line, more or larger requests would only wait for each other, and show no progress.
const (
	maxSending     = 4
	maxBody        = 1 << 20
	reportInterval = 5 * time.Second
)

// send brings packed chunks to the node.
func (u *Uploader) send(ctx context.Context, body []byte) error {
	u.once.Do(func() {
		u.sending = make(chan struct{}, maxSending)
		u.reported.Store(time.Now().UnixNano())
	})
	if !u.DryRun {
		u.sending <- struct{}{} // the others end with ctx
		defer func() { <-u.sending }()
		if _, err := api.Ask(ctx, u.Client, api.OpKeepChunks, api.Blob(body)); err != nil {
			return err
		}
	}
	sent, last, now := u.Sent.Add(uint64(len(body))), u.reported.Load(), time.Now().UnixNano()
	if u.Progress != nil && !u.DryRun && time.Duration(now-last) >= reportInterval && u.reported.CompareAndSwap(last, now) {
		u.Progress(sent)
	}
	return nil
}

// Missing asks which chunks the node lacks.
func (u *Uploader) Missing(ctx context.Context, names []bundle.Name) ([]bundle.Name, error) {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = name.String()
	}
	answer, err := api.Ask(ctx, u.Client, api.OpMissingChunks, api.ChunkNames{Names: texts})
	if err != nil {
		return nil, err
	}
	lacked := make([]bundle.Name, len(answer.Names))
	for i, text := range answer.Names {
		if lacked[i], err = bundle.ParseName(text); err != nil {
			return nil, err
		}
	}
	return lacked, nil
}

// Keep sends the chunks that the node lacks.
func (u *Uploader) Keep(ctx context.Context, chunks []bundle.Chunk) error {
	names := make([]bundle.Name, len(chunks))
	for i, chunk := range chunks {
		names[i] = chunk.Name
	}
	lacked, err := u.Missing(ctx, names)
	if err != nil {
		return err
	}
	missing := make(map[bundle.Name]bool, len(lacked))
	for _, name := range lacked {
		missing[name] = true
	}
	var body []byte
	send := func() error {
		if len(body) == 0 {
			return nil
		}
		err := u.send(ctx, body)
		body = nil
		return err
	}
	for i, chunk := range chunks {
		if !missing[names[i]] {
			continue
		}
		delete(missing, names[i]) // it may be there twice
		packed := u.Codec.Pack(chunk)
		if len(body)+len(packed.Data) > maxBody {
			if err := send(); err != nil {
				return err
			}
		}
		body = bundle.AppendFrame(body, packed)
	}
	return send()
}
