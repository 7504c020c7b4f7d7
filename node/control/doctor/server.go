package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/tcp"
	"meshnode/node/cluster/join"
	"meshnode/node/control"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/node/traffic/dataplane"
)

// diskTimeout limits file checks, because a network file system may hang.
const diskTimeout = 2 * time.Second

const (
	minKernelMajor = 4
	minKernelMinor = 19
)

func (d *Doctor) checkLocalServer(ctx context.Context) []api.Check {
	node := d.opts.Joiner.Cluster.Node
	out := []api.Check{checkKernel(node, d.opts.Settings), checkOpenFileLimit(node), d.checkUserChange(ctx)}
	t := time.NewTimer(diskTimeout)
	defer t.Stop()
	select {
	case d.diskSem <- struct{}{}:
	case <-t.C:
		return append(out, hungDiskFinding(node))
	}
	found := make(chan appRequirements, 1)
	go func() { // may outlive this call, and blocks further file checks until it ends
		defer func() { <-d.diskSem }()
		reqs := d.collectRequirements()
		reqs.checks = append(reqs.checks, checkDataDir(node, d.opts.Folder.Dir)...)
		found <- reqs
	}()
	select {
	case reqs := <-found:
		// Unlimited returns why the workers' resource limits cannot be enforced, or nil.
		return append(append(out, reqs.checks...), reqs.checkRuntime(ctx, node, d.opts.Plane.Supervisor.Unlimited())...)
	case <-t.C:
		return append(out, hungDiskFinding(node))
	}
}

func hungDiskFinding(node string) api.Check {
	return failed("disk", node, fmt.Sprintf("the files of apps, or the data folder, on %s do not answer within %s", node, diskTimeout),
		"check for a hung network mount there: mount, dmesg")
}

// checkKernel checks the Linux version. If workers are to accept connections directly, it also lists missing kernel features.
func checkKernel(node string, s config.Settings) api.Check {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return inconclusive("kernel", node, "the kernel does not say its release: "+err.Error())
	}
	release := unix.ByteSliceToString(u.Release[:])
	if isKernelTooOld(release) {
		return failed("kernel", node, fmt.Sprintf("%s runs Linux %s, which is older than %d.%d", node, release, minKernelMajor,
			minKernelMinor), "boot it with a newer kernel")
	}
	msg := node + " runs Linux " + release
	if s.Direct {
		for _, missing := range tcp.Lacks() {
			msg += "; " + missing
		}
	}
	return passed("kernel", node, msg)
}

func isKernelTooOld(release string) bool {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil {
		return false
	}
	return major < minKernelMajor || (major == minKernelMajor && minor < minKernelMinor)
}

func checkOpenFileLimit(node string) api.Check {
	if w, tooLow := dataplane.FewDescriptors(node); tooLow {
		return warningToCheck("open files", node, w)
	}
	return passed("open files", node, "the limit on open files is high enough on "+node)
}

func checkDataDir(node, dir string) []api.Check {
	var out []api.Check
	if w, full := control.FullDiskWarning(node, dir); full {
		out = append(out, warningToCheck("disk", node, w))
	} else {
		out = append(out, passed("disk", node, fmt.Sprintf("there is room on %s for %s", node, dir)))
	}
	path := filepath.Join(dir, join.KeyFile)
	switch fi, err := os.Stat(path); {
	case err != nil: // -insecure, or no key yet
	case fi.Mode().Perm()&0o077 != 0:
		out = append(out, failed("key", node, fmt.Sprintf("other users can access the cluster key on %s: %s has mode %04o", node,
			path, fi.Mode().Perm()), "chmod 600 "+api.ShellQuote(path)))
	default:
		out = append(out, passed("key", node, fmt.Sprintf("only its owner may read %s on %s", path, node)))
	}
	return out
}

func checkJoinAddrDNS(node string, seeds []join.Seed) []api.Check {
	var out []api.Check
	for _, seed := range seeds {
		host, _, _ := net.SplitHostPort(seed.Addr)
		if _, err := netip.ParseAddr(host); err == nil {
			continue
		}
		if seed.Err == nil {
			out = append(out, passed("names", node, fmt.Sprintf("%s resolves on %s", host, node)))
			continue
		}
		reason := seed.Err.Error()
		var dnsErr *net.DNSError
		if errors.As(seed.Err, &dnsErr) {
			reason = dnsErr.Err
		}
		out = append(out, failed("names", node, fmt.Sprintf("%s cannot resolve the join address %s: %s", node, host, reason),
			"fix the name, or /etc/resolv.conf there; or give the server's IP address to -join"))
	}
	return out
}
