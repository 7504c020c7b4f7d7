package mesh

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"meshnode/mesh/meshtest"
)

// openAlone opens a mesh without peers, so that nothing else takes messages from its queues.
func openAlone(t *testing.T) *Mesh {
	t.Helper()
	network := meshtest.New(meshtest.Options{})
	host := network.Host("10.0.0.1:7946")
	self := Member{Name: "n0", ID: "s0-0000", Addr: host.Addr()}
	o := Options{Self: self, DialGossip: host.Dialer("gossip"), DialLoad: host.Dialer("load")}
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	var err error
	o.Packets, err = host.Packets()
	check(err)
	o.GossipListener, err = host.Listen("gossip")
	check(err)
	o.LoadListener, err = host.Listen("load")
	check(err)
	m, err := Open(o)
	check(err)
	t.Cleanup(func() {
		check(m.Close())
		network.Close()
		time.Sleep(time.Minute) // memberlist's goroutines outlive Close
	})
	synctest.Wait()
	return m
}

func TestGossipQueuesKeepMessagesOfEqualLength(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, packetSize := openAlone(t), memberlist.DefaultLANConfig().UDPBufferSize
		membership, err := findMembershipQueue(m.list)
		if err != nil {
			t.Fatal(err)
		}
		for name, queue := range map[string]*memberlist.TransmitLimitedQueue{"own": m.queue, "memberlist's": membership} {
			for range retransmitMult { // uses up the retransmissions of this node's announcement
				queue.GetBroadcasts(0, packetSize)
			}
			for _, message := range []string{"a1", "a2", "b1", "c1"} {
				queue.QueueBroadcast(&broadcast{name: message[:1], message: []byte(message)})
			}
			sent := queue.GetBroadcasts(0, packetSize)
			slices.SortFunc(sent, bytes.Compare)
			if got, want := string(bytes.Join(sent, []byte(" "))), "a2 b1 c1"; got != want {
				t.Errorf("%s queue: sent %q, want %q", name, got, want)
			}
			if got := queue.NumQueued() - placeholders; got != len(sent) {
				t.Errorf("%s queue: counts %d messages, and sent %d", name, got, len(sent))
			}
		}
	})
}

func TestFullGossipQueueDropsItsOldestMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, packetSize := openAlone(t), memberlist.DefaultLANConfig().UDPBufferSize
		var queued [][]byte
		for i := range maxQueued + 1 {
			message := fmt.Appendf(nil, "%04d", i) // of equal length, because memberlist drops shorter ones first
			m.gossipMessage(string(message), message)
			queued = append(queued, message)
		}
		sent := m.queue.GetBroadcasts(0, packetSize)
		slices.SortFunc(sent, bytes.Compare)
		if want := queued[1:]; !slices.EqualFunc(sent, want, bytes.Equal) {
			t.Errorf("sent %s, want %s", sent, want)
		}
		for range retransmitMult {
			m.queue.GetBroadcasts(0, packetSize)
		}
		if got := m.queue.NumQueued(); got != placeholders {
			t.Errorf("%d entries are left after all messages were sent, want only the placeholder", got)
		}
	})
}
