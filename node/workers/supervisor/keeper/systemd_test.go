package keeper

import (
	"slices"
	"testing"
)

// Notifications do not block while systemd is not reading, and all state changes arrive once it reads again.
func TestSystemdThatDoesNotRead(t *testing.T) {
	resume := make(chan struct{})
	var received []string
	s := newSystemdNotifier(func(state string) {
		<-resume
		received = append(received, state)
	})
	s.queueState("READY=1")
	for range 100 {
		s.queueState("WATCHDOG=1")
	}
	s.queueState("READY=1")
	s.queueState("STOPPING=1")
	close(resume)
	s.close()
	received = slices.DeleteFunc(received, func(state string) bool { return state == "WATCHDOG=1" })
	if want := []string{"READY=1", "READY=1", "STOPPING=1"}; !slices.Equal(received, want) {
		t.Errorf("systemd heard %v, want %v", received, want)
	}
}
