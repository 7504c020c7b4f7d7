package tool

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestRunWordAndVersion(t *testing.T) {
	dir, env := t.TempDir(), []string{"WORD=hello"}
	// The shell reads this file as its script when it is started with the argument "version".
	t.Chdir(dir)
	script := `printf '%s' "$ANSWER"; [ "$1" = -json ] && exit "$CODE"`
	if err := os.WriteFile(filepath.Join(dir, "version"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	const good = `{"version":"1.2"}`
	for _, c := range []struct{ path, output, code, want string }{
		{"/bin/sh", good, "0", "1.2"}, {"/bin/sh", good, "1", ""}, {"/bin/sh", "{}", "0", ""}, {"sh", good, "0", ""},
	} {
		got, err := VersionOf(t.Context(), c.path, []string{"ANSWER=" + c.output, "CODE=" + c.code}, time.Minute)
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
	t.Chdir(t.TempDir())
	var out strings.Builder
	code, err := Run(t.Context(), []string{"sh", "-c", "echo $WORD; echo * >&2; exit 3"}, dir, env, &out)
	if code != 3 || err != nil || out.String() != "hello\nversion\n" {
		t.Errorf("got %d, %v, %q, want code 3 and both outputs", code, err, out.String())
	}
	if _, err := Run(t.Context(), []string{filepath.Join(dir, "missing")}, dir, env, &out); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("missing program: got %v, want ErrNotExist", err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(os.ErrClosed)
	if _, err := Run(ctx, []string{"true"}, dir, env, &out); !errors.Is(err, os.ErrClosed) {
		t.Errorf("got %v, want the context's cause", err)
	}
	for script, want := range map[string]string{"echo $WORD *": "hello version", "echo $WORD; exit 1": ""} {
		if got := Output(t.Context(), dir, env, "sh", "-c", script); got != want {
			t.Errorf("Word(%q): got %q, want %q", script, got, want)
		}
	}
}
