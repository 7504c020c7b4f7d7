package web

import (
	"sync"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
)

// resumableSilence is how long a young subscription may be silent, and still be taken for an answer.
const resumableSilence = 2 * time.Second

// Answer is a request that would fail if its worker stopped now. The processes of an upgrade exchange it.
type Answer struct {
	Age     time.Duration `json:"age"`
	Silence time.Duration `json:"silence"` // since anything but a heartbeat has moved in either direction
	// MayResume is set if the client has subscribed, and would reconnect. The response only looks like an answer.
	MayResume bool `json:"may_resume"`
	// IsQuiet is set for an event stream that has had no event for a while, and so is more likely a subscription.
	IsQuiet bool `json:"quiet"`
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
		if isAnswer && !answer.MayResume {
			failed++
		}
		switch {
		case x.socket != nil:
		case x.isRepeatable():
			x.repeatOnSuccessor()
		case x.state >= stateStreaming:
			x.cutResponse()
		default:
			x.fail(&http1.StatusError{Status: 502, Reason: "the worker had to stop before it answered"})
		}
	})
	return failed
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
	if x.socket != nil || x.isRepeatable() {
		return Answer{}, false
	}
	now := x.client.shard.now()
	answer = Answer{Age: now - x.rec.sentAt, Silence: now - max(x.req.lastRead, x.resp.lastRead, x.progress.acks.lastAck)}
	s := x.events
	if s == nil || s.record == nil {
		return answer, true
	}
	if !s.record.IsFlowing(time.Now()) {
		answer.Silence = time.Since(s.eventAt)
	}
	answer.IsQuiet = time.Since(s.eventAt) >= quietTime
	if s.record.IsAnswer(time.Now()) {
		return answer, true
	}
	answer.MayResume = true
	hasSpoken := s.eventAt.After(s.startAt)
	return answer, x.info.subscribes && answer.Age < balancer.FinishTime && hasSpoken && time.Since(s.eventAt) < resumableSilence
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
