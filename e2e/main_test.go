package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"meshnode/e2e/lab"
)

// common is a folder for what several tests use. Every user may enter it.
var common = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "meshnode-common-")
	if err != nil {
		return "", err
	}
	return dir, os.Chmod(dir, 0o755)
})

func TestMain(m *testing.M) {
	if flag.Parse(); testing.Short() { // package smoke has the short ones
		return
	}
	if most, err := strconv.Atoi(flag.Lookup("test.parallel").Value.String()); err == nil && most > 2 && lab.Crowded() { // several clusters at a time would have too little of the processors that are left
		if err := flag.Set("test.parallel", "2"); err != nil {
			panic(err)
		}
		fmt.Println("two tests at a time: others use the processors too")
	}
	code := m.Run()
	lab.Cleanup()
	if dir, err := common(); err == nil {
		endPrograms(dir)
		_ = os.RemoveAll(dir)
	}
	if err := writeMatrix(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// endPrograms ends what still runs of the programs in a folder: some wipe their environment and leave their group, and so outlive their server where there are
// no control groups.
func endPrograms(dir string) {
	all, err := filepath.Glob("/proc/[0-9]*/exe")
	if err != nil {
		return
	}
	for _, link := range all {
		if program, err := os.Readlink(link); err != nil || !strings.HasPrefix(program, dir+"/") {
			continue
		}
		if pid, err := strconv.Atoi(strings.Split(link, "/")[2]); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		}
	}
}
