package supervisor

import (
	"testing"
	"time"
)

// Changing a file that matches the watch pattern restarts the worker, even in a folder created later. Other files in the same folder do
// not.
func TestFilesThatFitAPattern(t *testing.T) {
	skipIfShort(t)
	b := newBench(t)
	put(t, b.dir+"/dist/app.js")
	s := b.spec(1, "polite ready wait")
	s.Restart.Watch, s.Restart.WatchDelay = []string{b.dir + "/dist/**/*.js"}, 100*time.Millisecond
	b.start(s, StartFirst)
	b.ready(1)
	b.watching()
	for i, change := range []string{"/dist/app.js", "/dist/new/er/x.js", "/dist/new/er/x.js"} {
		put(t, b.dir+"/dist/style.css")
		put(t, b.dir+change)
		st := b.until(change, func(s Status) bool { return s.State == StateReady && s.Restarts > i })
		if st.Restarts != i+1 {
			t.Fatalf("%s: %d restarts, want %d", change, st.Restarts, i+1)
		}
	}
}
