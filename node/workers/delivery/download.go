package delivery

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"runtime"
	"time"

	"meshnode/node/host/processes/tool"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// download fetches one bundle (a release's packed files) and unpacks it into dir. Delivery.mu guards state.
type download struct {
	delivery   *Delivery
	app        spec.App // one of the apps that use the bundle
	dir        string
	packedOnly bool // fetch without unpacking
	done       chan struct{}
	cancel     context.CancelFunc
	state      api.Delivery
}

const (
	minRetryDelay = time.Second
	maxRetryDelay = 30 * time.Second
	// maxPackedRetryDelay applies to packed-only downloads, which no worker waits for.
	maxPackedRetryDelay = 5 * time.Minute
)

// runAfter first waits for prev, a cancelled download that may still rename the same folder.
func (dl *download) runAfter(ctx context.Context, prev *download) {
	if prev != nil {
		<-prev.done
	}
	dl.runWithRetries(ctx)
	dl.delivery.mu.Lock()
	defer dl.delivery.mu.Unlock()
	if close(dl.done); dl.delivery.inFlight[dl.dir] == dl {
		delete(dl.delivery.inFlight, dl.dir)
	}
}

func (dl *download) runWithRetries(ctx context.Context) {
	wait := minRetryDelay
	for {
		err := dl.fetchAndUnpack(ctx)
		if ctx.Err() != nil {
			return
		}
		dl.updateState(func(s *api.Delivery) {
			if s.Ready, s.Error = err == nil, ""; err != nil {
				s.Error = err.Error()
			}
		})
		if err == nil && dl.packedOnly {
			dl.delivery.log.Info("the files of a release are kept for later", "app", dl.app.Name, "release", dl.app.Release)
			return
		}
		if err == nil {
			select {
			case dl.delivery.arrived <- struct{}{}:
			default:
			}
			dl.delivery.log.Info("the files of a release are here", "app", dl.app.Name, "release", dl.app.Release, "path", dl.dir)
			return
		}
		dl.delivery.log.Warn("the files of a release are not here yet, trying again", "app", dl.app.Name, "release", dl.app.Release,
			"err", err)
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		limit := maxRetryDelay
		if dl.packedOnly {
			limit = maxPackedRetryDelay
		}
		wait = min(2*wait, limit)
	}
}

func (dl *download) updateState(change func(*api.Delivery)) {
	dl.delivery.mu.Lock()
	defer dl.delivery.mu.Unlock()
	change(&dl.state)
}

func (dl *download) fetchAndUnpack(ctx context.Context) error {
	name, err := bundle.ParseName(dl.app.Bundle.Name)
	if err != nil {
		return err
	}
	root, err := dl.fetchBundle(ctx, name)
	if err != nil || dl.packedOnly || pathExists(dl.dir) {
		return err
	}
	if incompatible := root.IncompatibleModules(runtime.GOOS+"/"+runtime.GOARCH, nodeVersion(ctx, root)); len(incompatible) > 0 {
		dl.updateState(func(s *api.Delivery) { s.Unfit = incompatible })
	}
	if err := dl.delivery.collector.makeRoom(dl.dir, root.Bytes); err != nil {
		return err
	}
	data := dl.delivery.Data
	to, err := data.BeforeUnpack(dl.app)
	if err != nil {
		return err
	}
	dl.updateState(func(s *api.Delivery) { s.Lost = to.Lost })
	// Donors are earlier release folders whose unchanged files can be reused.
	donors, done := dl.delivery.collector.acquireDonors(dl.app.Bundle.Project, to.Previous)
	defer done()
	// Leave half of the CPU cores to the workers.
	return dl.delivery.chunks.Unpack(ctx, name,
		bundle.Target{Dir: dl.dir, Owner: to.Owner, Group: to.Group, Concurrency: max(dl.delivery.opts.Cores/2, 1),
			Manifest: data.ParallelPath(dl.dir, appdata.ManifestsFolder), Donors: donors,
			Finish: func(dir string) error {
				return errors.Join(relocateVenvs(dir, dl.dir), data.AfterUnpack(dl.app, dir, to))
			}})
}

// nodeVersion returns the local Node.js version if known and a native module depends on it, or "". Foreign is the inherited environment.
func nodeVersion(ctx context.Context, root bundle.Root) string {
	for _, n := range root.Native {
		if n.Node == "" {
			continue
		}
		return tool.Output(ctx, "", supervisor.Foreign(), "node", "--version")
	}
	return ""
}

func pathExists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
