package mesh

import (
	"errors"
	"reflect"
	"unsafe"

	"github.com/hashicorp/memberlist"
)

// placeholders is the number of dummy entries in each gossip queue. node/telemetry/bridge.go subtracts the same number.
const placeholders = 1

// startGossip starts memberlist with a placeholder in each queue. An empty queue restarts its message IDs, so that a new message can
// overwrite another (hashicorp/memberlist#263).
func (m *Mesh) startGossip(config *memberlist.Config) (err error) {
	if m.list, err = memberlist.Create(config); err != nil {
		return err
	}
	membership, err := findMembershipQueue(m.list)
	if err != nil {
		return errors.Join(err, m.list.Shutdown())
	}
	oversized := make([]byte, config.UDPBufferSize+1) // too big for any packet, so it stays queued
	for _, queue := range []*memberlist.TransmitLimitedQueue{m.queue, membership} {
		queue.QueueBroadcast(&broadcast{message: oversized}) // without a name, so that no message replaces it
	}
	return nil
}

// findMembershipQueue returns the queue of memberlist's own messages, which it does not export.
func findMembershipQueue(list *memberlist.Memberlist) (*memberlist.TransmitLimitedQueue, error) {
	field := reflect.ValueOf(list).Elem().FieldByName("broadcasts")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*memberlist.TransmitLimitedQueue]() {
		return nil, errors.New("this version of memberlist has no queue named broadcasts")
	}
	return *(**memberlist.TransmitLimitedQueue)(unsafe.Pointer(field.UnsafeAddr())), nil
}
