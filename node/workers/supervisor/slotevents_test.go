package supervisor

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// summarize lists the fields of a status that are set.
func summarize(st Status) string {
	out := []string{fmt.Sprintf("%s %s of %d", st.State, st.Worker, st.Release)}
	for _, f := range []struct {
		name  string
		value any
	}{
		{"pid", st.PID}, {"replacing", st.Replacing}, {"refused", st.Refused}, {"failures", st.Failures}, {"restarts", st.Restarts},
		{"done", st.Done}, {"ran", st.Ran}, {"finished", st.Finished}, {"late", st.Late}, {"unproven", st.Unproven},
		{"asleep", st.Asleep}, {"spare", st.Spare}, {"again", st.Again}, {"error", st.Error},
	} {
		switch text := fmt.Sprint(f.value); text {
		case "", "0", "false":
		case "true":
			out = append(out, f.name)
		default:
			out = append(out, f.name+" "+text)
		}
	}
	return strings.Join(out, ", ")
}

// expectStatus checks the status, and the actions since the last check.
func (s *slotSim) expectStatus(actions, status string) {
	s.t.Helper()
	if got := summarize(s.visibleStatus()); got != status {
		s.t.Fatalf("got status %q, want %q", got, status)
	}
	s.expect(s.phase, actions)
}

func TestStatusOfASlotThatCrashesAndRecovers(t *testing.T) {
	s := runningSim(t)
	s.send(exitEvent{id: "w1", reason: "died", portHint: " of its port"})
	s.expectStatus("", "backoff w1 of 1, error died of its port")
	s.advance(100 * time.Millisecond)
	s.send(exitEvent{id: "w2", reason: "died"})
	s.expectStatus("spawn w2 of 1", "backoff w2 of 1, failures 1, restarts 1, error died before it was ready")
	s.send(reviveCommand{since: s.now.Add(-1)})
	s.expect(phaseBackoff, "")
	s.send(portFreeEvent{id: "w2"}, readyEvent{"w3"})
	s.expectStatus("spawn w3 of 1, route w3", "ready w3 of 1, pid 3, restarts 2")
	if s.backoff != (backoff{}) {
		t.Errorf("got backoff %+v, want a fresh one", s.backoff)
	}
	s.send(resetRestartsCommand{}, reviveCommand{since: s.now}, vacancyEvent{}, portFreeEvent{id: "w2"}, stopCommand{})
	s.expectStatus("drain w3", "draining w3 of 1, pid 3")
	s.send(drainedEvent{"w2"})
	s.expectStatus("", "draining w3 of 1, pid 3")
	s.send(drainedEvent{"w3"})
	s.expectStatus("", "stopping w3 of 1, pid 3")
}

func TestStatusOfAJob(t *testing.T) {
	s := runningSim(t)
	s.send(exitEvent{id: "w1", finished: true})
	s.expectStatus("", "backoff w1 of 1, ran, again after 100ms")
	s.advance(100 * time.Millisecond)
	s.send(exitEvent{id: "w2", finished: true, noRestart: true}, portFreeEvent{id: "w2"})
	s.expectStatus("spawn w2 of 1", "stopped w2 of 1, restarts 1, done, ran")
	s.send(startCommand{spec: simSpec(2)})
	s.expectStatus("spawn w3 of 2", "starting w3 of 2, pid 3, restarts 1, finished 1")
	s.send(exitEvent{id: "w3", reason: "died", code: 1, noRestart: true})
	s.expectStatus("", "stopped w3 of 2, restarts 1, done, finished 1, error died")
	s.send(startCommand{spec: simSpec(3, asScheduled)})
	s.expectStatus("", "stopped w3 of 3, restarts 1, done, ran, finished 1, asleep, again on schedule (@daily), error died")
	s.send(reviveCommand{since: s.now}, readyEvent{"w4"})
	if st := s.status; st.Done ||
		st.Asleep ||
		!st.Unproven ||
		st.Error != "" {
		t.Errorf("got %q, want a worker that is awake and unproven", summarize(st))
	}
}

