package web

import (
	"strconv"
	"strings"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

// reportOutcome informs the balancer how the picked worker or peer (x.claim) handled the request.
func (x *exchange) reportOutcome(o balancer.Outcome) {
	if !x.claimed {
		return
	}
	if x.claim.RecordResponse(time.Now(), o); o == balancer.Failed {
		x.hiddenClaim.ResetCooldown() // after a failed retry, the first target is not at fault: lift its penalty
	}
}

// reportAndMaybeRetry reports the outcome that the response status implies. If the response is a 5xx from a suspect (a target that fails
// more often than the others), it may hide the failure from the client by retrying elsewhere, and then returns true.
func (x *exchange) reportAndMaybeRetry(up *upstream, resp *http1.Response) bool {
	switch {
	case resp.Status >= 500:
		x.reportOutcome(balancer.Failed)
	case x.req.isGRPC:
		x.reportOutcome(balancer.Unknown)
	default:
		x.reportOutcome(balancer.Succeeded)
	}
	if resp.Status < 500 ||
		!x.claimed ||
		!x.claim.HideFailure ||
		x.progress.interims > 0 ||
		x.tries+1 >= maxTries {
		return false
	}
	c := x.client
	x.rec.status = resp.Status
	x.reportStatus() // rollouts must see hidden failures too
	if counter := x.site.derived.counter; counter != nil {
		x.countRoute(&counter.Routes)
	}
	x.rec.status, x.rec.sentAt, x.hiddenClaim = 0, 0, x.claim
	up.exch, x.up = nil, nil
	up.sock.Close(false)
	c.shard.engine.stats.hidden.Add(1)
	x.retryRequest(balancer.DoneInfo{Now: time.Now()}, true)
	c.wake()
	return true
}

// grpcOutcome classifies a finished gRPC call. Server failures are the codes that google.rpc.Code maps to HTTP 500, 503 and 504: UNKNOWN,
// DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE and DATA_LOSS.
func (x *exchange) grpcOutcome() balancer.Outcome {
	switch code, _ := parseGRPCStatus(x.rec.grpcStatus, x.resp.chunks.Trailers(nil)); code {
	case 2, 4, 13, 14, 15:
		return balancer.Failed
	}
	return balancer.Succeeded
}

func parseGRPCStatus(fromHeader string, trailers []byte) (code uint64, ok bool) {
	status := fromHeader
	for line := range strings.Lines(string(trailers)) {
		if value, found := strings.CutPrefix(line, "grpc-status:"); found {
			status = strings.TrimSpace(value)
		}
	}
	code, err := strconv.ParseUint(status, 10, 32)
	return code, err == nil
}
