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

// chunkAlgo pins the algorithm's version. Another version would move chunk boundaries, and all data would be transferred again.
const chunkAlgo = "fastcdc-v1.0.0"

const (
	maxBatchBytes  = 4 << 20
	maxBatchChunks = 4096
)

// Source describes a folder to pack and where to send its chunks.
type Source struct {
	Dir       string
	Start     bool     // the start command comes from package.json
	From      string   // identifies the project regardless of Dir's location; empty if unknown
	Ignore    []string // extra patterns in IgnoreFile syntax
	Secrets   []string // absolute paths of known secret files; Pack excludes these and any others it detects
	Node      string   // Node.js version that installed the modules, e.g. 20.11.1; empty if unknown
	BuildOn   string   // the -build-on flag, remembered for the next deploy
	HasOutput bool     // Dir includes the output of a build
	Kind      string   // detected project type; empty if the operator chose the command
	Built     Built
	// SkipSecretScan means that secret files were filtered out earlier, so any that remain are intentional.
	SkipSecretScan bool
	// IsLocal, if non-nil, selects files and folders that stay on this machine.
	IsLocal func(path string) bool
	// IsPrivate, if non-nil, selects small files that are returned instead of packed.
	IsPrivate func(path string) bool
	// Edit, if non-nil, returns what is packed in place of a small file's content. It gets only the files that IsEdited selects.
	Edit     func(path string, content []byte) []byte
	IsEdited func(path string) bool
	// CheckNative, if non-nil, can reject the folder because of its native code before any chunk is stored.
	CheckNative func([]NativePackage) error
	// Store receives batches of chunks and is called concurrently. It may skip chunks that it already has.
	Store func(ctx context.Context, chunks []Chunk) error
	// Cache is an optional file that records Dir's chunks between calls. It requires Missing.
	Cache string
	// Missing reports which of the cached chunks the destination lacks.
	Missing func(ctx context.Context, names []Name) ([]Name, error)
	// Progress, if non-nil, receives byte counts. It is never called concurrently.
	Progress func(done, total int64)
}

// Result describes a packed bundle.
type Result struct {
	Name    Name // name of the root chunk
	Files   int
	Bytes   int64
	Notes   []string          // warnings for the operator
	Private map[string][]byte // the files that Source.IsPrivate has selected, by path
	// NodePaths are the paths of Node.js executables installed as npm packages.
	NodePaths      []string
	YarnPnPLoaders []string
}

// Pack turns a folder into a bundle: content chunks, an index of the files, and a root chunk. It blocks until s.Store has all or fails.
func Pack(ctx context.Context, s Source) (Result, error) {
	listedAt := time.Now()
	f, err := listFiles(s.Dir, s.Ignore, s.IsLocal)
	if err != nil {
		return Result{}, err
	}
	private, err := s.selectFiles(f, listedAt)
	if err != nil {
		return Result{}, err
	}
	if f.bytes == 0 {
		return Result{}, fmt.Errorf("there are no files in %s", f.dir)
	}
	root := Root{Version: formatVersion, From: s.From, Start: s.Start, Kind: s.Kind, BuildOn: s.BuildOn, HasOutput: s.HasOutput,
		Built: s.Built, Native: findNativePackages(f, s.Node)}
	if s.CheckNative != nil {
		if err := s.CheckNative(root.Native); err != nil {
			return Result{}, err
		}
	}
	var index Index
	if index.Data, err = s.storeContents(ctx, f, listedAt); err != nil {
		return Result{}, err
	}
	for _, file := range f.files {
		if file.Mode.IsRegular() {
			root.Files, root.Bytes = root.Files+1, root.Bytes+file.Size
		}
	}
	index.Files = f.files
	name, err := s.storeIndexAndRoot(ctx, root, index)
	return Result{Name: name, Files: root.Files, Bytes: root.Bytes, Notes: f.allWarnings(), Private: private,
		NodePaths:      f.nodePaths(),
		YarnPnPLoaders: f.findPnPLoaders()}, err
}

func (s Source) storeIndexAndRoot(ctx context.Context, root Root, index Index) (Name, error) {
	data, err := json.Marshal(index)
	if err != nil {
		return Name{}, err
	}
	s.Progress = nil
	sp, splitCtx := newSplitter(ctx, s, 0)
	refs, err := sp.splitStream(splitCtx, bytes.NewReader(data))
	if err := sp.flushAndWait(splitCtx, err); err != nil {
		return Name{}, err
	}
	for _, ref := range refs {
		root.Index = append(root.Index, ref.Name)
	}
	if data, err = json.Marshal(root); err != nil {
		return Name{}, err
	}
	if len(data) > MaxChunk {
		return Name{}, errors.New("there are too many files for one bundle; leave out what the app does not need, in " + IgnoreFile)
	}
	rootChunk := Chunk{Name: NameOf(data), Data: data}
	return rootChunk.Name, s.Store(ctx, []Chunk{rootChunk})
}

// splitter splits streams into chunks, and hashes and stores them in concurrent batches.
type splitter struct {
	source      Source
	group       *errgroup.Group
	chunks      []Chunk     // the pending batch
	refs        []*ChunkRef // parallel to chunks
	batchSize   int
	done, total int64 // progress in bytes
}

// newSplitter returns a splitter and the context to pass to its methods. The caller must call flushAndWait.
func newSplitter(ctx context.Context, s Source, total int64) (*splitter, context.Context) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0) + 1) // one extra, since a goroutine may be blocked in Store
	return &splitter{source: s, group: group, total: total}, ctx
}

// splitStream chunks r. The names in the returned refs are set only after flushAndWait returns.
func (sp *splitter) splitStream(ctx context.Context, r io.Reader) (out []*ChunkRef, err error) {
	stream, err := chunkers.NewChunker(chunkAlgo, r, &chunkers.ChunkerOpts{MinSize: minChunk, NormalSize: normalChunk, MaxSize: MaxChunk})
	if err != nil {
		return nil, fmt.Errorf("cut it: %w", err)
	}
	for ctx.Err() == nil {
		data, err := stream.Next()
		if len(data) > 0 {
			ref := &ChunkRef{Size: len(data)}
			out, sp.refs = append(out, ref), append(sp.refs, ref)
			sp.chunks, sp.batchSize = append(sp.chunks, Chunk{Data: bytes.Clone(data)}), sp.batchSize+len(data)
		}
		if sp.batchSize >= maxBatchBytes || len(sp.chunks) >= maxBatchChunks {
			sp.flushBatch(ctx)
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

func (sp *splitter) flushBatch(ctx context.Context) {
	chunks, refs := sp.chunks, sp.refs
	sp.done += int64(sp.batchSize)
	sp.chunks, sp.refs, sp.batchSize = nil, nil, 0
	sp.group.Go(func() error {
		for i := range chunks {
			chunks[i].Name = NameOf(chunks[i].Data)
			refs[i].Name = chunks[i].Name
		}
		return sp.source.Store(ctx, chunks)
	})
	if sp.source.Progress != nil {
		sp.source.Progress(sp.done, sp.total)
	}
}

func (sp *splitter) flushAndWait(ctx context.Context, splitErr error) error {
	if splitErr == nil && len(sp.chunks) > 0 {
		sp.flushBatch(ctx)
	}
	return cmp.Or(sp.group.Wait(), splitErr)
}
