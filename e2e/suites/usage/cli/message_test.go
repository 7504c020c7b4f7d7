package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// A mistake in a command gives one clear error line and the right exit code, and changes nothing.
func TestVerbMistakes(t *testing.T) {
	lab.Beside(t)
	l, nodes := suite.StartThree(t)
	n := nodes[1]
	r := n.Run("start", filepath.Join(t.TempDir(), "sever.js"))
	suite.ExpectErrorLine(t, r.Code, r.Err, "sever.js")
	r = n.Run("start", "-n", "broken", lab.App(t, "crash.js"))
	if r.Code != 1 || !strings.Contains(r.Err, "the database is not configured") {
		t.Errorf("a script that crashes at once: exit %d\n%s", r.Code, r.Err)
	}
	t.Log(r.Err)
	n.Must("delete", "broken")
	r = n.Run("reload", "wbe")
	suite.ExpectErrorLine(t, r.Code, r.Err, `"web"`)
	r = n.Run("relaod", "web")
	suite.ExpectErrorLine(t, r.Code, r.Err, "reload")
	r = n.Run("scale", "web", "-worker", "3")
	if r.Code != 1 {
		t.Errorf("a mistyped flag: exit %d\n%s", r.Code, r.Err)
	}
	if by, err := lab.Many(l.Client(true), n.URL(3000, "/"), 50, 4); err != nil {
		t.Errorf("the app was disturbed: %v, %v", by, err)
	}
}

// An app that was stopped is shown as stopped, refuses connections, and starts again by its name.
func TestStoppedAppIsKept(t *testing.T) {
	lab.Beside(t)
	l, nodes := suite.StartThree(t)
	nodes[0].Must("stop", "web")
	ws, err := nodes[1].Workers()
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range ws {
		if w.Status != "stopped" || w.PID != 0 {
			t.Errorf("after stop: %+v", w)
		}
	}
	if len(ws) != 6 {
		t.Errorf("list shows %d workers of the stopped app, want 6", len(ws))
	}
	lab.Eventually(t, 5*time.Second, func() error {
		if a, err := lab.Get(l.Client(true), nodes[2].URL(3000, "/")); err == nil {
			return fmt.Errorf("still served by %s", a.Who())
		}
		return nil
	})
	nodes[2].Must("start", "web")
	if _, err := lab.Many(l.Client(true), nodes[1].URL(3000, "/"), 20, 4); err != nil {
		t.Errorf("after start: %v", err)
	}
}
