package carried

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
)

func TestOrdersReachEveryPreviousProcessInTheirOrder(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "[a]")
	err := os.MkdirAll(filepath.Join(folder, "run"), 0o700)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	for _, name := range []string{"1", "2", "killed"} {
		l, err := Listen(folder)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		l.(*net.UnixListener).SetUnlinkOnClose(false)
		err = os.Rename(socketPath(folder), filepath.Join(folder, "run", socketPrefix+"-"+name)) // a process gives itself no orders
		if err != nil {
			t.Fatal(err)
		}
		if name == "killed" {
			l.Close()
		}
		heard := name
		serving.Go(func() { Serve(l, func(order string) string { heard += order; return heard }) })
	}
	Tell(folder, "a")
	got := Ask[string](folder, "b")
	if !slices.Equal(got, []string{"1ab", "2ab"}) || len(listFiles(folder, socketPrefix)) != 2 {
		t.Errorf("got %q from %v", got, listFiles(folder, socketPrefix))
	}
}
