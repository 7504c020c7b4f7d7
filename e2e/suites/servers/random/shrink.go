package random

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Check runs steps. On failure it spends up to tries further runs on finding the shortest failing sequence, and reports that.
func Check(t testing.TB, steps []Step, tries int) {
	t.Helper()
	taken, output, failed := trySteps(t, steps)
	if failed == nil {
		return
	}
	t.Logf("%v\n\n%s\nlooking for the fewest steps that fail, at most %d times", failed, output, tries)
	shortest := shrink(taken, tries, func(fewer []Step) bool {
		_, newOutput, err := trySteps(t, fewer)
		if err != nil {
			output, failed = newOutput, err
		}
		t.Logf("%d steps: %v", len(fewer), err)
		return err != nil
	})
	t.Errorf("%v\n\nIt needs these %d steps of %d; to replay them, write them into a file, and: "+
		"make test-random ARGS=-steps=/path/to/file\n\n%s\n%s", failed, len(shortest), len(steps), Lines(shortest), output)
}

// Lines formats steps in the form that Parse reads.
func Lines(steps []Step) string {
	var out strings.Builder
	for _, s := range steps {
		fmt.Fprintln(&out, s)
	}
	return out.String()
}

// shrink removes steps as long as the rest still fails: first halves, then ever smaller parts. It starts at the front, because the failure
// occurred in the last steps.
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
