package supervisor

import (
	"testing"
	"time"
)

func TestScheduleOutlivesTheMinder(t *testing.T) {
	s, now := newStillLife(t), time.Date(2026, 6, 1, 12, 0, 30, 0, time.UTC)
	s.sup.o.Keeper = newBench(t).o.Keeper
	p := s.add("a")
	setSpec(p.slot, &Spec{Restart: Restart{Cron: "* * * * *"}})
	// succeed goes on with a minder that knows only what the keeper has.
	succeed := func() {
		s.leave()
		kept, err := s.sup.o.Keeper.Kept()
		if err != nil {
			t.Fatal(err)
		}
		s.minder = newMinder(s.sup)
		s.inherit(kept)
		s.goOn()
	}
	s.byClock(now)
	s.want("rounds before the time", len(s.rounds), 0)
	succeed()
	s.byClock(now.Add(31 * time.Second))
	succeed()
	s.want("round of a time that passed between two minders", s.rounds["a"].Reason, "its time has come: * * * * *")
	clear(s.rounds)
	s.byClock(now.Add(32 * time.Second))
	s.want("rounds for the same time", len(s.rounds), 0)
	setSpec(p.slot, &Spec{Restart: Restart{Cron: "0 0 1 1 *"}})
	s.byClock(now.Add(91 * time.Second))
	s.want("rounds by the former schedule", len(s.rounds), 0)
	setSpec(p.slot, &Spec{})
	s.leave()
	s.byClock(now.Add(92 * time.Second))
	succeed()
	s.want("schedules", len(s.due), 0)
}

func TestFinishedJobIsNotRunAgainAfterAnUpgrade(t *testing.T) {
	b := newBench(t)
	spec := b.sh(1, "exit 0")
	spec.Restart.Off = true
	b.sup.Start(2, spec, StartFirst)
	before := b.until("end of the job", func(st Status) bool { return st.Done })
	b.succeed(func() {})
	if all := b.sup.Status(); len(all) != 1 || all[0].Slot != 2 || summarize(all[0]) != summarize(before) {
		t.Errorf("got %+v, want %+v", all, before)
	}
	b.sup.Stop("app", 2)
	b.stopped()
	if kept, err := b.o.Keeper.Holds(keptRests + "app/2"); kept || err != nil {
		t.Errorf("got kept %v, %v, want the stopped slot to be forgotten", kept, err)
	}
}
