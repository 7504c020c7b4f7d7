package fsm

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestPrepareAtTheLimits(t *testing.T) {
	held := func(hold, share int) Command { return Command{Put: &Put{App: app("a"), Hold: hold, Share: share}} }
	failed := func(why, lines, line int) Command {
		tail := append(make([]string, lines-1), strings.Repeat("x", line))
		return Command{Proceed: &Proceed{Action: Fail, Failure: spec.Failure{Why: strings.Repeat("x", why), Tail: tail}}}
	}
	deployed := func(time int64, parallel int, items ...spec.Item) Command {
		return Command{Deploy: &Deploy{spec.Deployment{Time: time, Parallel: parallel, Items: items}}}
	}
	a := spec.Item{App: "a", State: spec.Waiting, Want: new(app("a"))}
	for want, all := range map[bool][]Command{
		true: {held(1024, 99), failed(512, 10, 256), deployed(1, 1, a, spec.Item{App: "b", State: spec.Skipped}),
			{Claim: &Claim{App: "a", Node: "h", Token: "t"}}},
		false: {held(1025, 0), held(-1, 0), held(1, 100), held(0, 1), held(1, -1), failed(513, 1, 1), failed(0, 1, 1), failed(1, 11, 1),
			failed(1, 1, 257), deployed(0, 1, a), deployed(1, 0, a), deployed(1, 1), deployed(1, 1, a, a),
			deployed(1, 1, spec.Item{App: "b", State: spec.Waiting, Want: a.Want}),
			deployed(1, 1, spec.Item{App: "a", State: spec.Waiting, Want: &spec.App{Name: "a"}}),
			{Proceed: &Proceed{Action: Cancel}}, {Proceed: &Proceed{Action: "x"}}, {Claim: &Claim{App: "a", Node: "h"}},
			{Put: &Put{App: app("a"), Restored: &spec.Restored{Step: spec.Running}}}},
	} {
		for i, c := range all {
			_, err := c.Prepare()
			equal(t, fmt.Sprint("case ", i, ": ", err), err == nil, want)
		}
	}
}
