package services

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"meshnode/e2e/lab"
)

// bootSystemd gives a host its own systemd. From then on the host's scripts run in systemd's namespaces.
func (d *debianLab) bootSystemd(host int) {
	d.t.Helper()
	cgroup, err := os.Open(d.newCgroup())
	if err != nil {
		d.t.Fatal(err)
	}
	defer cgroup.Close()
	c := d.Host(host).Command("bash", "-c", d.enter(host)+
		`exec unshare --pid --cgroup --ipc --uts --mount-proc --kill-child sh "$0" "$@"`,
		lab.App(d.t, "systemd.sh"), filepath.Dir(d.dir), filepath.Dir(lab.Binary(d.t)))
	c.Stderr, c.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setsid: true, UseCgroupFD: true, CgroupFD: int(cgroup.Fd())}
	if err := c.Start(); err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { _, _ = c.Process.Kill(), c.Wait() })
	lab.Eventually(d.t, time.Minute, func() error {
		pid, err := exec.Command("pgrep", "-x", "-P", strconv.Itoa(c.Process.Pid), "systemd").Output()
		if err != nil {
			return fmt.Errorf("systemd does not run on h%d: %w", host, err)
		}
		d.systemd[host] = strings.TrimSpace(string(pid))
		return nil
	})
	d.await(host, "systemctl is-system-running", "running")
}

// newCgroup creates a cgroup below the test's own, and removes it when the test ends.
func (d *debianLab) newCgroup() string {
	d.t.Helper()
	mount, err := exec.Command("findmnt", "-nf", "-t", "cgroup2", "-o", "TARGET").Output()
	if err != nil {
		d.t.Skip("systemd needs cgroups of version 2")
	}
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		d.t.Fatal(err)
	}
	_, own, _ := strings.Cut(string(groups), "0::")
	dir, err := os.MkdirTemp(filepath.Join(strings.TrimSpace(string(mount)), strings.TrimSpace(own)), "meshnode-test-")
	if err != nil {
		d.t.Skip("systemd needs a cgroup: ", err)
	}
	d.t.Cleanup(func() { // a cgroup is busy until its last process has ended
		lab.Eventually(d.t, time.Minute, func() error { return exec.Command("find", dir, "-type", "d", "-delete").Run() })
	})
	return dir
}
