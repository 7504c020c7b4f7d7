package control

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	prints "meshnode/node/workers/logs"
)

// newTestTail returns a log merger for the servers a and b, which the test feeds, and the lines that it emits.
func newTestTail(q api.LogQuery) (*tailing, *[]string) {
	var got []string
	return &tailing{c: &output{cluster: &cluster.View{Node: "h2"}}, q: q, in: make(chan arrival, sourceLines),
		from: map[string]bool{"a": true, "b": true}, named: map[string]bool{}, previewed: map[string]bool{}, dropped: map[string]uint64{},
		emit: func(l api.LogLine) error {
			got = append(got, l.Node+"/"+l.Kind+"/"+l.Text)
			return nil
		}}, &got
}

func lineOf(node, kind string, second int64) arrival {
	return arrival{node: node, line: api.LogLine{Node: node, Kind: kind, Time: time.Unix(second, 0), Text: fmt.Sprint(second)}}
}

func TestLogsMergeThePastThenFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tail, got := newTestTail(api.LogQuery{Lines: 3})
		tail.c.cluster.SetMembers(map[string]mesh.Member{"down": member("down", mesh.Failed), "left": member("left", mesh.Left)})
		for _, a := range []arrival{lineOf("b", "", 2), lineOf("b", "", 4), lineOf("b", api.KindNow, 0), lineOf("b", "", 9),
			lineOf("a", api.KindProgress, 0), lineOf("a", "", 1), lineOf("a", "", 3), lineOf("a", api.KindNow, 0), lineOf("a", "", 8)} {
			tail.in <- a
		}
		must(t, tail.past(t.Context()))
		equal(t, "past", *got, []string{"down/" + api.KindUnreachable + "/its status is failed", "b//2", "a//3", "b//4"})
		*got = nil
		ctx, cancel := context.WithTimeout(t.Context(), 3*lookAround)
		defer cancel()
		if err := tail.follow(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the end of the context", err)
		}
		equal(t, "new lines", *got, []string{"a//8", "b//9"})
	})
}

func TestLogsWaitOnlyForAServerThatSearches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tail, got := newTestTail(api.LogQuery{Lines: 9})
		tail.in <- lineOf("b", "", 1)
		tail.in <- lineOf("b", api.KindNow, 0)
		time.AfterFunc(time.Second, func() { tail.in <- lineOf("a", api.KindProgress, 0) })
		time.AfterFunc(2*time.Second, func() { tail.in <- lineOf("b", "", 2) })
		begun := time.Now()
		must(t, tail.past(t.Context()))
		equal(t, "wait", time.Since(begun), time.Second+pastTime)
		equal(t, "lines", *got, []string{"a/" + api.KindUnreachable + "/it does not answer", "b//1"})
	})
}

func TestSearchPreviewsAFinishedServerOnce(t *testing.T) {
	tail, got := newTestTail(api.LogQuery{Grep: "x", Progress: true})
	for _, a := range []arrival{lineOf("a", "", 1), lineOf("a", "", 2), lineOf("b", "", 3), {node: "a", over: true},
		lineOf("b", api.KindProgress, 10), lineOf("b", api.KindProgress, 20), {node: "b", over: true, err: errors.New("reset")}} {
		must(t, tail.arrived(a))
	}
	equal(t, "lines", *got, []string{"a/" + api.KindPreview + "/2", "b/" + api.KindProgress + "/10", "b/" + api.KindProgress + "/20",
		"b/" + api.KindUnreachable + "/reset"})
	equal(t, "waiting", tail.waiting(), false)
}

func TestLocalSearchReportsProgress(t *testing.T) {
	tail, got := newTestTail(api.LogQuery{})
	report := tail.c.newSearchReporter(api.LogQuery{Grep: "x"}, tail.emit)
	must(t, report(prints.Progress{}))
	must(t, report(prints.Progress{Done: 1, Total: 4, Found: make([]prints.Line, 1)}))
	must(t, report(prints.Progress{Done: 4, Total: 4, Found: make([]prints.Line, 9)}))
	preview, progress := "h2/"+api.KindPreview+"/", "h2/"+api.KindProgress+"/"
	equal(t, "lines", *got, []string{progress + "waits for other searches to end", preview, progress + "25% searched, 1 found",
		preview, preview, preview, preview, progress + "99% searched, 9 found"})

	at := time.Unix(1, 0)
	equal(t, "line", tail.c.toLogLine(prints.Line{Time: at, App: "web", Worker: "1", Stream: "err", Text: "x", Dropped: 2}),
		api.LogLine{Time: at, Node: "h2", App: "web", Worker: "1", Stream: "err", Text: "x", Dropped: 2, Kind: api.KindDropped})
	equal(t, "kind", tail.c.toLogLine(prints.Line{Now: true}).Kind, api.KindNow)
	wantError(t, tail.c.handleLocalLogs(t.Context(), api.LogQuery{Grep: "("}, tail.emit), api.CodeInvalid, "not a valid regular expression")
}

func TestLogsSayWhereALimitLeavesLinesOut(t *testing.T) {
	for name, c := range map[string]struct {
		lines int
		want  []string
	}{
		"a server's limit hides wanted lines": {3, []string{"/cut/", "b//1", "a//2", "a//3"}},
		"fewer lines than wanted":             {9, []string{"/cut/", "b//1", "a//2", "a//3"}},
		"only unwanted lines are missing":     {2, []string{"a//2", "a//3"}},
	} {
		tail, got := newTestTail(api.LogQuery{Lines: c.lines, MarksCut: true})
		for _, a := range []arrival{lineOf("a", api.KindCut, 2), lineOf("a", "", 2), lineOf("a", "", 3), lineOf("b", "", 1)} {
			must(t, tail.arrived(a))
		}
		must(t, tail.tell())
		equal(t, name, *got, c.want)
	}
}
