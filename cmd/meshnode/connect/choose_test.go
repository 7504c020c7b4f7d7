package connect

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/portable/api"
)

// openFake acts as the address says.
func openFake(ctx context.Context, l *link) error {
	l.identity = api.Identity{Cluster: "ours", Quorum: l.addr != "minority", Servers: map[string]string{"a": "", "b": "", "c": ""}}
	switch {
	case l.addr == "dead":
		select {
		case <-ctx.Done():
		case <-time.After(perServerTimeout):
		}
		return errors.New("down")
	case l.addr == "stopped":
		return errors.New("down")
	case l.addr == "password" && !l.mayPrompt:
		return errors.New("root@a: Permission denied (password)")
	case l.addr == "foreign":
		l.identity.Cluster, l.identity.Servers = "theirs", nil
	}
	return nil
}

func TestChoiceOfAServer(t *testing.T) {
	for _, c := range []struct{ cluster, addresses, want string }{
		{"ours", "stopped good other", "0s good"},
		{"ours", "dead good", "700ms good"},
		{"ours", "minority good", "0s good"},
		{"ours", "minority dead", "700ms minority"},
		{"ours", "foreign good", "0s good"},
		{"ours", "dead password", "5s password"},
		{"ours", "foreign", "foreign: it is not in the context's cluster"},
		{"ours", "stopped dead", "the context prod cannot be reached: stopped, dead: down"},
		{"", "good foreign", "0s good"},
		{"", "foreign good", "foreign and good are in different clusters"},
	} {
		synctest.Test(t, func(t *testing.T) {
			saved, begun := Context{Cluster: c.cluster, Addresses: strings.Fields(c.addresses)}, time.Now()
			l, err := (&chooser{name: "prod", saved: saved, open: openFake, running: &sync.WaitGroup{}}).choose(t.Context())
			got := fmt.Sprint(err)
			if err == nil {
				got = fmt.Sprint(time.Since(begun), " ", l.addr)
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%+v: got %s", c, got)
			}
		})
	}
}

func TestContextFollowsItsServers(t *testing.T) {
	c := Context{Addresses: []string{"ssh://root@a.test", "ssh://root@b.test"}}
	for _, step := range [][2]string{{"a b", "b a"}, {"b c", "b c a"}, {"a b", "b a"}} {
		id := api.Identity{Cluster: "ours", Node: "b", Quorum: true, Servers: make(map[string]string)}
		for node := range strings.FieldsSeq(step[0]) {
			id.Servers[node] = "192.0.2.1:7946"
		}
		c = c.learn(c.Addresses[1], id, 0)
		got := strings.NewReplacer("ssh://root@", "", ".test", "").Replace(strings.Join(c.listInOrder(), " "))
		if got != step[1] || c.Cluster != "ours" {
			t.Errorf("with the servers %s: %s in %+v", step[0], got, c)
		}
	}
}
