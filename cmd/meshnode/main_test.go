package main

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// timeout(1) signals a process twice at the same moment, which must count as one graceful shutdown and not force an exit.
func TestSignalThatComesTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signals := make(chan os.Signal, 2)
		forced := false
		go func() {
			later(signals)
			forced = true
		}()
		signals <- syscall.SIGINT
		synctest.Wait()
		if forced {
			t.Error("the same signal, sent to the process and to its group, ended it at once")
		}
		time.Sleep(sameSignal + time.Millisecond)
		signals <- syscall.SIGINT
		synctest.Wait()
		if !forced {
			t.Error("a second signal, later, did not end it")
		}
	})
}
