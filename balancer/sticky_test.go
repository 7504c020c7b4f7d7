package balancer

import (
	"errors"
	"testing"
	"time"
)

func TestClientsStayWhereTheyBelong(t *testing.T) {
	b := New("here")
	p := b.Picker("web")
	p.SetWorkers([]Worker{{ID: "web/0#1", Name: "web/0"}, {ID: "web/1#2", Name: "web/1"}})
	b.SetLink("there", true)
	now := time.Now()
	p.SetReport("there", Report{Ready: 1}, now)
	pick := func(home Target, tried ...string) string {
		r, err := p.Pick(PickInfo{Now: now, Rand: 1, Tried: tried, Belongs: func(to Target) bool { return to == home }})
		if err != nil {
			t.Fatal(err)
		}
		return r.Target.ID
	}
	for range 5 { // regardless of the target's load
		if got := pick(Target{KindWorker, "web/1"}); got != "web/1#2" {
			t.Errorf("a client of a worker here is given to %s", got)
		}
		if got := pick(Target{KindPeer, "there"}); got != "there" {
			t.Errorf("a client of a peer is given to %s", got)
		}
	}
	if got := pick(Target{KindWorker, "web/1"}, "web/1#2"); got == "web/1#2" {
		t.Error("a worker that has refused is asked again")
	}
	if got := pick(Target{KindPeer, "gone"}); got == "" {
		t.Error("nobody for a client whose server is gone")
	}
	waits := func(home string, patient, early bool) bool {
		r, err := p.Pick(PickInfo{Now: now, Patient: patient, Early: early, Belongs: func(to Target) bool {
			return to == Target{KindPeer, home}
		}})
		r.Done(DoneInfo{Now: now})
		return errors.Is(err, ErrBusy)
	}
	if waits("there", true, true) || waits("gone", true, false) {
		t.Error("a client waits though its server answers, or is gone")
	}
	if !waits("gone", true, true) {
		t.Error("a client is given to another worker before its server can have been heard of")
	}
	b.SetLink("there", false)
	if !waits("there", true, false) || waits("there", false, false) {
		t.Error("a client waits for a silent server as long as it has patience, and no longer")
	}
}

func TestClientsLeaveALastResortOnlyForAHealthyWorker(t *testing.T) {
	here, there := Target{KindWorker, "web/0"}, Target{KindPeer, "there"}
	for _, c := range []struct {
		failsHere, failsThere bool
		belongs, want         Target
	}{
		{true, true, here, here}, {true, true, there, there}, {true, false, here, there}, {false, true, there, here},
	} {
		b, now := New("here"), time.Now()
		p := b.Picker("web")
		p.SetWorkers([]Worker{{ID: here.ID, LastResort: c.failsHere, Name: here.ID}})
		b.SetLink(there.ID, true)
		p.SetReport(there.ID, Report{Ready: 1, Hung: c.failsThere}, now)
		if r, err := p.Pick(PickInfo{Now: now, Rand: 1, Belongs: func(to Target) bool { return to == c.belongs }}); r.Target != c.want {
			t.Errorf("%+v: %v, %v", c, r.Target, err)
		}
	}
}
