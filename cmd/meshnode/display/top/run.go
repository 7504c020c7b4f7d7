package top

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/dashboard"
	"meshnode/node/portable/api"
)

// Terminal is a terminal in raw mode.
type Terminal struct {
	In      io.Reader
	Out     io.Writer
	Resized <-chan api.WindowSize
}

type fetchResult struct {
	app      string
	snapshot dashboard.Snapshot
	err      error
}

// Run shows the view until ctx is done or q is pressed. The caller must then exit, because the pending key read cannot be interrupted.
func Run(ctx context.Context, source *dashboard.Source, v *View, t Terminal) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fmt.Fprint(t.Out, "\x1b[?1049h\x1b[?25l\x1b[?7l") // alternate screen, cursor hidden, wrapping off
	defer fmt.Fprint(t.Out, "\x1b[?7h\x1b[?25h\x1b[?1049l")
	keys, results, fetching := make(chan string), make(chan fetchResult, 1), false
	go readKeys(ctx, t.In, keys)
	tick := time.NewTicker(dashboard.RefreshInterval)
	defer tick.Stop()
	fetch := func() {
		if app := v.app; !fetching {
			fetching = true
			go func() {
				snapshot, err := source.Take(ctx, dashboard.Query{App: app, Step: time.Minute})
				results <- fetchResult{app, snapshot, err}
			}()
		}
	}
	for shown := []string(nil); ; {
		next := v.Lines()
		if _, err := io.WriteString(t.Out, diffScreen(shown, next)); err != nil {
			return err
		}
		shown = next
		select {
		case <-ctx.Done():
			return nil
		case size := <-t.Resized:
			v.Width, v.Height, shown = int(size.Columns), int(size.Rows), nil
		case <-tick.C:
			if fetching {
				v.staleReason = "the cluster has not answered yet; these figures are old"
			}
			fetch()
		case res := <-results:
			if fetching = false; !v.applyResult(res) {
				fetch()
			}
		case key, open := <-keys:
			if app := v.app; !open || !v.handleKey(key) {
				return nil
			} else if app != v.app {
				fetch()
			}
		}
	}
}

// applyResult updates the view. It returns false if the user has switched to another app since the fetch began.
func (v *View) applyResult(res fetchResult) bool {
	if res.err != nil {
		v.staleReason = "these figures are old: " + res.err.Error()
	} else if res.app == v.app {
		v.Snapshot, v.staleReason = res.snapshot, ""
	}
	return res.app == v.app
}

// handleKey returns false on q, Ctrl-C or Ctrl-D. The other cases are Tab, up, down, back (Esc, Backspace) and open (Enter).
func (v *View) handleKey(key string) bool {
	switch key {
	case "q", "\x03", "\x04":
		return false
	case "\t":
		v.app, v.tab, v.row = "", (v.tab+1)%numTabs, 0
	case "\x1b[A", "\x1bOA", "k":
		v.row = max(v.row-1, 0)
	case "\x1b[B", "\x1bOB", "j":
		v.row++
	case "\x1b", "\x7f":
		v.app = ""
	case "\r", "l":
		if _, rows := v.listRows(); v.tab == tabApps && v.app == "" && v.row < len(rows) {
			v.app = rows[v.row].cells[0]
			v.Snapshot = dashboard.Snapshot{Name: v.Name, Status: v.Status} // the rest is not about this app
		}
	}
	return true
}

var keyPattern = regexp.MustCompile(`(?s)\x1b[\[O][0-9;]*[A-Za-z~]|.`)

func readKeys(ctx context.Context, in io.Reader, keys chan<- string) {
	defer close(keys)
	for buf := make([]byte, 256); ; {
		n, err := in.Read(buf)
		if err != nil {
			return
		}
		for _, key := range keyPattern.FindAllString(string(buf[:n]), -1) {
			select {
			case keys <- key:
			case <-ctx.Done():
				return
			}
		}
	}
}

// diffScreen returns the terminal output that turns shown into next. It skips unchanged lines, which matters on slow links.
func diffScreen(shown, next []string) string {
	var b strings.Builder
	for i, text := range next {
		if i >= len(shown) || shown[i] != text {
			fmt.Fprintf(&b, "\x1b[%d;1H\x1b[2K%s", i+1, text)
		}
	}
	return b.String()
}
