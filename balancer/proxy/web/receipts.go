package web

import (
	"bytes"
	"strconv"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
)

const (
	// askReceipt follows the value of fieldClient for a worker, and that of fieldQueue for a peer.
	askReceipt = " receipt"
	// receiptWaited is the value of fieldReceipt if the peer had no room at first.
	receiptWaited = "waited"
)

// queueNote is what a peer says in fieldQueue: how many microseconds the request has waited, and perhaps askReceipt. An older server
// sends none, and ignores one.
type queueNote struct {
	mayReturn    bool
	wantsReceipt bool
	answered     bool // the receipt is sent
	waited       time.Duration
}

func parseQueueNote(value []byte) queueNote {
	digits, wantsReceipt := bytes.CutSuffix(value, []byte(askReceipt))
	if len(digits) == 0 {
		return queueNote{}
	}
	us, err := strconv.ParseUint(string(digits), 10, 40)
	return queueNote{mayReturn: err == nil, wantsReceipt: wantsReceipt, waited: time.Duration(us) * time.Microsecond}
}

func (x *exchange) appendQueueNote(b []byte) []byte {
	if !x.r.Gated || x.r.Target.Kind != balancer.KindPeer { // else the peer is the successor of this process
		return b
	}
	b = strconv.AppendInt(append(b, "\r\n"+fieldQueue+": "...), time.Since(x.way.Came).Microseconds(), 10)
	if x.r.WantsReceipt {
		b = append(b, askReceipt...)
	}
	return b
}

// passReceipts is called when a request is given to a connection. It reports false if that has ended the exchange.
func (x *exchange) passReceipts(up *upstream) bool {
	if x.claimed && x.r.WantsReceipt && x.r.Target.Kind == balancer.KindWorker && !up.way.Told {
		x.r.WantsReceipt = false // nothing on this connection could give one
		x.r.Received(time.Now(), false)
	}
	note, value := &x.about.queue, "1"
	if x.way.HasWaited() {
		value = receiptWaited
	}
	if !note.mayReturn || note.answered || !note.wantsReceipt && value != receiptWaited {
		return true
	}
	note.answered = true
	if x.c.sock.Write([]byte("HTTP/1.1 102 Processing\r\n"+fieldReceipt+": "+value+"\r\n\r\n")) != nil {
		x.c.sock.Close(true)
		return false
	}
	return true
}

// takeReceipt reports whether an interim answer is only a receipt. A worker's own interim answer is one too.
func (x *exchange) takeReceipt(up *upstream, a *http1.Answer) bool {
	value := field(&a.Head, fieldReceipt)
	if x.claimed && (value != nil || x.r.WantsReceipt && up.t.Kind == balancer.KindWorker) {
		x.r.Received(time.Now(), string(value) == receiptWaited)
	}
	return value != nil
}

// takeBack places a request again that a busy peer has returned. That is no failure, so it may happen any number of times.
func (x *exchange) takeBack() {
	x.state, x.request.flow = statePlacing, min(x.request.flow, stalled)
	x.release(balancer.DoneInfo{Now: time.Now(), Refused: true, Busy: true})
	x.place()
}
