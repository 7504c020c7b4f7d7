package machines

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"meshnode/store/spec"
)

// FIFREEZE and FITHAW of linux/fs.h.
const freezeRequest, thawRequest = 0xc0045877, 0xc0045878

// FreezeDisk makes each write to a server's data disk wait, until the result is called or the test ends.
func (w *World) FreezeDisk(server int) (thaw func()) {
	w.T.Helper()
	w.RunOn(server, "mountpoint "+spec.DatabasesFolder) // anything else would freeze this machine's disk
	folder, err := os.Open("/proc/" + w.Systemd[server-1] + "/root" + spec.DatabasesFolder)
	if err != nil {
		w.T.Fatal(err)
	}
	thaw = func() { _, _ = unix.IoctlSetInt(int(folder.Fd()), thawRequest, 0), folder.Close() } // both fail the second time
	w.T.Cleanup(thaw)
	err = unix.IoctlSetInt(int(folder.Fd()), freezeRequest, 0)
	if err != nil {
		w.T.Fatal(err)
	}
	return thaw
}

// FillDisk leaves that many MiB on a server's data disk, until the result is called.
func (w *World) FillDisk(server, leftMiB int) (free func()) {
	w.T.Helper()
	w.RunOn(server, fmt.Sprintf("cd %s; mountpoint .; fallocate -l $(($(df --output=avail -m . | tail -n 1) - %d))M ballast || true",
		spec.DatabasesFolder, leftMiB))
	return func() { w.RunOn(server, "rm "+spec.DatabasesFolder+"/ballast") }
}

// BlockReplicaPorts cuts the link between two servers for PostgreSQL, Patroni and etcd, until the result is called.
func (w *World) BlockReplicaPorts(server, other int) (open func()) {
	host := w.Lab.Host(server)
	host.Shell(`nft 'add table ip ports; add chain ip ports input { type filter hook input priority 0; }
		add rule ip ports input ip saddr %s tcp dport 25432-25435 drop; add rule ip ports input ip saddr %[1]s tcp sport 25432-25435 drop'`,
		w.Lab.Host(other).IP)
	return func() { host.Shell("nft delete table ip ports") }
}
