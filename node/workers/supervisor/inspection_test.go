package supervisor

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"
)

const spared = "blocked by a heap snapshot or a debugger"

// A real snapshot would have to be large to last. Node.js opens the file first, and reads the options inside the call.
func TestHeapSnapshotIsNoHang(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for name, take := range map[string]string{
		"writeHeapSnapshot": `v8.writeHeapSnapshot('any-name', { get exposeInternals() { block(); return false; } })`,
		"getHeapSnapshot":   `v8.getHeapSnapshot({ get exposeInternals() { block(); return false; } })`,
		"by Node.js itself": `const fd = fs.openSync('Heap.1.heapsnapshot', 'w'); block(); fs.closeSync(fd)`,
		"inspector": `const session = new (require('inspector').Session)(); session.connect();
			session.once('HeapProfiler.addHeapSnapshotChunk', block); session.post('HeapProfiler.takeHeapSnapshot')`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			old := b.startBlocking(take)
			send(t, old.PID, syscall.SIGUSR2)
			b.expectSpared(old)
		})
	}
}

func TestDebuggerIsNoHang(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	old := b.startBlocking("block()", "--inspect=127.0.0.1:0")
	var port uint16
	b.shows("the debugger's port", func() bool {
		port = b.sup.listServingWorkers()[0].Channel.Facts().DebugPort
		return port != 0
	})
	c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	send(t, old.PID, syscall.SIGUSR2)
	b.expectSpared(old)
}

// Neither an earlier snapshot nor a debugger's open port excuses a hang.
func TestKillOfAHungWorkerNamesItsSetting(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	old := b.startBlocking(`v8.writeHeapSnapshot('early'); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)`, "--inspect=0")
	send(t, old.PID, syscall.SIGUSR2)
	b.shows("the kill", func() bool { return strings.Contains(b.lines(), "meshnode: killed") })
	if lines := b.lines(); !strings.Contains(lines, "cannot stop; see health.hang") || strings.Contains(lines, "kill_timeout") {
		t.Errorf("the log has: %s", lines)
	}
}

// startBlocking starts a worker that runs code at SIGUSR2. There, block() lasts until the file "free" exists.
func (b *bench) startBlocking(code string, options ...string) Status {
	s := b.node(1, `const fs = require('fs'), v8 = require('v8');
		const block = () => { while (!fs.existsSync('free')) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20); };
		require('http').createServer().listen(3000);
		process.on('SIGTERM', () => process.exit());
		process.on('SIGUSR2', () => { `+code+` });`)
	s.Command = append(append([]string{"node"}, options...), s.Command[1])
	s.Health.Hang = 2 * time.Second
	b.start(s, StartFirst)
	return b.ready(1)
}

func (b *bench) expectSpared(old Status) {
	b.t.Helper()
	b.shows("a verdict", func() bool { return strings.Contains(b.lines(), spared) || b.sup.Status()[0].PID != old.PID })
	b.shows("two more checks", func() bool {
		s := b.sup.Status()[0]
		blocked, _ := time.ParseDuration(strings.TrimPrefix(s.Busy.Ill, "its event loop is blocked for "))
		return blocked >= 4*time.Second || s.PID != old.PID
	})
	b.writeFiles(map[string]string{"free": ""})
	if st := b.until("recovery", func(s Status) bool { return s.Busy.Ill == "" }); st.PID != old.PID || st.Replacing != 0 {
		b.t.Errorf("the worker was replaced: %+v", st)
	}
}
