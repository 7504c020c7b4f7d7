package random

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Check carries out steps. Where something does not hold, it looks for the fewest of them with which that is so, within a number of tries, and reports that sequence.
func Check(t testing.TB, steps []Step, tries int) {
	t.Helper()
	taken, said, failed := try(t, steps)
	if failed == nil {
		return
	}
	t.Logf("%v\n\n%s\nlooking for the fewest steps that fail, at most %d times", failed, said, tries)
	few := shrink(taken, tries, func(fewer []Step) bool {
		_, again, err := try(t, fewer)
		if err != nil {
			said, failed = again, err
		}
		t.Logf("%d steps: %v", len(fewer), err)
		return err != nil
	})
	t.Errorf("%v\n\nIt needs these %d steps of %d; to replay them, write them into a file, and: "+
		"make test-random ARGS=-steps=/path/to/file\n\n%s\n%s", failed, len(few), len(steps), Lines(few), said)
}

// Lines are steps as Parse reads them.
func Lines(steps []Step) string {
	var out strings.Builder
	for _, s := range steps {
		fmt.Fprintln(&out, s)
	}
	return out.String()
}

// shrink takes steps out as long as the others still fail: first halves, then ever smaller parts, from the beginning, since the last ones are what failed.
func shrink(steps []Step, tries int, fails func([]Step) bool) []Step {
	for part := len(steps) / 2; part > 0; part /= 2 {
		for from := 0; from+part <= len(steps) && len(steps) > 1; {
			if tries == 0 {
				return steps
			}
			tries--
			if fewer := slices.Concat(steps[:from], steps[from+part:]); fails(fewer) {
				steps = fewer
			} else {
				from += part
			}
		}
	}
	return steps
}
