package supervisor

import (
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/procfs"
)

// starveScript defines starve, which keeps a Node.js worker runnable but almost without CPU time for some seconds, by running a busy
// process of higher priority. That process restores the worker's priority, because the worker gets no time to do so.
const starveScript = `
	const starve = (seconds) => {
		require('child_process').spawn('sh', ['-c', 'timeout ' + seconds + ' sh -c "while :; do :; done"; renice -n 0 -p ' + process.pid]);
		require('os').setPriority(0, 19);
		for (const end = Date.now() + 1000 * seconds; Date.now() < end; );
	};`

// A worker that is starved of CPU for longer than the hang timeout is not replaced.
func TestWorkerWithoutProcessor(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	s := b.node(1, starveScript+`
		require('http').createServer().listen(3000);
		process.on('SIGUSR2', () => {
			starve(6);
			console.log('free');
		});`)
	s.Health.Hang = 4 * time.Second
	b.start(s, StartFirst)
	st := b.until("ready", func(s Status) bool { return s.State == StateReady })
	var cpus unix.CPUSet
	if err := unix.SchedGetaffinity(st.PID, &cpus); err != nil {
		t.Fatal(err)
	}
	for cpu := 0; cpus.Count() > 1; cpu++ {
		cpus.Clear(cpu)
	}
	if err := unix.SchedSetaffinity(st.PID, &cpus); err != nil {
		t.Fatal(err)
	}
	if procfs.RunQueueDelay(st.PID) == 0 {
		t.Skip("the kernel does not count how long a process waits for a processor")
	}
	output := b.follow()
	send(t, st.PID, syscall.SIGUSR2)
	line(t, output, "free")
	if now := b.sup.Status()[0]; now.PID != st.PID || now.Replacing != 0 {
		t.Errorf("status %+v", now)
	}
}

// A worker that is starved of CPU while it starts gets up to twice its start timeout.
func TestSuccessorWithoutProcessor(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	b := newBench(t)
	b.start(b.node(1, `require('http').createServer().listen(3000)`), StartFirst)
	b.ready(1)
	s := b.node(2, starveScript+`
		const [, cpu] = /Cpus_allowed_list:\s*(\d+)/.exec(require('fs').readFileSync('/proc/self/status', 'utf8'));
		require('child_process').execFileSync('taskset', ['-cp', cpu, String(process.pid)]);
		starve(12);
		require('http').createServer().listen(3000);`)
	s.Times.Listen = 50 * time.Millisecond
	b.start(s, StartFirst)
	b.within(2*minStartLimit+limit, "the new release", func() bool {
		st := b.sup.Status()[0]
		if st.Refused == 2 {
			t.Fatalf("refused: %q", st.Tail)
		}
		return st.State == StateReady && st.Release == 2
	})
}
