package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// A member corrects an unreachable stored address, whether it belongs to another network or to a local bridge.
func TestWrongStoredAddressIsCorrected(t *testing.T) {
	l := lab.New(t, 2)
	l.Host(2).Shell("ip link add docker0 type bridge; ip link set docker0 up; ip addr add 172.17.0.1/16 dev docker0")
	nodes := l.Cluster()
	seed, member := nodes[0], nodes[1]
	for _, stored := range []string{"192.168.9.2:7946", "172.17.0.1:7946"} {
		member.Kill()
		suite.AwaitMember(t, seed, member.Name, "failed", 20*time.Second)
		file := filepath.Join(member.Dir, "address")
		if err := os.WriteFile(file, []byte(stored+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		member.Restart()
		took := lab.Eventually(t, time.Minute, func() error {
			now, _ := os.ReadFile(file)
			s, err := seed.Status()
			isCorrect := func(m api.MemberStatus) bool { return m.Addr == member.IP+":7946" && m.Status == "alive" }
			if err == nil && (string(now) != member.IP+":7946\n" || !slices.ContainsFunc(s.Members, isCorrect)) {
				return fmt.Errorf("it has stored %q, and the seed sees %+v", now, s.Members)
			}
			return err
		})
		t.Logf("%s was corrected after %.1f s", stored, took.Seconds())
	}
}
