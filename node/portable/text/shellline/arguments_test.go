package shellline

import (
	"fmt"
	"os/exec"
	"testing"
)

func TestLineKeepsItsMeaning(t *testing.T) {
	run := func(line string, args ...string) string {
		out, err := exec.CommandContext(t.Context(), "sh", append([]string{"-c", line, "sh"}, args...)...).Output()
		return fmt.Sprint(string(out), err)
	}
	for _, line := range []string{"false;", "echo a; false ; ", "false; # note", "(echo a; false)", "{ echo a; }", "false &&",
		"if true; then echo a; fi", "for i in 1; do echo $i; done >&2", "case a in a) echo a;; esac", "cat <<E\na\nE", `echo a\`,
		"echo 'a;' && false", "A=$(false)", "echo ${A:-b} 2>&1", "if true; then false; fi>/dev/null"} {
		got, want := run(PassArguments(line, false)), run(line)
		if got != want {
			t.Errorf("%q gives %q, and in sh %q", line, got, want)
		}
	}
	if run(PassArguments("true && echo a;", true), "b  c") != run("echo a 'b  c'") {
		t.Error("the argument does not reach the last command")
	}
	for _, line := range []string{"a && b", "A=1 node a.js --port ${PORT} 2>&1", `a "b;"`} {
		if PassArguments(line, false) != line+` "$@"` {
			t.Errorf("the stored command of %q has changed", line)
		}
	}
}
