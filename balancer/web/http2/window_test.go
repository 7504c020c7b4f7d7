package http2

import (
	"strings"
	"testing"
	"time"
)

func TestWindowGrowsWithinItsBudgets(t *testing.T) {
	for name, c := range map[string]struct{ size, conn, loop, want int }{
		"first step":          {defaultWindow, 0, maxLoopGrowth - firstGrownWindow + defaultWindow, firstGrownWindow},
		"loop is full":        {defaultWindow, 0, maxLoopGrowth - firstGrownWindow + defaultWindow + 1, defaultWindow},
		"second step":         {firstGrownWindow, maxConnGrowth - maxWindow + firstGrownWindow, 0, maxWindow},
		"connection is full":  {firstGrownWindow, maxConnGrowth - maxWindow + firstGrownWindow + 1, 0, firstGrownWindow},
		"half the loop taken": {firstGrownWindow, 0, maxLoopGrowth / 2, firstGrownWindow},
	} {
		p := newClient(t)
		p.conn.budget.windowGrowth, p.loop.windowGrowth = c.conn, c.loop
		in := inbound{windowSize: c.size, remaining: -1}
		in.growWindow(p.conn)
		if throttled := p.loop.Stats.Throttled.Load(); in.windowSize != c.want || (throttled == 1) != (c.want == c.size) {
			t.Errorf("%s: got the size %d and %d throttled, want %d", name, in.windowSize, throttled, c.want)
		}
		if in.resizeWindow(p.conn, c.size); p.conn.budget.windowGrowth != c.conn || p.loop.windowGrowth != c.loop {
			t.Errorf("%s: the growth is not given back", name)
		}
		p.loop.windowGrowth = 0
	}
}

func TestIdleTimeBeginsWithTheLastAnswer(t *testing.T) {
	p := newClient(t).finish(1, get).wait(100 * time.Second).write("HTTP/1.1 204 No Content\r\n\r\n").expect(":status=204 END")
	p.wait(74500 * time.Millisecond).expect("")
	if got := p.wait(500 * time.Millisecond).frames(); !strings.HasPrefix(got, "GOAWAY") {
		t.Errorf("got %q, want GOAWAY", got)
	}
}

func TestClientThatTakesALittleIsNotStalled(t *testing.T) {
	p := newClient(t).set(4, 0).finish(1, get).write("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nabcd")
	p.frames()
	for _, want := range []string{"DATA a", "DATA b", "DATA c", "DATA d END"} {
		p.wait(55*time.Second).raw(frameWindowUpdate, 0, 1, be32(1)).expect(want)
	}
}
