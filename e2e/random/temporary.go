package random

import (
	"fmt"

	"meshnode/e2e/lab"
)

// temporary is the server that comes and goes. It takes workers, and no client comes in by it.
const temporary = "h5"

func temporaryOperations() []operation {
	while := func(helped bool) func(*state) []string {
		return func(s *state) []string {
			if s.helped != helped {
				return nil
			}
			return []string{temporary}
		}
	}
	gone := func(s *state, _ string) { s.helped = false }
	return []operation{
		{name: "start-temporary", often: 8, on: while(false), do: joined(byKey), then: func(s *state, _ string) { s.helped = true },
			limit: returning},
		{name: "stop-temporary", often: 2, on: while(true), do: func(w *world, on string, _ *lab.Node) error { return w.stop(on) },
			then: gone, costs: lasting, limit: returning},
		{name: "leave-temporary", often: 1, on: while(true), do: toldToLeave, then: gone, costs: lasting, limit: returning},
		{name: "kill-temporary", often: 1, on: while(true),
			do:   func(w *world, on string, _ *lab.Node) error { w.nodes[on].Kill(); return nil },
			then: gone, costs: anything, limit: healing},
	}
}

// lasting allows the loss of what clients kept open on the server's workers. No app that runs once has a gap.
func lasting(_ string, lost loss) bool { return lost.lasting() }

func toldToLeave(w *world, on string, by *lab.Node) error {
	if err := w.verb(by, "leave", on); err != nil {
		return err
	}
	code, _, err := w.nodes[on].Exited(stopping)
	if err == nil && code != 0 {
		err = fmt.Errorf("%s left with exit code %d", on, code)
	}
	return err
}