func TestRefusalsAreCountedByRelease(t *testing.T) {
	s := runningSim(t)
	s.spawnErr = "no file"
	for _, seconds := range []int{1, 2, 4, 8, 16, 30, 30} {
		want := time.Duration(seconds) * time.Second
		if s.send(startCommand{spec: simSpec(2)}); s.status.RetryAt.Sub(s.now) != want {
			t.Fatalf("got a retry after %v, want %v", s.status.RetryAt.Sub(s.now), want)
		}
	}
	s.send(startCommand{spec: simSpec(3)})
	s.expectStatus("", "ready w1 of 1, pid 1, refused 3, failures 1, error no file")
	s.spawnErr = ""
	s.send(renewCommand{renewal{workerID: "w1"}}, readyEvent{"w2"})
	s.expectStatus("spawn w2 of 1, route w2, drain w1", "ready w2 of 1, pid 2, refused 3, failures 1, restarts 1, error no file")
	s.send(startCommand{spec: simSpec(3)}, readyEvent{"w3"})
	s.advance(2 * time.Second)
	s.expectStatus("spawn w3 of 3, route w3, drain w2", "ready w3 of 3, pid 3, restarts 1")
}

func TestFailedRenewalRefusesNoRelease(t *testing.T) {
	s := runningSim(t)
	renew := renewCommand{renewal{workerID: "w1", reason: "large"}}
	s.send(renew, renew, exitEvent{id: "w2", reason: "died"})
	s.expectStatus("spawn w2 of 1", "ready w1 of 1, pid 1, error large, and its successor died before it was ready")
	s.spawnErr = "no file"
	s.send(renew)
	s.expectStatus("", "ready w1 of 1, pid 1, error no file")
	s.expect(phaseRunning, "")
}

func TestWorkersThatCannotRunSideBySide(t *testing.T) {
	s := runningSim(t, asAlone)
	s.send(renewCommand{renewal{workerID: "w1", urgent: true}})
	s.expectStatus("drain-unless-blocked w1", "draining w1 of 1, pid 1, replacing 1, restarts 1")

	s = runningSim(t)
	s.exclusive = true
	s.send(startCommand{spec: simSpec(2)})
	s.expectStatus("drain w1", "draining w1 of 1, pid 1, replacing 2")
	s.send(crash("w1"))
	s.expectStatus("", "stopped w1 of 2, done, spare")
	s.exclusive = false
	s.send(vacancyEvent{})
	s.expectStatus("spawn w2 of 2", "starting w2 of 2, pid 2")
	s.send(exitEvent{id: "w2", portConflict: true})
	s.expectStatus("spawn w3 of 2", "starting w3 of 2, pid 3")
}

func TestSlotWhosePortIsHeld(t *testing.T) {
	s := newSlotSim(t)
	s.inspected = inspectedEvent{lacksPort: true, problem: "held"}
	s.send(startCommand{spec: simSpec(1)}, portHeldEvent{"w0"})
	s.expectStatus("spawn w1 of 1", "starting w1 of 1, pid 1")
	s.send(portHeldEvent{"w1"})
	s.expectStatus("", "starting w1 of 1, pid 1, late, error held")
	s.send(portFreeEvent{id: "w1"})
	s.expectStatus("stop w1", "stopping w1 of 1, pid 1, replacing 1, late, error held")
	s.send(crash("w1"))
	s.expectStatus("spawn w2 of 1", "starting w2 of 1, pid 2, error held")
}

func TestMainWorkerThatIsDoneStaysDoneIfItsSuccessorFails(t *testing.T) {
	s := runningSim(t)
	s.send(startCommand{spec: simSpec(2)}, exitEvent{id: "w1", noRestart: true, finished: true})
	s.expectStatus("spawn w2 of 2", "starting w2 of 1, pid 2, replacing 2")
	s.send(exitEvent{id: "w2", reason: "died"})
	s.expectStatus("", "stopped w1 of 1, refused 2, failures 1, done, ran, error died before it was ready")
}
