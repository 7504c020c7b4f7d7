package random

import (
	"slices"
	"strconv"
	"testing"
)

func TestDrawnStepsAreReplayed(t *testing.T) {
	steps := Draw(7, 500)
	if again := Draw(7, 500); !slices.Equal(steps, again) {
		t.Error("the same seed gives other steps")
	}
	read, err := Parse("# a comment\n\n" + Lines(steps))
	if err != nil || !slices.Equal(steps, read) {
		t.Errorf("what was written is read as something else: %v", err)
	}
	now, seen := initialState(), make(map[string]bool)
	for i, s := range steps {
		if !s.isPossible(now) {
			t.Fatalf("step %d, %s, is not possible when it comes", i, s)
		}
		o, _ := findOperation(s.Do)
		o.update(now, s.On)
		seen[s.Do] = true
	}
	for _, o := range operations() {
		if !seen[o.name] {
			t.Errorf("%s is never drawn", o.name)
		}
	}
	for _, wrong := range []string{"reload web", "reload web h1 h2", "fly web by h1"} {
		if _, err := Parse(wrong); err == nil {
			t.Errorf("%q is read", wrong)
		}
	}
}

func TestShrink(t *testing.T) {
	steps := make([]Step, 40) // all distinct, unlike drawn steps
	for i := range steps {
		steps[i] = Step{Do: "reload", On: strconv.Itoa(i), By: "h1"}
	}
	needed := []Step{steps[5], steps[23]}
	tried := 0
	fails := func(some []Step) bool {
		tried++
		return !slices.ContainsFunc(needed, func(s Step) bool { return !slices.Contains(some, s) })
	}
	if few := shrink(steps, 1000, fails); !slices.Equal(few, needed) {
		t.Errorf("these are left:\n%s", Lines(few))
	}
	if tried = 0; len(shrink(steps, 5, fails)) < 2 || tried > 5 {
		t.Errorf("%d tries, at most 5 were allowed", tried)
	}
}
