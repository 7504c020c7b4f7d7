package supervisor

import (
	"testing"
	"time"
)

const everyMinute = "* * * * *"

func TestRunsOfAJob(t *testing.T) {
	for want, c := range map[string]struct {
		fakeProgram
		Restart
	}{
		"0s start0, 1m0s skip, 1m10s finish, 2m0s start0":             {fakeProgram{lifetime: 70 * time.Second}, Restart{}},
		"0s start0, 1m0s stop, 1m0s start0, 2m0s stop, 2m0s start0":   {fakeProgram{}, Restart{ReplacesRun: true}},
		"0s start0, 30s fail, 1m0s start0, 1m30s fail, 2m0s start0":   {fakeProgram{}, Restart{Timeout: 30 * time.Second}},
		"0s start0, 35s fail, 1m0s start0, 1m35s fail, 2m0s start0":   {fakeProgram{ignoresStop: true}, Restart{Timeout: 30 * time.Second}},
		"0s start0, 9s finish, 1m0s start0, 1m9s finish, 2m0s start0": {fakeProgram{lifetime: 9 * time.Second}, Restart{Timeout: limit}},
	} {
		c.Off, c.Alone, c.Cron = true, true, everyMinute
		runFakeNode(t, c.fakeProgram, c.Restart, func(n *fakeNode, _ Spec) { n.expect(125, "", want) })
	}
}

func TestScheduleReplacesLastingWorkersInTurn(t *testing.T) {
	runFakeNode(t, fakeProgram{}, Restart{Cron: everyMinute}, func(n *fakeNode, spec Spec) {
		n.expect(1, "", "0s start0")
		n.Start(1, spec, StartFirst)
		n.expect(59, "", "1s start1, 1m0s start0")
		n.expect(1, "stop", "1m1s stop")
		n.expect(30, "start0", "")
		if all := n.Status(); all[0].Restarts != 1 || all[1].Restarts != 1 {
			n.t.Errorf("after one round: %+v", all)
		}
	})
}

func TestScheduleOutlivesTheNode(t *testing.T) {
	runFakeNode(t, fakeProgram{lifetime: 1}, Restart{Off: true, Cron: everyMinute}, func(n *fakeNode, spec Spec) {
		n.expect(50, "start", "0s start0")
		n.upgrade(20 * time.Second)
		n.expect(1, "start", "1m11s start0")
		n.upgrade(0)
		n.expect(60, "start", "2m0s start0")
		spec.Release, spec.Restart.Asleep, spec.Restart.Cron = 2, true, "*/5 * * * *"
		n.Start(0, spec, StopFirst)
		n.expect(180, "start", "5m0s start0")
	})
}

func TestLargeWorkersAreReplacedEverMoreRarely(t *testing.T) {
	for want, memory := range map[string]func(age time.Duration) uint64{
		"0s start0": func(time.Duration) uint64 { return 100 },
		"0s start0, 5s start0, 35s start0, 1m35s start0":              func(time.Duration) uint64 { return 101 },
		"0s start0, 5s start0, 35s start0, 1m5s start0, 1m35s start0": func(time.Duration) uint64 { return 201 },
		"0s start0, 35s start0, 1m10s start0, 1m45s start0":           func(age time.Duration) uint64 { return uint64(3 * age.Seconds()) },
	} {
		runFakeNode(t, fakeProgram{memory: memory}, Restart{MaxMemory: 100}, func(n *fakeNode, _ Spec) { n.expect(120, "start", want) })
	}
}

func TestHowLongAWorkerMayTakeToEnd(t *testing.T) {
	for want, stop := range map[string]func(*fakeNode){"7s stop": func(n *fakeNode) { n.Stop("a", 0) },
		"3s stop": func(n *fakeNode) { n.Halt("a") }} {
		runFakeNode(t, fakeProgram{ignoresStop: true}, Restart{}, func(n *fakeNode, _ Spec) {
			n.expect(2, "", "0s start0")
			stop(n)
			n.expect(10, "", want)
		})
	}
}
