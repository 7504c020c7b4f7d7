package join

import (
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

func TestFounds(t *testing.T) {
	for _, c := range []struct {
		name string
		s    config.Settings
		want bool
	}{
		{"no join address", config.Settings{Bind: "0.0.0.0:7946"}, true},
		{"the first is its own, by loopback", config.Settings{Bind: "0.0.0.0:7946", Join: []string{"127.0.0.1:7946"}}, true},
		{"the first is its own, by the bound address", config.Settings{Bind: "127.0.0.5:7946", Join: []string{"127.0.0.5:7946", "127.0.0.6:7946"}}, true},
		{"the first is its own, as advertised", config.Settings{Bind: "0.0.0.0:7946", Advertise: "203.0.113.7:7946", Join: []string{"203.0.113.7:7946"}}, true},
		{"the first is its own behind a port mapping", config.Settings{Bind: "0.0.0.0:7946", Advertise: "203.0.113.7:9000", Join: []string{"203.0.113.7:9000"}}, true},
		{"its own name on Debian", config.Settings{Bind: "0.0.0.0:7946", Join: []string{"127.0.1.1:7946"}}, true},
		{"its own is not the first", config.Settings{Bind: "127.0.0.5:7946", Join: []string{"127.0.0.6:7946", "127.0.0.5:7946"}}, false},
		{"same host, other port", config.Settings{Bind: "0.0.0.0:7946", Join: []string{"127.0.0.1:7950"}}, false},
		{"another loopback address than the bound one", config.Settings{Bind: "127.0.0.5:7946", Join: []string{"127.0.0.1:7946"}}, false},
		{"no address at all", config.Settings{Bind: "0.0.0.0:7946", Join: []string{"nowhere"}}, false},
	} {
		if got := founds(c.s); got != c.want {
			t.Errorf("%s: founds = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestYields(t *testing.T) {
	fresh := func(id string) api.Hello { return api.Hello{Cluster: id, Fresh: true, Members: 1} }
	old := api.Hello{Cluster: "o", Members: 3}
	configured := api.Hello{Cluster: "c", Fresh: true, Members: 1, Configured: true}
	for _, c := range []struct {
		name         string
		mine, theirs api.Hello
		want         bool
	}{
		{"a wiped seed gives way to its old cluster", fresh("f"), old, true},
		{"the old cluster never gives way", old, fresh("f"), false},
		{"a cluster with an app never gives way", configured, old, false},
		{"a fresh one gives way to one with an app", fresh("f"), configured, true},
		{"of two fresh ones the smaller identity stays", fresh("b"), fresh("a"), true},
		{"and the other way round", fresh("a"), fresh("b"), false},
		{"the same cluster", fresh("a"), fresh("a"), false},
		{"no cluster of its own", api.Hello{Members: 1}, old, false},
		{"the other has none", fresh("a"), api.Hello{Members: 1}, false},
	} {
		if got := yields(c.mine, c.theirs); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
		if yields(c.mine, c.theirs) && yields(c.theirs, c.mine) {
			t.Errorf("%s: both give way", c.name)
		}
	}
}
