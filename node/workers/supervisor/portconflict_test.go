package supervisor

import (
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"time"

	"meshnode/node/host/processes/procfs"

	"meshnode/node/workers/supervisor/nodeipc"
)

// A worker whose port is held by another program is restarted once the port is free, however the app handles the error.
func TestPortThatIsHeld(t *testing.T) {
	t.Parallel()
	for name, onError := range map[string]string{
		"logs it and goes on": "console.log(e.code); setInterval(() => {}, 1000)",
		"ends in order":       "process.exit(0)",
		"crashes":             "throw e",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			b.r.refuse.Store(true)
			s := b.node(1, `require('http').createServer().on('error', (e) => { `+onError+` }).listen(3000)`)
			s.Undecided = true
			b.start(s, StartFirst)
			st := b.until("a word on it", func(s Status) bool { return s.Error != "" })
			if !strings.Contains(st.Error, "port 3000 is held by ") || st.State == StateReady {
				t.Errorf("status %+v", st)
			}
			b.r.refuse.Store(false)
			if st := b.ready(1); st.Error != "" || st.Late {
				t.Errorf("status %+v", st)
			}
		})
	}
}

// A worker that falls back to the next port is not restarted.
func TestPortFinderIsLeftAlone(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.refuse.Store(true)
	b.start(b.node(1, `
		const server = require('http').createServer();
		server.on('error', () => server.listen(3001)).listen(3000);`), StartFirst)
	st := b.ready(1)
	b.r.refuse.Store(false)
	deadline := time.Now().Add(3 * monitorInterval)
	b.shows("three looks", func() bool { return time.Now().After(deadline) })
	if now := b.sup.Status()[0]; now.PID != st.PID || now.Error != "" {
		t.Errorf("status %+v", now)
	}
}

func TestWhoHoldsAPort(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	if pid := procfs.FindListener(uint16(port)); pid != os.Getpid() {
		t.Errorf("port %d is held by %d, not by %d", port, pid, os.Getpid())
	}
	if holder, remedy := identifyPortHolder(port); holder != "another app" || remedy != "see: meshnode status" {
		t.Errorf("%q, %q", holder, remedy)
	}
	s := &Supervisor{o: Options{Owner: func(int) (string, bool) { return "shop", true }}}
	if holder, _ := s.DescribePortHolder(port); holder != "the app shop" {
		t.Errorf("a port of the node's own is held by %q", holder)
	}
	if got := readCommandLine(os.Getpid()); !strings.Contains(got, "supervisor") {
		t.Errorf("the command of this process is %q", got)
	}
	if name, ok := findPM2Name(0, "PM2 v7.0.4: God Daemon (/root/.pm2)"); !ok || name != "all" {
		t.Errorf("a port of PM2's own: %q, %v", name, ok)
	}
	if _, ok := findPM2Name(os.Getpid(), "node x.js"); ok {
		t.Error("this process is none of PM2's")
	}
}

// replyToListen grants every port, except 3000 while the fake router is set to refuse.
func (r *router) replyToListen(q nodeipc.Query) nodeipc.Reply {
	if r.refuse.Load() && q.Port == 3000 {
		return nodeipc.Reply{Errno: -int(syscall.EADDRINUSE)}
	}
	return nodeipc.Reply{Address: "127.0.0.1", Port: q.Port, Data: q.Data}
}

func TestWorkerGetsAFreedPortAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.r.refuse.Store(true)
	s := b.node(1, `require('http').createServer().on('error', () => setInterval(() => {}, 1000)).listen(3000)`)
	s.Undecided = true
	b.start(s, StartFirst)
	denied := b.until("a report of the held port", func(s Status) bool { return strings.Contains(s.Error, "port 3000 is held by ") })
	b.succeed(func() { b.r.refuse.Store(false) })
	if st := b.ready(1); st.PID == denied.PID {
		t.Errorf("the worker without a port counts as ready: %+v", st)
	}
}
