package bundle

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	chunkers "github.com/PlakarKorp/go-cdc-chunkers"
	_ "github.com/PlakarKorp/go-cdc-chunkers/chunkers/fastcdc" // it is asked for by name
	"golang.org/x/sync/errgroup"
)

// chunker is how contents are cut. The version stands in its name: another one would cut elsewhere, and everything would travel once more.
const chunker = "fastcdc-v1.0.0"

// How much is handed on at once.
const (
	batchBytes  = 4 << 20
	batchChunks = 4096
)

// Source is what is to be packed.
type Source struct {
	Dir       string
	Start     bool     // Start: its package.json says what runs.
	From      string   // From names the project, wherever Dir is on a machine; empty = not known.
	Ignore    []string // Ignore holds lines as in IgnoreFile.
	Secrets   []string // Secrets are absolute paths of files that are known to hold secrets. Pack looks for more, and leaves all out.
	Node      string   // Node is the version of Node.js that its modules were installed with, such as 20.11.1; empty = not known.
	BuildOn   string   // BuildOn goes into the Root.
	HasOutput bool     // copied to the Root
	Kind      string   // Kind goes into the Root.
	// Screened says that files with secrets were left out before, so those that are there are meant to be.
	Screened bool
	// Accept may refuse the folder for its machine code, before anything is handed on; nil = it is taken.
	Accept func([]Native) error
	// Keep takes chunks, several calls at a time. What it keeps already it may drop.
	Keep func(ctx context.Context, chunks []Chunk) error
	// Cache is a file that remembers the chunks of Dir from one call to the next; empty = none. It needs Missing.
	Cache string
	// Missing returns the chunks that Keep has to be given again.
	Missing func(ctx context.Context, names []Name) ([]Name, error)
	// Progress is told how far it is, one call at a time; nil = nobody.
	Progress func(done, total int64)
}

// Result is what was packed.
type Result struct {
	Name  Name // Name of the root.
	Files int
	Bytes int64
	Notes []string // Notes are for the operator: what is not as he may think.
	// EnvFiles are the first files named .env or .env.* outside node_modules.
	EnvFiles []string
	// Nodes are the paths of Node.js programs that came as a package of npm.
	Nodes []string
	// Loaders are the paths of the files by which Yarn's Plug'n'Play finds packages.
	Loaders []string
}

// Pack makes a bundle of a folder. It blocks until Keep has all chunks, or one call of it has failed.
func Pack(ctx context.Context, s Source) (Result, error) {
	listed := time.Now()
	f, err := list(s.Dir, s.Ignore)
	if err != nil {
		return Result{}, err
	}
	if !s.Screened {
		f.dropSecrets(s.Secrets)
	}
	if f.bytes == 0 {
		return Result{}, fmt.Errorf("there are no files in %s", f.dir)
	}
	root := Root{Version: formVersion, From: s.From, Start: s.Start, Kind: s.Kind, BuildOn: s.BuildOn, HasOutput: s.HasOutput,
		Native: nativeIn(f, s.Node)}
	if s.Accept != nil {
		if err := s.Accept(root.Native); err != nil {
			return Result{}, err
		}
	}
	var x Index
	if x.Data, err = s.contents(ctx, f, listed); err != nil {
		return Result{}, err
	}
	for _, one := range f.files {
		if one.Mode.IsRegular() {
			root.Files, root.Bytes = root.Files+1, root.Bytes+one.Size
		}
	}
	x.Files = f.files
	name, err := s.finish(ctx, root, x)
	return Result{Name: name, Files: root.Files, Bytes: root.Bytes, Notes: f.all(), EnvFiles: f.envFiles(), Nodes: f.findNodes(),
		Loaders: f.findLoaders()}, err
}

// finish hands the index on, and last the root.
func (s Source) finish(ctx context.Context, root Root, x Index) (Name, error) {
	text, err := json.Marshal(x)
	if err != nil {
		return Name{}, err
	}
	s.Progress = nil
	c, cutting := newCutter(ctx, s, 0)
	pieces, err := c.cut(cutting, bytes.NewReader(text))
	if err := c.finish(cutting, err); err != nil {
		return Name{}, err
	}
	for _, p := range pieces {
		root.Index = append(root.Index, p.Name)
	}
	if text, err = json.Marshal(root); err != nil {
		return Name{}, err
	}
	if len(text) > MaxChunk {
		return Name{}, errors.New("there are too many files for one bundle; leave out what the app does not need, in " + IgnoreFile)
	}
	last := Chunk{Name: NameOf(text), Data: text}
	return last.Name, s.Keep(ctx, []Chunk{last})
}

// cutter cuts streams, and hands their chunks on in batches. Several goroutines name the chunks.
type cutter struct {
	source      Source
	work        *errgroup.Group
	chunks      []Chunk  // of the next batch
	pieces      []*Piece // one for each of chunks
	size        int
	done, total int64
}

// newCutter returns a cutter, which needs finish, and the context for its methods.
func newCutter(ctx context.Context, s Source, total int64) (*cutter, context.Context) {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(runtime.GOMAXPROCS(0) + 1) // one may wait for the receiver
	return &cutter{source: s, work: work, total: total}, ctx
}

// cut cuts one stream. Its pieces have their names once finish has returned.
func (c *cutter) cut(ctx context.Context, from io.Reader) (out []*Piece, err error) {
	stream, err := chunkers.NewChunker(chunker, from, &chunkers.ChunkerOpts{MinSize: minChunk, NormalSize: normalChunk, MaxSize: MaxChunk})
	if err != nil {
		return nil, fmt.Errorf("cut it: %w", err)
	}
	for ctx.Err() == nil {
		data, err := stream.Next()
		if len(data) > 0 {
			piece := &Piece{Size: len(data)}
			out, c.pieces = append(out, piece), append(c.pieces, piece)
			c.chunks, c.size = append(c.chunks, Chunk{Data: bytes.Clone(data)}), c.size+len(data)
		}
		if c.size >= batchBytes || len(c.chunks) >= batchChunks {
			c.flush(ctx)
		}
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, context.Cause(ctx)
}

func (c *cutter) flush(ctx context.Context) {
	chunks, pieces := c.chunks, c.pieces
	c.done += int64(c.size)
	c.chunks, c.pieces, c.size = nil, nil, 0
	c.work.Go(func() error {
		for i := range chunks {
			chunks[i].Name = NameOf(chunks[i].Data)
			pieces[i].Name = chunks[i].Name
		}
		return c.source.Keep(ctx, chunks)
	})
	if c.source.Progress != nil {
		c.source.Progress(c.done, c.total)
	}
}

// finish hands the last batch on, unless a cut has failed, and waits for all batches.
func (c *cutter) finish(ctx context.Context, failed error) error {
	if failed == nil && len(c.chunks) > 0 {
		c.flush(ctx)
	}
	return cmp.Or(c.work.Wait(), failed)
}
