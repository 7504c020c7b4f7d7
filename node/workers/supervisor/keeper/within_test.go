package keeper

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
)

// If the kernel or a container does not allow forking into a cgroup, the worker is started normally and then moved there.
func TestForkWithoutClone3(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.ENOSYS, syscall.EINVAL, syscall.E2BIG, syscall.EPERM} {
		dir := t.TempDir()
		procs := filepath.Join(dir, "cgroup.procs")
		if err := os.WriteFile(procs, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		group, err := os.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer group.Close()
		tries := 0
		pid, err := within(func(path string, argv []string, attr *syscall.ProcAttr) (int, error) {
			if tries++; attr.Sys.UseCgroupFD {
				return 0, &os.PathError{Op: "fork/exec", Path: path, Err: errno}
			}
			return fork(path, argv, attr)
		}, "/bin/true", []string{"true"}, &syscall.ProcAttr{Sys: &syscall.SysProcAttr{Setpgid: true, UseCgroupFD: true, CgroupFD: int(group.Fd())}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := syscall.Wait4(pid, nil, 0, nil); err != nil {
			t.Error(err)
		}
		if text, err := os.ReadFile(procs); err != nil || string(text) != strconv.Itoa(pid) || tries != 2 {
			t.Errorf("%v: the group was told %q, %v, after %d tries, want process %d", errno, text, err, tries, pid)
		}
	}
	missing := func(string, []string, *syscall.ProcAttr) (int, error) { return 0, syscall.ENOENT }
	if _, err := within(missing, "/nowhere", nil, &syscall.ProcAttr{Sys: &syscall.SysProcAttr{UseCgroupFD: true}}); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("a program that is not there: %v", err)
	}
}
