package release

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/apitest"
)

func newTestDraft(t *testing.T) (*draft, *bytes.Buffer) {
	said := new(bytes.Buffer)
	c := Caller{Dir: t.TempDir(), Output: said, Logf: func(format string, args ...any) { fmt.Fprintf(said, format+"\n", args...) }}
	d := &draft{source: &source{caller: c}, Caller: c}
	d.folder.Root, d.folder.Logf = c.Dir, c.Logf
	return d, said
}

// connectTo gives a draft a node that has these routes.
func connectTo(t *testing.T, d *draft, routes ...api.Route) {
	t.Helper()
	d.Client = apitest.StartNode(t, routes...)
	d.caller = d.Caller
}

// always responds with the values in turn, and then with the last one.
func always[In, Out any](op api.Operation[In, Out], values ...Out) api.Route {
	var calls atomic.Int64
	return op.Handle(func(context.Context, api.Request, In) (Out, error) {
		return values[min(int(calls.Add(1)), len(values))-1], nil
	})
}
