package scale

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/traffic"
)

// diskMB returns a folder's disk usage. Shared blocks are counted once per file.
func diskMB(t *testing.T, dir string) (mb int) {
	t.Helper()
	out, _ := exec.CommandContext(t.Context(), "du", "-s", "-B1000000", dir).Output() // files may vanish meanwhile
	if _, err := fmt.Sscan(string(out), &mb); err != nil {
		t.Fatal(err)
	}
	return mb
}

// TestAtScaleDeploys deploys 1 GB in 50,000 files, and then ten times with one changed file. The files shrink to half
// when they are compressed; node_modules shrink to a third.
func TestAtScaleDeploys(t *testing.T) {
	l, nodes := scaleCluster(t, 1)
	deployRepeatedly(t, l, nodes[0], func() int { return diskMB(t, nodes[0].Dir) })
}

// TestAtScaleDeploysOnXFS does the same on a file system whose copies share blocks.
func TestAtScaleDeploysOnXFS(t *testing.T) {
	l, _ := scaleCluster(t, 1)
	n := l.AddHost().Prepare()
	l.MountDisk("xfs", n.Dir, 8<<10)
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	usedMB := func() int {
		var s unix.Statfs_t
		if err := unix.Statfs(n.Dir, &s); err != nil {
			t.Fatal(err)
		}
		return int(s.Blocks-s.Bfree) * int(s.Bsize) / 1e6
	}
	empty := usedMB()
	deployRepeatedly(t, l, n, func() int { return usedMB() - empty })
}

func deployRepeatedly(t *testing.T, l *lab.Lab, n *lab.Node, usedMB func() int) {
	t.Helper()
	dir, random, noise := t.TempDir(), rand.NewChaCha8([32]byte{}), make([]byte, 7500)
	path := func(i int) string { return fmt.Sprintf("/node_modules/m%d/f%d.js", i/25, i) }
	for i := range 50_000 {
		_, _ = random.Read(noise) // it never fails
		fixture.WriteFile(t, dir+path(i), strings.Repeat(base64.StdEncoding.EncodeToString(noise), 2))
	}
	fixture.WriteFile(t, dir+"/meshnode.yaml", "apps:\n  - {name: site, root: ., listen: 8080}\n")
	t.Logf("the folder: %d MB", diskMB(t, dir))
	for i := range 11 {
		text := fmt.Sprint("version ", i)
		fixture.WriteFile(t, dir+path(i*4000), text)
		before := n.CPU()
		wall, cpu := timeCommand(t, n, "deploy", dir)
		disk := usedMB()
		t.Logf("deploy %d: %v; CPU of the verb %v, of the server %v; the data folder has %d MB",
			i, wall, cpu, (n.CPU() - before).Round(time.Millisecond), disk)
		if err := traffic.CheckAnswer(t, l.Client(true), n.URL(8080, path(i*4000)), "", text); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAtScaleSmallDisk deploys 40 MB twelve times in a row onto a disk that has room for four copies beside its reserve.
func TestAtScaleSmallDisk(t *testing.T) {
	l, _ := scaleCluster(t, 1)
	n, dir, noise := l.AddHost().Prepare(), t.TempDir(), make([]byte, 40<<20)
	l.MountMemory(n.Dir, 256+4*40)
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // it never fails
	fixture.WriteFile(t, dir+"/large", string(noise))
	fixture.WriteFile(t, dir+"/meshnode.yaml", "apps:\n  - {name: site, root: ., listen: 8080}\n")
	for i := range 12 {
		fixture.WriteFile(t, dir+"/version", fmt.Sprint(i))
		timeCommand(t, n, "deploy", dir)
	}
	t.Logf("the data folder has %d MB", diskMB(t, n.Dir))
}
