package api

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// Every refused operation other than a GET is written to the audit log, whatever the reason.
func TestEveryRefusedOperationIsRecorded(t *testing.T) {
	// plan and doctor also send these read-only requests, so a command that fails on one reports the refusal itself.
	readOnly := []string{OpPreflight.pattern, OpMatchSecrets.pattern, OpMatchProduction.pattern}
	admin := Caller{Via: ViaSocket}
	for _, c := range []struct {
		caller Caller
		code   string
	}{
		{Caller{Via: ViaRemote, Certificate: "vera", Role: RoleViewer}, CodeForbidden},
		{admin, CodeInvalid}, {admin, CodeNoQuorum}, {admin, CodeFailed},
	} {
		for _, route := range newFake().operators() {
			if strings.HasPrefix(route.pattern, "GET ") || slices.Contains(readOnly, route.pattern) ||
				route.pattern == OpReportRefusal.pattern {
				continue
			}
			t.Run(c.code+" "+route.action, func(t *testing.T) {
				f, caller := newFake(), &atomic.Pointer[Caller]{}
				f.err = Errorf(c.code, "", "no")
				caller.Store(&c.caller)
				auditLog, _, socket := guarded(t, f, caller)
				method, path := expandPattern(route.pattern, slices.Repeat([]string{OrderFlush}, strings.Count(route.pattern, "{")))
				status, _ := raw(t, socket, method, path, "{}")
				all := auditLog.all()
				if status < 400 ||
					len(all) != 1 ||
					all[0].Route != route.pattern ||
					httpStatus(all[0].Outcome) != status {
					t.Errorf("%s: status %d, entries %+v", route.pattern, status, all)
				}
			})
		}
	}
}

func TestUploadIsRecordedOnceIfItFails(t *testing.T) {
	auditLog, client, _ := guarded(t, newFake(), nil)
	if _, err := Ask(t.Context(), client, OpUploadChunks, Blob("x")); err != nil || len(auditLog.all()) > 0 {
		t.Errorf("an upload that works: %v, %+v", err, auditLog.all())
	}
	var r refusals
	for range 5 {
		r.take(AuditEntry{Route: OpUploadChunks.pattern, What: "deploy", Outcome: CodeFailed}, auditLog.Record)
	}
	if r.end(auditLog.Record); len(auditLog.all()) != 1 {
		t.Errorf("parallel requests that fail: %+v", auditLog.all())
	}
}

func TestReportedRefusal(t *testing.T) {
	auditLog, client, socket := guarded(t, newFake(), nil)
	ctx, attempt := BeginAttempt(t.Context(), "apply")
	if attempt.ReportFailure(ctx, errors.New("no node was asked")); len(auditLog.all()) > 0 {
		t.Errorf("%+v", auditLog.all())
	}
	if _, err := client.Apps(ctx, []string{"api", "mailer"}); err != nil {
		t.Fatal(err)
	}
	attempt.ReportFailure(ctx, errors.New("line 3: s3cret is no number"))
	e := auditLog.newest(t)
	if e.What != "apply" ||
		e.App != "api,mailer" ||
		e.Outcome != CodeInvalid ||
		!e.IsRefusal() ||
		strings.Contains(e.Message, "s3cret") {
		t.Errorf("%+v", e)
	}
	raw(t, socket, "POST", "/v1/refusals", `{"verb":"delete","code":"ok"}`)
	if e := auditLog.newest(t); e.What != "delete" || e.Outcome != CodeInvalid {
		t.Errorf("a report of success: %+v", e)
	}
}
