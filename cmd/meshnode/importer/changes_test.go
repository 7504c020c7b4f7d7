package importer

import (
	"path/filepath"
	"testing"
)

// manualSteps maps typical configurations in testdata to the number of manual steps left after the import, not counting filling in the
// apps' commands.
var manualSteps = map[string]int{
	"apex.conf": 0, "by-path.conf": 2, "cdn.conf": 0, "certbot.conf": 0, "chat.conf": 0, "compose.conf": 0, "cors.conf": 1, "debian.conf": 0, "django.conf": 0, "docker.conf": 2, "express.conf": 0,
	"flask.conf": 1, "headers.conf": 1, "hidden.conf": 0, "kernels.conf": 1, "laravel.conf": 1, "login.conf": 0, "loopback.conf": 0, "maintenance.conf": 0, "moved.conf": 0, "nextjs.conf": 0, "nuxt.conf": 0,
	"office.conf": 0, "php.conf": 1, "prefixes.conf": 2, "rails.conf": 0, "registry.conf": 1, "socket.conf": 0, "socketio.conf": 1, "spa-api.conf": 0, "staging.conf": 0, "static.conf": 0, "tenants.conf": 0,
	"uploads.conf": 0, "vault.conf": 0, "webhooks.conf": 1, "websocket.conf": 2, "www.conf": 0,
	"docker.caddy": 2, "handle-path.caddy": 0, "matchers.caddy": 2, "one-line.caddy": 0, "php.caddy": 1, "redirect.caddy": 0, "snippets.caddy": 1, "spa.caddy": 0, "staff.caddy": 0, "tools.caddy": 0, "wildcard.caddy": 1,
}

// In three of four cases, a move from NGINX or Caddy leaves at most two manual steps.
func TestChangesByHand(t *testing.T) {
	few := 0
	for name, want := range manualSteps {
		path, err := filepath.Abs(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		r, err := Read(Source{Path: path})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		left := len(todo(r))
		if left != want {
			t.Errorf("%s leaves %d things to do, not %d: %v", name, left, want, r.Notes)
		}
		if left <= 2 {
			few++
		}
	}
	t.Logf("%d of %d configurations leave at most two things to do", few, len(manualSteps))
	if len(manualSteps) < 40 || few*4 < len(manualSteps)*3 {
		t.Errorf("%d of %d", few, len(manualSteps))
	}
}
