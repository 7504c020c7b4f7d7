package delivery

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/time/rate"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

const (
	maxResponseBytes = 256 << 10
	// maxUploads limits concurrent chunk responses. Further peers get an empty response, and retry or try another server.
	maxUploads = 3
	// With a rate limit, responses are sent in bursts of burstTime's worth of data, but at least minBurstBytes.
	burstTime       = 2 * time.Millisecond
	minBurstBytes   = 4 << 10
	maxRequestNames = 4096
)

// Routes returns the API routes through which operators upload a bundle (a release's packed files) in chunks.
func (d *Delivery) Routes() []api.Route {
	return []api.Route{
		api.OpMissingChunks.Handle(d.handleMissingChunks),
		api.OpUploadChunks.Handle(func(_ context.Context, _ api.Request, in api.Blob) (api.None, error) {
			return api.None{}, d.storeChunks(in)
		}),
	}
}

// PeerRoutes returns the API routes through which peers fetch chunks.
func (d *Delivery) PeerRoutes() []api.Route {
	return []api.Route{api.OpChunks.Handle(d.handleGetChunks).Paced(d.waitForBurst), api.OpLocalMissingChunks.Handle(d.handleMissingChunks)}
}

func parseNames(in api.ChunkNames) ([]bundle.Name, error) {
	if len(in.Names) > maxRequestNames {
		return nil, api.Errorf(api.CodeInvalid, "", "%d names at once, at most %d are allowed", len(in.Names), maxRequestNames)
	}
	out := make([]bundle.Name, len(in.Names))
	for i, text := range in.Names {
		if err := out[i].UnmarshalText([]byte(text)); err != nil {
			return nil, api.Errorf(api.CodeInvalid, "", "%v", err)
		}
	}
	return out, nil
}

func (d *Delivery) handleMissingChunks(_ context.Context, _ api.Request, in api.ChunkNames) (api.ChunkNames, error) {
	names, err := parseNames(in)
	return api.ChunkNames{Names: formatNames(d.chunks.Missing(names))}, err
}

func (d *Delivery) storeChunks(in api.Blob) error {
	chunks, err := bundle.ParseFrames(in)
	if err != nil {
		return api.Errorf(api.CodeInvalid, "try again", "%v", err)
	}
	if err := d.collector.makeRoom(d.opts.Folder, int64(len(in))); err != nil {
		return api.Errorf(api.CodeFailed, "", "%v", err)
	}
	for _, c := range chunks {
		var pathErr *os.PathError
		if err := d.chunks.Put(c); errors.As(err, &pathErr) {
			return api.Errorf(api.CodeFailed, "check the disk of that server", "keep the files on %s: %v", d.opts.Cluster.Node, err)
		} else if err != nil {
			return api.Errorf(api.CodeInvalid, "try again", "%v", err)
		}
	}
	return nil
}

func (d *Delivery) handleGetChunks(_ context.Context, r api.Request, in api.ChunkNames) (api.Blob, error) {
	names, err := parseNames(in)
	if err != nil {
		return nil, err
	}
	select {
	case d.uploadSem <- struct{}{}:
		r.OnDone(func() { <-d.uploadSem })
		return d.encodeAvailableChunks(names), nil
	default:
		return api.Blob{}, nil
	}
}

// waitForBurst waits for the rate limit and returns how many bytes to send next. Large bursts would delay responses to clients.
func (d *Delivery) waitForBurst(ctx context.Context, remaining int) (int, error) {
	limit := uploadLimit(d.opts.Cluster.State())
	if limit == rate.Inf {
		return remaining, nil
	}
	burst := max(int(float64(limit)*burstTime.Seconds()), minBurstBytes)
	d.limiter.SetLimit(limit)
	d.limiter.SetBurst(burst)
	n := min(remaining, burst)
	return n, d.limiter.WaitN(ctx, n)
}

func (d *Delivery) encodeAvailableChunks(names []bundle.Name) api.Blob {
	out := api.Blob{}
	for _, n := range names {
		p, err := d.chunks.GetPacked(n)
		if err != nil {
			continue
		}
		if len(out)+len(p.Data) >= maxResponseBytes {
			break
		}
		out = bundle.AppendFrame(out, p)
	}
	return out
}

// uploadLimit converts the cluster's deploy rate from MiB/s to bytes per second.
func uploadLimit(c *spec.Cluster) rate.Limit {
	n, err := strconv.Atoi(c.Setting(spec.SettingDeployRate))
	if err != nil || n <= 0 {
		return rate.Inf
	}
	return rate.Limit(n << 20)
}

// CheckAvailable verifies that every chunk of a bundle is on this server or a peer. Its errors are worded for the operator.
func (d *Delivery) CheckAvailable(ctx context.Context, b spec.Bundle) error {
	notFound := func() error {
		return api.Errorf(api.CodeNotFound, "deploy them again", "the files of that release are no longer on any server")
	}
	name, err := bundle.ParseName(b.Name)
	if err != nil {
		return api.Errorf(api.CodeInvalid, "", "%v", err)
	}
	var index bundle.Index
	for {
		var missing *bundle.MissingError
		if _, index, err = d.chunks.Open(name); !errors.As(err, &missing) {
			break
		}
		if d.fetchChunks(ctx, missing.Names, nil) != nil {
			return notFound()
		}
	}
	if err != nil {
		return api.Errorf(api.CodeInvalid, "deploy again", "%v", err)
	}
	lacking := d.chunks.Missing(index.Names())
	for _, m := range d.opts.Cluster.LivePeers() {
		lacking = d.missingOnPeer(ctx, m, lacking)
	}
	if len(lacking) > 0 {
		return notFound()
	}
	return nil
}

// FetchRoot returns a bundle's root (its metadata), or the zero value if that cannot be fetched quickly.
func (d *Delivery) FetchRoot(ctx context.Context, b spec.Bundle) bundle.Root {
	name, err := bundle.ParseName(b.Name)
	if b.IsZero() || err != nil {
		return bundle.Root{}
	}
	root, err := d.chunks.Root(name)
	var missing *bundle.MissingError
	if errors.As(err, &missing) {
		ctx, cancel := context.WithTimeout(ctx, d.opts.Cluster.PeerTimeout())
		defer cancel()
		if d.fetchChunks(ctx, missing.Names, nil) == nil {
			root, _ = d.chunks.Root(name)
		}
	}
	return root
}

// missingOnPeer returns the chunks among names that peer m lacks. If a request fails, its chunks count as missing.
func (d *Delivery) missingOnPeer(ctx context.Context, m mesh.Member, names []bundle.Name) (out []bundle.Name) {
	for batch := range slices.Chunk(names, maxRequestNames) {
		reqCtx, cancel := context.WithTimeout(ctx, d.opts.Cluster.PeerTimeout())
		resp, err := api.Ask(reqCtx, d.opts.Cluster.Client(m), api.OpLocalMissingChunks, api.ChunkNames{Names: formatNames(batch)})
		cancel()
		missing, parseErr := parseNames(resp)
		if err != nil || parseErr != nil {
			missing = batch
		}
		out = append(out, missing...)
	}
	return out
}
