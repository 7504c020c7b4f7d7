package web

import (
	"bytes"
	"strconv"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

// A receipt is a 1xx response by which a worker or peer signals that it has started on a request. The balancer uses it for flow control.
const (
	// receiptSuffix requests a receipt. It is appended to headerClient for a worker and to headerQueue for a peer.
	receiptSuffix = " receipt"
	// receiptWaited is the headerReceipt value if the request had to queue on the peer.
	receiptWaited = "waited"
)

// queueInfo is a parsed headerQueue: microseconds waited so far, then an optional receiptSuffix.
type queueInfo struct {
	mayReturn    bool // the sender takes the request back if the workers are busy
	wantsReceipt bool
	receiptSent  bool
	waited       time.Duration
	extraHold    time.Duration // from headerHold
}

func parseQueueInfo(value []byte) queueInfo {
	digits, wantsReceipt := bytes.CutSuffix(value, []byte(receiptSuffix))
	if len(digits) == 0 {
		return queueInfo{}
	}
	us, err := strconv.ParseUint(string(digits), 10, 40)
	return queueInfo{mayReturn: err == nil, wantsReceipt: wantsReceipt, waited: time.Duration(us) * time.Microsecond}
}

// parseHold reads microseconds, or returns 0.
func parseHold(value []byte) time.Duration {
	if len(value) == 0 {
		return 0
	}
	us, _ := strconv.ParseUint(string(value), 10, 40)
	return min(time.Duration(us)*time.Microsecond, balancer.MaxDistance)
}

// appendQueueInfo adds headerQueue if the balancer allows the peer to return the request when its workers are busy (Gated).
func (x *exchange) appendQueueInfo(b []byte) []byte {
	if !x.claim.Gated {
		return b
	}
	b = strconv.AppendInt(append(b, "\r\n"+headerQueue+": "...), time.Since(x.attempt.ArrivedAt).Microseconds(), 10)
	if x.claim.WantsReceipt {
		b = append(b, receiptSuffix...)
	}
	if x.claim.ExtraHold() > 0 {
		b = strconv.AppendInt(append(b, "\r\n"+headerHold+": "...), x.claim.ExtraHold().Microseconds(), 10)
	}
	return b
}

// sendReceipts issues the receipts that are due when a request gets its upstream connection. It returns false if the exchange has ended.
func (x *exchange) sendReceipts(up *upstream) bool {
	if x.claimed &&
		x.claim.WantsReceipt &&
		x.claim.Target.Kind == balancer.KindWorker &&
		!up.dialed.ReadsClientHeader {
		x.claim.WantsReceipt = false // the worker does not read headerClient, so it cannot send receipts
		x.claim.RecordReceipt(time.Now(), false)
	}
	queue, value := &x.info.queue, "1"
	if x.attempt.HasWaited() {
		value = receiptWaited
	}
	if !queue.mayReturn ||
		queue.receiptSent ||
		(!queue.wantsReceipt && value != receiptWaited) {
		return true
	}
	queue.receiptSent = true
	if x.client.sock.Write([]byte("HTTP/1.1 102 Processing\r\n"+headerReceipt+": "+value+"\r\n\r\n")) != nil {
		x.client.sock.Close(true)
		return false
	}
	return true
}

// handleReceipt passes a receipt to the balancer; any 1xx from a worker counts as one. It reports whether resp was only a receipt.
func (x *exchange) handleReceipt(up *upstream, resp *http1.Response) bool {
	value := getHeader(&resp.Message, headerReceipt)
	if x.claimed &&
		(value != nil || (x.claim.WantsReceipt && up.target.Kind == balancer.KindWorker)) {
		x.claim.RecordReceipt(time.Now(), string(value) == receiptWaited)
	}
	return value != nil
}

// redispatchReturned dispatches a request that a busy peer returned. This is not a failure, so it does not count toward maxTries.
func (x *exchange) redispatchReturned() {
	x.state, x.req.flow = stateDispatching, min(x.req.flow, stalled)
	x.releaseClaim(balancer.DoneInfo{Now: time.Now(), Refused: true, Busy: true})
	x.dispatch()
}
