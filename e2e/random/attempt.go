package random

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// attempt is a run whose failure is an answer, and not the end of the test that wants it.
type attempt struct {
	testing.TB
	dirs []string

	mu      sync.Mutex
	said    strings.Builder
	failed  error
	cleanup []func()
}

// try carries out steps on servers of their own, and returns the steps up to the first failed check, that check, and what the servers said.
func try(t testing.TB, steps []Step) (taken []Step, said string, failed error) {
	a := &attempt{TB: t}
	over := make(chan struct{})
	go func() { // Fatal ends the goroutine, not the test
		defer close(over)
		defer a.clean()
		n, err := run(a, steps)
		taken = steps[:n]
		if err != nil {
			a.Error(err)
		}
	}()
	<-over
	return taken, a.said.String(), a.failed
}

func (a *attempt) clean() {
	for i := len(a.cleanup) - 1; i >= 0; i-- {
		a.cleanup[i]()
	}
	for _, dir := range a.dirs {
		_ = os.RemoveAll(dir)
	}
}

// Cleanup implements testing.TB.
func (a *attempt) Cleanup(f func()) { a.cleanup = append(a.cleanup, f) }

// TempDir implements testing.TB. The folder goes with the attempt: there may be many.
func (a *attempt) TempDir() string {
	dir, err := os.MkdirTemp("", "meshnode-random-")
	if err != nil {
		a.Fatal(err)
	}
	a.dirs = append(a.dirs, dir)
	return dir
}

// Failed implements testing.TB.
func (a *attempt) Failed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.failed != nil
}

// Log implements testing.TB. A line is shown at once, so that one can follow the steps; what has more is the output of a server, and kept.
func (a *attempt) Log(args ...any) {
	text := strings.TrimSuffix(fmt.Sprintln(args...), "\n")
	if !strings.Contains(text, "\n") {
		a.TB.Log(text)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.said.WriteString(text + "\n")
}

// Logf implements testing.TB.
func (a *attempt) Logf(format string, args ...any) { a.Log(fmt.Sprintf(format, args...)) }

// Error implements testing.TB.
func (a *attempt) Error(args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failed = errors.Join(a.failed, errors.New(strings.TrimSuffix(fmt.Sprintln(args...), "\n")))
}

// Errorf implements testing.TB.
func (a *attempt) Errorf(format string, args ...any) { a.Error(fmt.Sprintf(format, args...)) }

// Fatal implements testing.TB.
func (a *attempt) Fatal(args ...any) {
	a.Error(args...)
	runtime.Goexit()
}

// Fatalf implements testing.TB.
func (a *attempt) Fatalf(format string, args ...any) { a.Fatal(fmt.Sprintf(format, args...)) }
