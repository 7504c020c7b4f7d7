package filewatch

import (
	"errors"
	"sync"

	"github.com/fsnotify/fsnotify"
)

// Watcher reports changes in the folders added to it. The caller must close it.
type Watcher struct {
	// Events is closed by Close.
	Events <-chan fsnotify.Event
	// Overflow receives a value when the kernel has dropped events.
	Overflow <-chan struct{}

	inner *fsnotify.Watcher
	wg    sync.WaitGroup
}

// Open returns a Watcher without folders.
func Open() (*Watcher, error) {
	inner, err := fsnotify.NewWatcher()
	if err != nil {
		return nil, err
	}
	overflow := make(chan struct{}, 1)
	w := &Watcher{Events: inner.Events, Overflow: overflow, inner: inner}
	// Always drain the errors: when a watched folder is renamed and removed, fsnotify sends one while holding the lock that Add needs.
	w.wg.Go(func() {
		for err := range inner.Errors {
			if errors.Is(err, fsnotify.ErrEventOverflow) && len(overflow) == 0 {
				overflow <- struct{}{}
			}
		}
	})
	return w, nil
}

// Add watches the entries of a folder.
func (w *Watcher) Add(folder string) error { return w.inner.Add(folder) }

// Close ends all watches.
func (w *Watcher) Close() error {
	defer w.wg.Wait()
	return w.inner.Close()
}
