package top

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/node/portable/api"
)

// TestMain sets a time zone, because a missing conversion does not show in UTC.
func TestMain(m *testing.M) {
	time.Local = time.FixedZone("IST", 5*3600+1800)
	m.Run()
}

func TestEventsShowLocalTime(t *testing.T) {
	v := &View{Width: 80}
	v.Events = []api.Event{{Time: time.Date(2020, 1, 31, 20, 0, 0, 0, time.UTC), Text: "joined"}}
	if got, want := fmt.Sprint(v.drawAllEvents()), " Feb 1 01:30  joined"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}
