package web

import (
	"strconv"
	"strings"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
)

// reportOutcome tells the balancer how the target has answered.
func (x *exchange) reportOutcome(o balancer.Outcome) {
	if !x.claimed {
		return
	}
	if x.r.Answered(time.Now(), o); o == balancer.Failed {
		x.hidden.Excuse() // it does nothing if no failure was hidden
	}
}

// judgeAnswer reports the outcome that the head of an answer shows. It returns true if the answer is a suspect's failure that the client
// does not see: the request is then on its way to another target.
func (x *exchange) judgeAnswer(up *upstream, a *http1.Answer) bool {
	switch {
	case a.Status >= 500:
		x.reportOutcome(balancer.Failed)
	case x.request.grpc:
		x.reportOutcome(balancer.Unknown)
	default:
		x.reportOutcome(balancer.Succeeded)
	}
	if a.Status < 500 || !x.claimed || !x.r.HideFailure || x.slow.interims > 0 || x.tries+1 >= triesMost {
		return false
	}
	c := x.c
	x.record.status = a.Status
	x.judge() // a rollout has to see it
	if counter := x.site.inner.counter; counter != nil {
		x.countRoute(&counter.Routes)
	}
	x.record.status, x.record.given, x.hidden = 0, 0, x.r
	up.x, x.up = nil, nil
	up.sock.Close(false)
	c.s.e.stats.hidden.Add(1)
	x.again(balancer.DoneInfo{Now: time.Now()}, true)
	c.wake()
	return true
}

// outcomeOfCall judges a gRPC call that has ended. The server is to blame for the codes that google.rpc.Code maps to HTTP's 500, 503
// and 504: UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE and DATA_LOSS.
func (x *exchange) outcomeOfCall() balancer.Outcome {
	switch code, _ := parseCallStatus(x.record.callStatus, x.answer.chunks.Trailers(nil)); code {
	case 2, 4, 13, 14, 15:
		return balancer.Failed
	}
	return balancer.Succeeded
}

// parseCallStatus returns the grpc-status of the trailers, or else that of the head.
func parseCallStatus(ofHead string, trailers []byte) (code uint64, ok bool) {
	status := ofHead
	for line := range strings.Lines(string(trailers)) {
		if value, found := strings.CutPrefix(line, "grpc-status:"); found {
			status = strings.TrimSpace(value)
		}
	}
	code, err := strconv.ParseUint(status, 10, 32)
	return code, err == nil
}
