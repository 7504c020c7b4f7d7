package random

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// workerStart is the record that a worker of a singleton app writes when it starts.
type workerStart struct {
	overlapped bool // another worker was still running
	at         time.Time
	node       string
	pid        int
	version    string
}

// checkSingletons checks that the workers of a singleton app never overlapped, and that jobs ran on schedule.
func (w *world) checkSingletons() error {
	for _, f := range features() {
		if !f.singleton {
			continue
		}
		all, err := w.readStarts(f.name)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(all, func(s workerStart) bool { return s.overlapped }); i >= 0 {
			return fmt.Errorf("two workers of %s at once: %+v", f.name, all[max(i-3, 0):i+1])
		}
		if f.jobInterval > 0 && slices.Contains(w.want.serving(), f.name) {
			if err := errors.Join(checkJobOnTime(f, all), w.checkJobNotRepeated(f, all)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *world) readStarts(app string) ([]workerStart, error) {
	file, err := os.Open(filepath.Join(w.dir, app+".notes"))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var out []workerStart
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var s workerStart
		var how string
		var ms int64
		if _, err := fmt.Sscan(lines.Text(), &how, &ms, &s.node, &s.pid, &s.version); err != nil {
			return nil, fmt.Errorf("%s: %q: %w", app, lines.Text(), err)
		}
		s.overlapped, s.at = how == "beside", time.UnixMilli(ms)
		out = append(out, s)
	}
	return out, nil
}

func checkJobOnTime(f feature, all []workerStart) error {
	if len(all) == 0 {
		return fmt.Errorf("%s has not run yet", f.name)
	}
	if late := time.Since(all[len(all)-1].at) - f.jobInterval; late > drainTimeout {
		return fmt.Errorf("%s is started every %v, and %v late", f.name, f.jobInterval, late)
	}
	return nil
}

// checkJobNotRepeated returns an error if a job ran twice for one scheduled time, although no step interrupted, changed or moved it.
func (w *world) checkJobNotRepeated(f feature, all []workerStart) error {
	for i := 1; i < len(all); i++ {
		first, again := all[i-1].at, all[i].at
		if again.Truncate(f.jobInterval).Equal(first.Truncate(f.jobInterval)) &&
			!slices.ContainsFunc(w.history, func(d stepRecord) bool {
				o, _ := findOperation(d.Do)
				return d.begun.Before(again) && (d.settled.IsZero() || d.settled.After(first.Add(-f.jobInterval))) &&
					(slices.Contains(groupMembers(d.On), f.name) || d.At == f.name || o.outage)
			}) &&
			len(w.history) > 0 &&
			w.history[0].begun.Before(first) &&
			!w.lostQuorumSince(first) {
			return fmt.Errorf("%s ran twice for one time of its clock: %+v", f.name, all[i-1:i+1])
		}
	}
	return nil
}
