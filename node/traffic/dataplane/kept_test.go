package dataplane

import (
	"testing"

	"meshnode/node/workers/supervisor/keeper"
)

func TestKeptSocketIsTakenOnce(t *testing.T) {
	k := newKeptSockets(nil, keptListeners, []keeper.Kept{{Name: "listen/a%2Fb/key", FDs: []int{7}}, {Name: "listen/c/key", FDs: []int{8}},
		{Name: "share/d/key", FDs: []int{9}}, {Name: "listen/e/key"}}, nil)
	check(t, "sockets and apps", [2]int{len(k.left), len(k.untaken)}, [2]int{2, 2})
	waiting := k.untaken["listen/a%2Fb/"]
	fd, ok := k.Take("a/b", "key")
	check(t, "taken", ok && fd == 7, true)
	select {
	case <-waiting:
	default:
		t.Error("clients still wait for the socket")
	}
	_, ok = k.Take("a/b", "key")
	check(t, "taken again", ok, false)
	check(t, "apps whose clients wait", len(k.untaken), 1)
}
