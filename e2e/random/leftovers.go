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

// finish ends all servers at once, and looks at what they leave behind. Every other time it ends all apps before.
func (w *world) finish() error {
	w.clients.close()
	w.t.Logf("answers: %v; clients with a cookie came to another worker %d times", w.clients.sent, w.clients.moved)
	if err := w.unlost(); err != nil {
		return err
	}
	if w.now.release%2 == 0 {
		if err := w.empty(); err != nil {
			return err
		}
	}
	var ends sync.WaitGroup
	out := make([]error, len(w.names))
	for i, name := range w.names {
		if slices.Contains(w.now.running(), name) {
			ends.Go(func() {
				begun := time.Now()
				out[i] = errors.Join(w.stop(name), w.files(name))
				w.t.Logf("%s stopped within %.1f s", name, time.Since(begun).Seconds())
			})
		}
	}
	ends.Wait()
	faults := errors.Join(out...)
	for _, name := range w.names {
		if _, panics, found := strings.Cut(w.nodes[name].Output(), "panic: "); found {
			faults = errors.Join(faults, fmt.Errorf("%s: panic: %.2000s", name, panics))
		}
	}
	return faults
}

// empty deletes all apps, after which the servers are to be as before the first one.
func (w *world) empty() error {
	if len(w.now.apps) > 0 {
		if err := w.verb(w.nodes[w.now.up()[0]], "delete", "all"); err != nil {
			return err
		}
	}
	clear(w.now.apps)
	if _, err := w.settled(confirming, w.now); err != nil {
		return err
	}
	var out []error
	for _, name := range w.now.up() {
		out = append(out, w.descriptors(name))
	}
	return errors.Join(out...)
}

// spareDescriptors is how many more descriptors a node may hold after its last app is deleted, for each other server: eight connections in reserve each way (count).
const spareDescriptors = 16

func (w *world) descriptors(name string) error {
	var now []string
	for begun := time.Now(); time.Since(begun) < returning; time.Sleep(200 * time.Millisecond) {
		if now = descriptors(w.nodes[name]); len(now) <= w.idle+spareDescriptors*(len(w.now.running())-1) {
			return nil
		}
	}
	return fmt.Errorf("%s has %d descriptors open without an app, %d before the first one: %s%s", name, len(now), w.idle, list(now), connections(w.nodes[name], w.nodes[name].Inner()))
}

// files looks for what a server that has stopped leaves among the temporary files, and in its folder for sockets beside the script that Node.js workers load.
func (w *world) files(name string) error {
	var out []error
	for _, dir := range []string{filepath.Join(w.nodes[name].Dir, "run"), filepath.Join(w.dir, "tmp-"+name)} {
		all, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for _, f := range all {
			if strings.HasSuffix(f.Name(), ".cjs") {
				continue
			}
			out = append(out, fmt.Errorf("%s leaves %s behind", name, filepath.Join(filepath.Base(dir), f.Name())))
		}
	}
	return errors.Join(out...)
}
