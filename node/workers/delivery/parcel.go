package delivery

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/host/tool"
	"meshnode/node/supervisor"
	"meshnode/node/text/foldername"
	"meshnode/store/spec"
)

// parcel is one folder that is to be here, or only what it is made of. The delivery's lock guards its state.
type parcel struct {
	d      *Delivery
	app    spec.App // app is one that runs on it.
	dir    string
	packed bool // packed: no folder is made of it.
	done   chan struct{}
	cancel context.CancelFunc
	state  api.Delivery
}

// Waits between two attempts.
const (
	firstAgain = time.Second
	lastAgain  = 30 * time.Second
	// packedAgain is lastAgain where no worker waits for the files.
	packedAgain = 5 * time.Minute
)

// runAfter waits for the end of a cancelled attempt at the same folder, which may still rename it, and then runs.
func (p *parcel) runAfter(ctx context.Context, before *parcel) {
	if before != nil {
		<-before.done
	}
	p.run(ctx)
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	if close(p.done); p.d.making[p.dir] == p {
		delete(p.d.making, p.dir)
	}
}

// run makes the folder, and tries for as long as it is wanted.
func (p *parcel) run(ctx context.Context) {
	wait := firstAgain
	for {
		err := p.make(ctx)
		if ctx.Err() != nil {
			return
		}
		p.set(func(s *api.Delivery) {
			if s.Ready, s.Error = err == nil, ""; err != nil {
				s.Error = err.Error()
			}
		})
		if err == nil && p.packed {
			p.d.log.Info("the files of a release are kept for later", "app", p.app.Name, "release", p.app.Release)
			return
		}
		if err == nil {
			select {
			case p.d.arrived <- struct{}{}:
			default:
			}
			p.d.log.Info("the files of a release are here", "app", p.app.Name, "release", p.app.Release, "path", p.dir)
			return
		}
		p.d.log.Warn("the files of a release are not here yet, trying again", "app", p.app.Name, "release", p.app.Release, "err", err)
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		limit := lastAgain
		if p.packed {
			limit = packedAgain
		}
		wait = min(2*wait, limit)
	}
}

func (p *parcel) set(change func(*api.Delivery)) {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	change(&p.state)
}

func (p *parcel) make(ctx context.Context) error {
	name, err := bundle.ParseName(p.app.Bundle.Name)
	if err != nil {
		return err
	}
	root, err := p.fetch(ctx, name)
	if err != nil || p.packed || exists(p.dir) {
		return err
	}
	if unfit := root.Unfit(runtime.GOOS+"/"+runtime.GOARCH, nodeVersion(ctx, root)); len(unfit) > 0 {
		p.set(func(s *api.Delivery) { s.Unfit = unfit })
	}
	if err := p.d.collector.makeRoom(p.dir, root.Bytes); err != nil {
		return err
	}
	owner, group, err := p.d.prepareOwner(p.app)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(p.dir), passable); err != nil {
		return err
	}
	former, err := p.d.handOvers.beginUnpacking(p.app.Name, p.dir)
	if err != nil {
		return err
	}
	if former.Folder != "" {
		lost := p.d.lost(former, p.app.Bundle.SharedPaths)
		p.set(func(s *api.Delivery) { s.Lost = lost })
	}
	donors, done := p.d.collector.donorsOf(p.app.Bundle.Project, former.Folder)
	defer done()
	// Half of the processors are left to those who serve.
	return p.d.depot.Unpack(ctx, name, bundle.Target{Dir: p.dir, Owner: owner, Group: group, Processors: max(p.d.o.Cores/2, 1),
		Ledger: p.d.beside(p.dir, ledgersFolder), Donors: donors,
		Finish: func(dir string) error {
			return errors.Join(settleEnvironments(dir, p.dir), p.makeSharedFolder(owner, group), p.linkExisting(dir, owner, group))
		}})
}

func (p *parcel) makeSharedFolder(owner, group int) error {
	if p.d.o.Isolation.IsOn() { // PrepareRights has made it, and its owner says whether its files are handed over
		return nil
	}
	return openShared(p.d.shared(p.app), owner, group)
}

// linkExisting links the shared paths that have a home already. Removing their deployed files may take long, and clients of a stop-first
// app would wait for that. It changes no home. A path that leads out of the project is refused here, before any worker is replaced.
func (p *parcel) linkExisting(dir string, owner, group int) error {
	for _, name := range p.app.Bundle.SharedPaths {
		inside, err := resolved(dir, name)
		if home := filepath.Join(p.d.shared(p.app), name); err == nil && exists(home) {
			err = errors.Join(makeFolders(dir, filepath.Dir(inside), owner, group),
				openPlace(dir, inside, home, func(s *place) error { return s.link(func(string) error { return nil }) }))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// passable is the mode of folders that workers of other users go through, and nobody looks into.
const passable = 0o711

// nodeVersion asks the Node.js of this server for its version, where that counts; "" where it is not known.
func nodeVersion(ctx context.Context, root bundle.Root) string {
	for _, n := range root.Native {
		if n.Node == "" {
			continue
		}
		return tool.Word(ctx, "", supervisor.Foreign(), "node", "--version")
	}
	return ""
}

// spare is what stays free on a disk, for logs and the configuration (bytes).
const spare = 256 << 20

// roomFor refuses what the disk cannot take, before it is full.
func roomFor(dir string, bytes int64) error {
	var s unix.Statfs_t
	for unix.Statfs(dir, &s) != nil {
		if dir = filepath.Dir(dir); dir == "/" {
			return nil // writing will tell
		}
	}
	if free := int64(s.Bavail) * s.Bsize; free < bytes+spare {
		return fmt.Errorf("%d MB of files do not fit on the disk of %s, which has %d MB free and keeps %d for logs: free some space there", bytes>>20, dir, free>>20, spare>>20)
	}
	return nil
}

// folder is where the files of an app's release are on this server. Apps that are deployed together, and run as the same user, share one.
func (d *Delivery) folder(app spec.App) string {
	name := app.Bundle.Name[:16]
	if len(app.Bundle.SharedPaths) > 0 || app.Process.User != "" || app.Process.Group != "" {
		sum := sha256.Sum256(fmt.Appendf(nil, "%q", append(slices.Clone(app.Bundle.SharedPaths), app.Process.User, app.Process.Group)))
		name += "-" + hex.EncodeToString(sum[:4])
	}
	if app.Process.ManagesCluster { // the project's other apps must not change its code
		name += "-manager"
	}
	return filepath.Join(d.o.Folder, releasesFolder, foldername.Of(app.Bundle.Project), name)
}

// shared is where those of a project's files are that belong to no release.
func (d *Delivery) shared(app spec.App) string {
	return filepath.Join(d.o.Folder, sharedFolder, foldername.Of(app.Bundle.Project))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
