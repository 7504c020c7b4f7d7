//go:build linux && !client

package local

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

// The folders are missing, so nothing listens.
func TestServeFilesPrefersFlagsToVariables(t *testing.T) {
	dir := t.TempDir()
	set := map[string]string{"PM2_SERVE_PATH": "env", "PM2_SERVE_PORT": "81", "PORT": "83"}
	for _, tt := range []struct {
		f    FileServer
		env  map[string]string
		want string
	}{
		{FileServer{}, nil, "/x/. is served at http://localhost:8080 "},
		{FileServer{}, set, "/x/env is served at http://localhost:81 "},
		{FileServer{Folder: "flag", Port: "82"}, set, "/x/flag is served at http://localhost:82 "},
		{FileServer{}, map[string]string{"MESHNODE_WORKER": "0", "PORT": "83"}, "said nothing: there is no folder"},
		{FileServer{}, map[string]string{spec.BasicAuthUser: "ann"}, "said nothing: " + spec.ErrIncompleteAuth.Error()},
		{FileServer{User: "a", Password: "b"}, map[string]string{spec.BasicAuthUser: "ann"}, "is served"},
	} {
		printed := "said nothing"
		tt.f.Getenv, tt.f.Abs = func(name string) string { return tt.env[name] }, func(path string) string { return dir + "/x/" + path }
		tt.f.Printf = func(format string, args ...any) { printed = fmt.Sprintf(format, args...) }
		err := ServeFiles(t.Context(), tt.f)
		if got := fmt.Sprintf("%s: %v", printed, err); !strings.Contains(got, tt.want) {
			t.Errorf("with %v: got %q, want %q", tt.env, got, tt.want)
		}
	}
}
