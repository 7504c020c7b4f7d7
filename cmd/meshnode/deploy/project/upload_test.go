package project

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
)

func socketClient(t *testing.T, routes ...api.Route) *api.Client {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "unix", t.TempDir()+"/s")
	if err != nil {
		t.Fatal(err)
	}
	server, served := api.NewServer(api.Options{Routes: routes, Access: api.Access{Caller: api.SocketCaller}}), make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	client := api.NewClient(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", l.Addr().String())
	})
	t.Cleanup(func() {
		client.Close()
		if err := errors.Join(server.Close(), <-served); err != nil {
			t.Error(err)
		}
	})
	return client
}

func TestUploader(t *testing.T) {
	codec, err := bundle.NewCodec(1)
	if err != nil {
		t.Fatal(err)
	}
	// Random bytes do not shrink, so these need two requests.
	random, chunks := rand.NewChaCha8([32]byte{}), make([]bundle.Chunk, api.MaxBlob/bundle.MaxChunk+2)
	var names []bundle.Name
	for i := range chunks {
		data := make([]byte, bundle.MaxChunk)
		_, _ = random.Read(data)
		chunks[i] = bundle.Chunk{Name: bundle.NameOf(data), Data: data}
		names = append(names, chunks[i].Name)
	}
	bodies := make(chan []byte, len(chunks))
	client := socketClient(t, api.OpMissingChunks.Handle(func(_ context.Context, _ api.Request, in api.ChunkNames) (api.ChunkNames, error) {
		return api.ChunkNames{Names: in.Names[1:]}, nil
	}), api.OpUploadChunks.Handle(func(_ context.Context, _ api.Request, in api.Blob) (api.None, error) {
		bodies <- slices.Clone(in)
		return api.None{}, nil
	}))
	u, dry := &Uploader{Client: client, Codec: codec}, &Uploader{Client: client, Codec: codec, DryRun: true}
	chunks = slices.Concat(chunks, chunks[1:2])
	err = errors.Join(dry.Upload(t.Context(), chunks), u.Upload(t.Context(), chunks), u.Upload(t.Context(), chunks[:1]))
	if err != nil || len(bodies) != 2 {
		t.Fatalf("got %v and %d requests, want 2", err, len(bodies))
	}
	body := slices.Concat(<-bodies, <-bodies)
	frames, err := bundle.ParseFrames(body)
	if err != nil || !slices.EqualFunc(frames, names[1:], func(p bundle.Packed, name bundle.Name) bool { return p.Name == name }) {
		t.Errorf("got %d chunks, %v; want each missing one once", len(frames), err)
	}
	if want := uint64(len(body)); u.Sent.Load() != want || dry.Sent.Load() != want {
		t.Errorf("counted %d bytes, and %d in a dry run; want %d", u.Sent.Load(), dry.Sent.Load(), want)
	}
}

// The data of these chunks fits one request, but not together with the last chunk's frame header.
func TestUploadCountsFrameHeaders(t *testing.T) {
	codec, err := bundle.NewCodec(1)
	if err != nil {
		t.Fatal(err)
	}
	random, header := rand.NewChaCha8([32]byte{}), len(bundle.AppendFrame(nil, bundle.Packed{}))
	var chunks []bundle.Chunk
	for room := api.MaxBlob; room > 0; {
		data := make([]byte, min(room-header+1, 10_000))
		_, _ = random.Read(data)
		chunk := bundle.Chunk{Name: bundle.NameOf(data), Data: data}
		chunks, room = append(chunks, chunk), room-header-len(codec.Pack(chunk).Data)
	}
	client := socketClient(t,
		api.OpMissingChunks.Handle(func(_ context.Context, _ api.Request, in api.ChunkNames) (api.ChunkNames, error) { return in, nil }),
		api.OpUploadChunks.Handle(func(context.Context, api.Request, api.Blob) (api.None, error) { return api.None{}, nil }))
	if err := (&Uploader{Client: client, Codec: codec}).Upload(t.Context(), chunks); err != nil {
		t.Error(err)
	}
}
