package supervisor

import (
	"testing"
)

func TestFinishedJobIsNotRunAgainAfterAnUpgrade(t *testing.T) {
	t.Parallel()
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
	if kept, err := b.o.Keeper.Holds(inactiveKeyPrefix + "app/2"); kept || err != nil {
		t.Errorf("got kept %v, %v, want the stopped slot to be forgotten", kept, err)
	}
}
