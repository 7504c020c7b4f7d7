package api

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// Every operation that is more than a GET is recorded when it is refused, for whichever reason.
func TestEveryRefusedOperationIsRecorded(t *testing.T) {
	// plan and doctor ask these too, so a verb that they refuse reports it itself.
	questions := []string{OpLook.pattern, OpKept.pattern}
	admin := Caller{Via: ViaSocket}
	for _, c := range []struct {
		caller Caller
		code   string
	}{
		{Caller{Via: ViaRemote, Certificate: "vera", Role: RoleViewer}, CodeForbidden},
		{admin, CodeInvalid}, {admin, CodeNoQuorum}, {admin, CodeFailed},
	} {
		for _, route := range newFake().operators() {
			if strings.HasPrefix(route.pattern, "GET ") || slices.Contains(questions, route.pattern) || route.pattern == OpReportRefusal.pattern {
				continue
			}
			t.Run(c.code+" "+route.word, func(t *testing.T) {
				f, caller := newFake(), &atomic.Pointer[Caller]{}
				f.err = Errorf(c.code, "", "no")
				caller.Store(&c.caller)
				k, _, socket := guarded(t, f, caller)
				method, path := pathOf(route.pattern, slices.Repeat([]string{OrderFlush}, strings.Count(route.pattern, "{")))
				status, _ := raw(t, socket, method, path, "{}")
				all := k.all()
				if status < 400 || len(all) != 1 || all[0].Route != route.pattern || httpStatus(all[0].Outcome) != status {
					t.Errorf("%s: status %d, entries %+v", route.pattern, status, all)
				}
			})
		}
	}
}

func TestUploadIsRecordedOnceIfItFails(t *testing.T) {
	k, client, _ := guarded(t, newFake(), nil)
	if _, err := Ask(t.Context(), client, OpKeepChunks, Blob("x")); err != nil || len(k.all()) > 0 {
		t.Errorf("an upload that works: %v, %+v", err, k.all())
	}
	var r refusals
	for range 5 {
		r.take(AuditEntry{Route: OpKeepChunks.pattern, What: "deploy", Outcome: CodeFailed}, k.Record)
	}
	if r.end(k.Record); len(k.all()) != 1 {
		t.Errorf("parallel requests that fail: %+v", k.all())
	}
}

func TestReportedRefusal(t *testing.T) {
	k, client, socket := guarded(t, newFake(), nil)
	ctx, attempt := BeginAttempt(t.Context(), "apply")
	if attempt.ReportFailure(ctx, errors.New("no node was asked")); len(k.all()) > 0 {
		t.Errorf("%+v", k.all())
	}
	if _, err := client.Apps(ctx, []string{"api", "mailer"}); err != nil {
		t.Fatal(err)
	}
	attempt.ReportFailure(ctx, errors.New("line 3: s3cret is no number"))
	e := k.newest(t)
	if e.What != "apply" || e.App != "api,mailer" || e.Outcome != CodeInvalid || !e.IsRefusal() || strings.Contains(e.Message, "s3cret") {
		t.Errorf("%+v", e)
	}
	raw(t, socket, "POST", "/v1/refusals", `{"verb":"delete","code":"ok"}`)
	if e := k.newest(t); e.What != "delete" || e.Outcome != CodeInvalid {
		t.Errorf("a report of success: %+v", e)
	}
}
