package random

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// finish stops all servers at once and checks for leftovers. In about half of the runs it deletes all apps first.
func (w *world) finish() error {
	w.clients.close()
	w.t.Logf("answers: %v; clients with a cookie came to another worker %d times", w.clients.sent, w.clients.moved)
	if err := errors.Join(w.checkLosses(), w.clients.ledger.check()); err != nil {
		return err
	}
	if w.want.release%2 == 0 {
		if err := w.deleteAllApps(); err != nil {
			return err
		}
	}
	var wg sync.WaitGroup
	errs := make([]error, len(w.names))
	for i, name := range w.names {
		if slices.Contains(w.want.running(), name) {
			wg.Go(func() {
				begun := time.Now()
				errs[i] = errors.Join(w.stopServer(name), w.checkLeftoverFiles(name))
				w.t.Logf("%s stopped within %.1f s", name, time.Since(begun).Seconds())
			})
		}
	}
	wg.Wait()
	faults := errors.Join(errs...)
	for _, name := range w.names {
		if _, panics, found := strings.Cut(w.nodes[name].Output(), "panic: "); found {
			faults = errors.Join(faults, fmt.Errorf("%s: panic: %.2000s", name, panics))
		}
	}
	return faults
}

// deleteAllApps deletes all apps and checks that the servers return to their initial state.
func (w *world) deleteAllApps() error {
	if len(w.want.apps) > 0 {
		if err := w.runCLI(w.nodes[w.want.up()[0]], "delete", "all"); err != nil {
			return err
		}
	}
	clear(w.want.apps)
	if _, err := w.awaitState(settleTimeout, w.want); err != nil {
		return err
	}
	var errs []error
	for _, name := range w.want.up() {
		errs = append(errs, w.checkDescriptors(name))
	}
	return errors.Join(errs...)
}

// spareDescriptors is the number of extra descriptors per peer that a node may hold after its last app is deleted: eight spare connections
// in each direction.
const spareDescriptors = 16

func (w *world) checkDescriptors(name string) error {
	var now []string
	for begun := time.Now(); time.Since(begun) < rejoinTimeout; time.Sleep(200 * time.Millisecond) {
		if now = listDescriptors(w.nodes[name]); len(now) <= w.baseFDs+spareDescriptors*(len(w.want.running())-1) {
			return nil
		}
	}
	return fmt.Errorf("%s has %d descriptors open without an app, %d before the first one: %s%s", name, len(now), w.baseFDs, joinNames(now),
		listSockets(w.nodes[name], w.nodes[name].Inner()))
}

// checkLeftoverFiles checks that a stopped server's temporary and socket folders are empty, except for the script that Node.js workers
// load, and the purges, which outlast a restart.
func (w *world) checkLeftoverFiles(name string) error {
	var errs []error
	for _, dir := range []string{filepath.Join(w.nodes[name].Dir, "run"), filepath.Join(w.dir, "tmp-"+name)} {
		all, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for _, f := range all {
			_, socketErr := os.Lstat(filepath.Join(dir, f.Name(), "socket"))
			if strings.HasSuffix(f.Name(), ".cjs") || (f.Name() == "purges" && socketErr != nil) {
				continue
			}
			errs = append(errs, fmt.Errorf("%s leaves %s behind", name, filepath.Join(filepath.Base(dir), f.Name())))
		}
	}
	return errors.Join(errs...)
}
