package random

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Step is one operation or fault of a sequence. Its text form is "reload web by h2": the operation, the target app or server (omitted for
// the whole cluster), and the server that receives the command. A suffix such as "while kill-node h3" injects a fault during the operation.
type Step struct {
	Do, On, By string
	Fault, At  string // concurrent fault and its target; "" = none
}

func (s Step) String() string {
	out := s.Do
	if s.On != "" {
		out += " " + s.On
	}
	out += " by " + s.By
	if s.Fault != "" {
		out += " while " + s.Fault + " " + s.At
	}
	return out
}

// Parse reads one step per line. It ignores empty lines and # comments.
func Parse(text string) ([]Step, error) {
	var out []Step
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		what, fault, _ := strings.Cut(line, " while ")
		f, at := strings.Fields(what), strings.Fields(fault)
		if len(f) == 0 {
			continue
		}
		if len(f) < 3 ||
			len(f) > 4 ||
			f[len(f)-2] != "by" ||
			(len(at) != 0 && len(at) != 2) {
			return nil, fmt.Errorf("%q is not like %q", strings.TrimSpace(line), "reload web by h2 while kill-node h3")
		}
		s := Step{Do: f[0], By: f[len(f)-1]}
		if len(f) == 4 {
			s.On = f[1]
		}
		if len(at) > 0 {
			s.Fault, s.At = at[0], at[1]
		}
		for _, name := range append([]string{s.Do}, at[:len(at)/2]...) {
			if _, ok := findOperation(name); !ok {
				return nil, fmt.Errorf("there is no operation %q", name)
			}
		}
		out = append(out, s)
	}
	return out, nil
}

// Draw returns count random steps, each possible after the preceding ones. The same seed gives the same steps.
func Draw(seed uint64, count int) []Step {
	r := rand.New(rand.NewPCG(seed, seed))
	s := initialState()
	var out []Step
	for len(out) < count {
		var candidates []operation
		for _, o := range operations() {
			if len(o.targets(s)) > 0 {
				candidates = append(candidates, slices.Repeat([]operation{o}, o.weight)...)
			}
		}
		o := candidates[r.IntN(len(candidates))]
		targets := o.targets(s)
		step := Step{Do: o.name, On: targets[r.IntN(len(targets))]}
		servers := s.up()
		step.By = servers[r.IntN(len(servers))]
		if f, at := drawFault(s, step, r); r.IntN(4) == 0 && len(at) > 0 {
			step.Fault, step.At = f.name, at[r.IntN(len(at))]
		}
		out = append(out, step)
		o.update(s, step.On)
	}
	return out
}

// drawFault picks a fault or an upgrade to inject during a step, and returns its possible targets. Server operations get none, because
// their outcome would be unpredictable.
func drawFault(s *state, step Step, r *rand.Rand) (operation, []string) {
	candidates := slices.DeleteFunc(operations(), func(o operation) bool { return !o.interrupts })
	o := candidates[r.IntN(len(candidates))]
	return o, o.targetsDuring(s, step)
}

// targetsDuring returns the servers or apps that the fault may hit during a step.
func (o operation) targetsDuring(s *state, step Step) []string {
	if op, _ := findOperation(step.Do); !op.waits || !o.interrupts {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(o.targets(s)), func(at string) bool { return at == step.By })
}

// isPossible reports whether the step can run in a state. Shrinking may have removed steps that it depends on.
func (s Step) isPossible(now *state) bool {
	o, ok := findOperation(s.Do)
	f, _ := findOperation(s.Fault)
	return ok && slices.Contains(o.targets(now), s.On) && slices.Contains(now.up(), s.By) &&
		(s.Fault == "" || slices.Contains(f.targetsDuring(now, s), s.At))
}
