package machines

import (
	"fmt"
	"strings"
	"time"

	"meshnode/e2e/lab"
)

// PassSecond returns a whole second that is after all that has happened, and before all that follows.
func (w *World) PassSecond() (moment string) {
	next := time.Now().Truncate(time.Second).Add(time.Second)
	<-time.After(time.Until(next) + 10*time.Millisecond)
	return next.UTC().Format(time.RFC3339)
}

// FindArchiveEnd returns the last moment that "db list" shows for the shop, or "".
func (w *World) FindArchiveEnd() string {
	const last = `import json, sys; print([s['until'] for d in json.load(sys.stdin) if d['app'] == 'shop-postgres'
		for s in d['archive']['spans']][-1])`
	out, err := w.Run(`meshnode db list -json | python3 -c "` + last + `"`)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(out)
}

// AwaitArchive fails unless the shop's archive reaches a moment within a minute, by itself.
func (w *World) AwaitArchive(moment string) {
	w.T.Helper()
	lab.Eventually(w.T, time.Minute, func() error {
		end := w.FindArchiveEnd()
		if end < moment {
			return fmt.Errorf("the archive ends at %q, before %s", end, moment)
		}
		return nil
	})
}
