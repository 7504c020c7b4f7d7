package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/supervisor/tool"
	"meshnode/store/spec"
)

// pack carries out the build, takes the files of a project, and brings those to the node that it lacks.
func (f *deployFlags) pack(ctx context.Context, c *console, client *api.Client, p *project) (spec.Bundle, error) {
	made := spec.Bundle{}
	// One request ahead of the parallel ones: a caller that may not deploy is refused once, and before the build.
	if _, err := api.Ask(ctx, client, api.OpMissingChunks, api.ChunkNames{}); err != nil {
		return made, err
	}
	for _, app := range p.apps {
		made.Build = cmp.Or(made.Build, app.Bundle.Build)
	}
	made.Build = f.buildOr(made.Build)
	if err := f.carryOut(ctx, c, p, made.Build); err != nil {
		return made, err
	}
	codec, err := bundle.NewCodec(runtime.NumCPU())
	if err != nil {
		return made, err
	}
	up := uploader{client: client, codec: codec, dryRun: f.dryRun}
	progress := quarters{c: c, what: filepath.Base(p.root)}
	result, err := bundle.Pack(ctx, bundle.Source{Dir: p.root, From: originOf(filepath.Join(p.root, p.within)), Start: p.follows, Node: tool.Word(ctx, p.root, c.environ, "node", "--version"),
		Secrets: p.secrets, Keep: up.keep, Missing: up.missing, Cache: c.chunkCache(p.root), Progress: progress.show})
	if err != nil {
		return made, err
	}
	for _, note := range result.Notes {
		c.say("warning: %s", note)
	}
	c.say("%s: %s, %s; %s %s to travel", filepath.Base(p.root), plural(result.Files, "file"), humanBytes(uint64(result.Bytes)),
		humanBytes(up.sent.Load()), map[bool]string{false: "had", true: "would have"}[f.dryRun])
	made.Name, made.Files, made.Bytes = result.Name.String(), result.Files, result.Bytes
	made.Revision = tool.Word(ctx, p.root, c.environ, "git", "describe", "--always", "--dirty", "--abbrev=12", "--exclude=*")
	return made, nil
}

// cacheKept is how long the cache of a folder stays after its last deploy.
const cacheKept = 30 * 24 * time.Hour

// chunkCache returns the file that remembers the chunks of a folder; empty where the user has no cache folder. It
// removes the old files of other folders.
func (c *console) chunkCache(root string) string {
	dir := filepath.Join(cmp.Or(c.variable("XDG_CACHE_HOME"), filepath.Join(c.variable("HOME"), ".cache")), "meshnode")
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

// uploader brings chunks to a node.
type uploader struct {
	client *api.Client
	codec  *bundle.Codec
	dryRun bool          // it only counts
	sent   atomic.Uint64 // bytes
}

// missing asks which chunks the node lacks.
func (u *uploader) missing(ctx context.Context, names []bundle.Name) ([]bundle.Name, error) {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = name.String()
	}
	answer, err := api.Ask(ctx, u.client, api.OpMissingChunks, api.ChunkNames{Names: texts})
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

// keep sends the chunks that the node lacks.
func (u *uploader) keep(ctx context.Context, chunks []bundle.Chunk) error {
	names := make([]bundle.Name, len(chunks))
	for i, chunk := range chunks {
		names[i] = chunk.Name
	}
	lacked, err := u.missing(ctx, names)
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
		var err error
		if !u.dryRun {
			_, err = api.Ask(ctx, u.client, api.OpKeepChunks, api.Blob(body))
		}
		u.sent.Add(uint64(len(body)))
		body = nil
		return err
	}
	for i, chunk := range chunks {
		if !missing[names[i]] {
			continue
		}
		delete(missing, names[i]) // it may be there twice
		packed := u.codec.Pack(chunk)
		if len(body)+len(packed.Data)+64 > api.MaxBlob {
			if err := send(); err != nil {
				return err
			}
		}
		body = bundle.AppendFrame(body, packed)
	}
	return send()
}

// quarters says how far something large is, four times.
type quarters struct {
	c    *console
	what string
	said int64
}

// largeEnough is from which size on somebody wants to know (bytes).
const largeEnough = 64 << 20

func (q *quarters) show(done, total int64) {
	if part := done * 4 / max(total, 1); part > q.said && part < 4 && total >= largeEnough {
		q.said = part
		q.c.say("%s: %s of %s packed", q.what, humanBytes(uint64(done)), humanBytes(uint64(total)))
	}
}
