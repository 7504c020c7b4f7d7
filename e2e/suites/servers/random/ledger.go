package random

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	registerCount = 6
	writeTime     = 400 * time.Millisecond // before a worker stores a value; most writers are in it when a fault strikes
	checkTimeout  = time.Minute
	unknownEnd    = math.MaxInt64 // of a write without a confirmation, which may take effect at any later time, or never
)

// registerEndpoints returns a writer and a reader for each register.
func registerEndpoints(port int) (all []endpoint) {
	for i := range registerCount {
		path := fmt.Sprintf("/registers/r%d", i)
		all = append(all, endpoint{port: port, path: path, kind: writer}, endpoint{port: port, path: path, kind: reader})
	}
	return all
}

// access is a read or a write of a register. No two writes have the same value.
type access struct {
	isWrite bool
	value   string
}

// ledger records what clients have seen of registers that the workers keep in a common store. It grows by about 40 entries a second, until
// the run ends.
type ledger struct {
	start time.Time

	mu        sync.Mutex // guards the fields below
	writes    int
	histories map[string][]porcupine.Operation // by register
}

func newLedger() *ledger {
	return &ledger{start: time.Now(), histories: make(map[string][]porcupine.Operation)}
}

func (l *ledger) now() int64 { return int64(time.Since(l.start)) }

// beginWrite returns a new value to write. Its outcome is unknown until confirm is called.
func (l *ledger) beginWrite(register string) (value string, confirm func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes++
	value = strconv.Itoa(l.writes)
	i := len(l.histories[register])
	write := porcupine.Operation{Input: access{isWrite: true, value: value}, Call: l.now(), Return: unknownEnd}
	l.histories[register] = append(l.histories[register], write)
	return value, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.histories[register][i].Return = l.now()
	}
}

// beginRead returns the function that records the result. A read that fails says nothing.
func (l *ledger) beginRead(register string) (record func(value string)) {
	begun := l.now()
	return func(value string) {
		l.mu.Lock()
		defer l.mu.Unlock()
		read := porcupine.Operation{Input: access{value: value}, Call: begun, Return: l.now()}
		l.histories[register] = append(l.histories[register], read)
	}
}

// check returns an error for each register whose history is not linearizable.
func (l *ledger) check() error {
	l.mu.Lock()
	histories := make(map[string][]porcupine.Operation)
	for register, history := range l.histories {
		histories[register] = dropUnseenWrites(history)
	}
	l.mu.Unlock()
	model := porcupine.Model{Init: func() any { return "" }, Step: stepRegister}
	var errs []error
	for _, register := range slices.Sorted(maps.Keys(histories)) {
		history := histories[register]
		result := porcupine.CheckOperationsTimeout(model, history, checkTimeout)
		if result != porcupine.Ok {
			errs = append(errs, fmt.Errorf("%s is not linearizable (%s)%s", register, result, l.describeStaleRead(history)))
		}
	}
	return errors.Join(errs...)
}

func stepRegister(state, input, _ any) (isPossible bool, next any) {
	a := input.(access)
	return a.isWrite || a.value == state, a.value
}

// dropUnseenWrites returns a copy without the unconfirmed writes that nobody has read. They may never have run, and each would double the
// search.
func dropUnseenWrites(history []porcupine.Operation) []porcupine.Operation {
	seen := make(map[string]bool)
	for _, o := range history {
		if a := o.Input.(access); !a.isWrite {
			seen[a.value] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(history), func(o porcupine.Operation) bool {
		return o.Return == unknownEnd && !seen[o.Input.(access).value]
	})
}

// describeStaleRead names the usual cause, if it finds it: a read of a value that a confirmed write had replaced.
func (l *ledger) describeStaleRead(history []porcupine.Operation) string {
	confirmed := make(map[string]int64)
	for _, read := range history {
		a := read.Input.(access)
		if a.isWrite {
			confirmed[a.value] = read.Return
			continue
		}
		i := slices.IndexFunc(history, func(o porcupine.Operation) bool {
			return o.Input.(access).isWrite && o.Call > confirmed[a.value] && o.Return < read.Call
		})
		if i >= 0 {
			at := l.start.Add(time.Duration(read.Call)).UTC().Format("15:04:05.000")
			later := history[i].Input.(access).value
			return fmt.Sprintf(": %q was read at %s, after the later write of %q was confirmed", a.value, at, later)
		}
	}
	return ""
}

func visitWriter(v visit) error {
	value, confirm := v.clients.ledger.beginWrite(v.to.path)
	_, err := v.send(http.MethodPut, fmt.Sprintf("?ms=%d", writeTime.Milliseconds()), value)
	if err != nil {
		return err
	}
	confirm()
	return nil
}

func visitReader(v visit) error {
	record := v.clients.ledger.beginRead(v.to.path)
	value, err := v.get("")
	if err != nil {
		return err
	}
	record(string(value))
	return nil
}
