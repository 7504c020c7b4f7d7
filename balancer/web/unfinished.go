package web

import (
	"sync"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

// longPollAge is the wait from which a GET is taken for a long poll. A younger one may be at work, and should not run twice.
const longPollAge = 10 * time.Second

// Answer is a request that is better finished by its worker. The processes of an upgrade exchange it.
type Answer struct {
	Age       time.Duration `json:"age"`
	IsFlowing bool          `json:"flowing"`
	IsQuiet   bool          `json:"quiet"` // it has begun, and is more likely a subscription
	// MayResume is set if the client has subscribed, and would reconnect. The response only looks like an answer.
	MayResume bool `json:"may_resume"`
	// MayRepeat is set if the successor could take the request.
	MayRepeat bool `json:"may_repeat"`
}

// Unfinished is what an engine has open on one worker.
type Unfinished struct {
	Requests int // all that the picker does not count as streams
	Answers  []Answer
}

// ListUnfinished returns what is open on a local worker.
func (e *Engine) ListUnfinished(worker string) (open Unfinished) {
	e.visitExchanges(worker, func(x *exchange) {
		if x.socket == nil && (x.events == nil || x.events.record == nil) {
			open.Requests++
		}
		answer, isAnswer := x.describeAnswer()
		if isAnswer {
			open.Answers = append(open.Answers, answer)
		}
	})
	return open
}

// CutWorker takes all requests from a worker that has to stop. Those that can be repeated go to its successor. The others fail, and it
// returns their number. WebSockets end by Picker.DrainStreams.
func (e *Engine) CutWorker(worker string) (failed int) {
	e.visitExchanges(worker, func(x *exchange) {
		answer, isAnswer := x.describeAnswer()
		if isAnswer && !answer.MayResume && !answer.MayRepeat {
			failed++
		}
		switch {
		case x.socket != nil:
		case x.isRepeatable():
			x.repeatOnSuccessor()
		case x.state >= stateStreaming && x.events != nil:
			x.cutResponse()
		case x.state >= stateStreaming: // as after a crash: SockJS in Node.js notices nothing but a reset
			x.client.sock.Close(true)
		default:
			x.fail(&http1.StatusError{Status: 502, Reason: "the worker had to stop before it answered"})
		}
	})
	return failed
}

// MovePolls sends the waiting polls of Engine.IO away from a worker that gets no more requests. Their sessions are over, and their clients
// would hear nothing until the poll ends.
func (e *Engine) MovePolls(worker string) {
	e.visitExchanges(worker, func(x *exchange) {
		if x.info.session.isPolling && x.isRepeatable() {
			x.repeatOnSuccessor()
		}
	})
}

// visitExchanges calls visit on the event loops, one after the other, and returns when all are done.
func (e *Engine) visitExchanges(worker string, visit func(*exchange)) {
	target := balancer.Target{Kind: balancer.KindWorker, ID: worker}
	for _, s := range e.shards {
		var visited sync.WaitGroup
		visited.Add(1)
		isOpen := s.loop.Run(func() {
			defer visited.Done()
			s.forEachClient(func(c *client) {
				if x := c.exch; x != nil && x.up != nil && x.up.target.Target == target {
					visit(x)
				}
			})
		})
		if isOpen {
			visited.Wait()
		}
	}
}

func (x *exchange) isRepeatable() bool {
	return x.info.readOnly && x.isUnanswered() && !x.site.Picker.Settings().NoRetry
}

func (x *exchange) describeAnswer() (answer Answer, isAnswer bool) {
	answer = Answer{Age: x.client.shard.now() - x.rec.sentAt, IsFlowing: x.isFlowing(), IsQuiet: x.isQuiet(), MayRepeat: x.isRepeatable()}
	switch s := x.events; {
	case x.socket != nil:
		return answer, false
	case answer.MayRepeat:
		return answer, answer.Age < longPollAge && !x.info.session.isPolling
	case s == nil || s.record == nil || s.record.IsAnswer(time.Now()):
		return answer, true
	}
	answer.MayResume = true
	return answer, x.events.record.IsYoungAndSpeaking(time.Now())
}

func (x *exchange) repeatOnSuccessor() {
	c, up := x.client, x.up
	up.exch, x.up, x.rec.sentAt = nil, nil, 0
	up.sock.Close(true)
	x.restartAttempt()
	x.retryRequest(balancer.DoneInfo{Now: time.Now(), Refused: true}, false)
	c.wake()
}

// restartAttempt lets a request that has lost its worker wait for the next one as long as a new request would.
func (x *exchange) restartAttempt() {
	x.attempt, x.info.queue.waited, x.tries = balancer.Attempt{}, 0, 0
}
