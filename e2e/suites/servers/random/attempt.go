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

// attempt is a testing.TB that records a run's failure instead of failing the enclosing test.
type attempt struct {
	testing.TB
	dirs []string

	mu      sync.Mutex
	output  strings.Builder
	failed  error
	cleanup []func()
}

// trySteps runs steps on new servers. It returns the steps up to the first failure, the servers' output, and the failure.
func trySteps(t testing.TB, steps []Step) (taken []Step, output string, failed error) {
	a := &attempt{TB: t}
	finished := make(chan struct{})
	go func() { // Fatal ends the goroutine, not the test
		defer close(finished)
		defer a.clean()
		n, err := run(a, steps)
		taken = steps[:n]
		if err != nil {
			a.Error(err)
		}
	}()
	<-finished
	return taken, a.output.String(), a.failed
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

// TempDir implements testing.TB. The folder is removed with the attempt, because a test may make many attempts.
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

// Log implements testing.TB. Single lines are logged at once to show progress. Longer text is server output, and is buffered.
func (a *attempt) Log(args ...any) {
	text := strings.TrimSuffix(fmt.Sprintln(args...), "\n")
	if !strings.Contains(text, "\n") {
		a.TB.Log(text)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.output.WriteString(text + "\n")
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
