package tick

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTicksAreAlignedWithTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(620 * time.Millisecond)
		if got, want := Until(500*time.Millisecond), 380*time.Millisecond; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
