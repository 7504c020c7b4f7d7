package slowness

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
)

// simulation feeds a detector with steps of five seconds.
type simulation struct {
	*rand.Rand
	detector Detector
	steps    []stats.Requests
	counter  stats.Counter
	hasCause bool
}

func newSimulation(seed uint64) *simulation {
	return &simulation{Rand: rand.New(rand.NewPCG(seed, 51))}
}

// send adds one step of randomly arriving requests, at rate per second. seconds draws each request's duration.
func (s *simulation) send(rate float64, seconds func() float64) {
	for at := s.ExpFloat64() / rate; at < 5; at += s.ExpFloat64() / rate {
		took := time.Duration(seconds() * 1e9)
		if s.counter.Count(200, 0, took, 0); took > stats.OverdueTime {
			s.counter.CountOverdue()
		}
	}
}

func (s *simulation) around(median float64) func() float64 {
	return func() float64 { return median * math.Exp(s.NormFloat64()*0.5) }
}

func (s *simulation) endStep() (slow bool) {
	s.steps = slices.Insert(s.steps[:min(len(s.steps), MaxSteps)], 0, s.counter.TakeRecent())
	s.detector.Evaluate(s.steps, s.hasCause)
	return s.detector.SlowSteps() > 0
}

// A day with a quiet night, bursts of visitors, cold workers after deploys, export jobs and long polls raises no false alarm.
func TestADayOfMixedLoadIsNotSlow(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes seconds of CPU time")
	}
	const hour = 720
	for seed := range uint64(12) {
		s, peak := newSimulation(seed), []float64{0.5, 3, 20, 100}[seed%4]
		burst, polls := 1.0, 1.0
		for step := range 24 * hour {
			if s.IntN(12) == 0 {
				burst = math.Exp(s.NormFloat64() * 0.7)
			}
			if s.IntN(60) == 0 {
				polls = math.Exp(s.NormFloat64())
			}
			rate := peak * burst * (0.51 - 0.5*math.Cos(float64(step)/(24*hour)*2*math.Pi))
			cold := map[bool]float64{true: 5, false: 1}[step%(2*hour) == 100]
			s.send(rate*0.4, s.around(0.001*cold))
			s.send(rate*0.6, s.around(0.015*cold))
			s.send(rate*0.02, s.around(0.8))
			s.send(peak*0.1*polls, func() float64 { return min(s.ExpFloat64()*20, 30) })
			if step%hour < 24 {
				s.send(2, s.around(1.5))
			}
			if s.endStep() {
				t.Fatalf("seed %d: slow at step %d: %+v", seed, step, s.detector.compareToBaseline(s.steps))
			}
		}
	}
}

func TestTenTimesSlowerIsFoundAndEnds(t *testing.T) {
	for name, c := range map[string]struct{ rate, usual, affected, rateAfter float64 }{
		"all requests": {20, 0.008, 1, 1}, "a quick app": {100, 0.003, 1, 1}, "a slow app": {20, 0.3, 1, 1},
		"few requests":                        {2, 0.02, 1, 1},
		"clients that wait for each response": {100, 0.01, 1, 0.1}, "two of five": {50, 0.02, 0.4, 1},
	} {
		for seed := range uint64(10) {
			s := newSimulation(seed)
			s.hasCause = true
			run := func(steps int, factor, rate float64, until bool) int {
				for step := range steps {
					s.send(rate*c.affected, s.around(c.usual*factor))
					s.send(rate*(1-c.affected), s.around(0.001))
					if s.send(rate*0.05, s.around(25)); s.endStep() == until {
						return step + 1
					}
				}
				return 0
			}
			if run(24, 1, c.rate, true) != 0 || run(4, 10, c.rate*c.rateAfter, true) == 0 {
				t.Errorf("%s, seed %d: slow too soon, or not within 20 s", name, seed)
			} else if run(720, 10, c.rate*c.rateAfter, false) != 0 || run(8, 1, c.rate, false) == 0 {
				t.Errorf("%s, seed %d: over too soon, or not within 40 s", name, seed)
			}
		}
	}
}

func TestRequestsThatNeverEndAreSlow(t *testing.T) {
	s := newSimulation(1)
	for range 12 {
		s.send(10, s.around(0.01))
		s.endStep()
	}
	slow := s.endStep()
	for range 4 {
		for range 50 {
			s.counter.CountOverdue()
		}
		slow = s.endStep()
	}
	if !slow {
		t.Errorf("%+v", s.detector.compareToBaseline(s.steps))
	}
}

// Neither hangs nor long polls have a diagnosed cause here, so only the final status code distinguishes them.
func TestHalfOfTheRequestsHangOrBecomeLongPolls(t *testing.T) {
	for status, want := range map[int]bool{499: true, 504: true, 200: false} {
		s, slow := newSimulation(1), false
		sendQuick := func(rate float64) {
			s.send(rate, s.around(0.002))
			for range 12 { // as bots do
				s.counter.Count(404, 0, time.Millisecond, 0)
			}
		}
		for range 18 {
			sendQuick(6)
			s.endStep()
		}
		for step := range 6 {
			sendQuick(3)
			for range 15 {
				if s.counter.CountOverdue(); step > 0 {
					s.counter.Count(status, 0, 8*time.Second, 0)
				}
			}
			slow = s.endStep()
		}
		if slow != want {
			t.Errorf("they end with %d: slow is %v", status, slow)
		}
	}
}

func TestDiagnose(t *testing.T) {
	const ms = time.Millisecond
	slow := Verdict{Share: 1, SlowP50: 200 * ms, Usual: 10 * ms, Now: stats.Phases{Worker: 0.2}, Base: stats.Phases{Worker: 0.01}}
	queued, reading := slow, slow
	queued.Now, reading.Now = stats.Phases{Queue: 0.19, Worker: 0.01}, stats.Phases{Client: 0.19, Worker: 0.01}
	behindDatabase, download := slow, slow
	download.Now.Client = 1
	behindDatabase.SlowP50, behindDatabase.Now = 2*time.Second, stats.Phases{Queue: 1.8, Worker: 0.2}
	db := api.Wait{Address: "db", Seen: 100, Now: 4, Before: 0.2, Delay: 190 * ms}
	for name, c := range map[string]struct {
		v    Verdict
		e    api.Evidence
		want string
	}{
		"database": {slow, api.Evidence{CPU: 0.05, Waits: []api.Wait{db}}, api.CauseDependency},
		"database on a busy machine": {slow, api.Evidence{CPU: 0.05, CPUWait: 0.3, Others: 0.9, Waits: []api.Wait{db}},
			api.CauseDependency},
		"a queue behind a database":  {behindDatabase, api.Evidence{CPU: 0.05, Waits: []api.Wait{db}}, api.CauseDependency},
		"database and a download":    {download, api.Evidence{Waits: []api.Wait{db}}, api.CauseDependency},
		"database on a full machine": {slow, api.Evidence{CPU: 0.1, CPUWait: 2.5, Others: 0.9, Waits: []api.Wait{db}}, api.CauseDependency},
		"queue":                      {queued, api.Evidence{}, api.CauseQueue},
		"clients":                    {reading, api.Evidence{}, api.CauseClients},
		"computation":                {slow, api.Evidence{CPU: 1.9}, api.CauseCPU},
		"computation beside others":  {slow, api.Evidence{CPU: 0.8, CPUWait: 1.1, Others: 0.6}, api.CauseCPU},
		"neighbours":                 {slow, api.Evidence{CPU: 0.2, CPUWait: 1.5, Others: 0.9}, api.CauseNeighbours},
		"a timer":                    {slow, api.Evidence{CPU: 0.05}, ""},
		"a subscription": {slow,
			api.Evidence{Waits: []api.Wait{{Address: "mq", Seen: 80, Now: 2, Before: 2, Delay: 200 * ms}}}, ""},
		"a little wait": {slow, api.Evidence{Waits: []api.Wait{{Address: "db", Seen: 8, Now: 0.2, Delay: 8 * ms}}}, ""},
		"two addresses": {slow,
			api.Evidence{Waits: []api.Wait{db, {Address: "cache", Seen: 90, Now: 3, Delay: 150 * ms}}}, ""},
		"computation and a long wait": {slow,
			api.Evidence{CPU: 1.9, Waits: []api.Wait{{Address: "db", Seen: 80, Now: 2, Delay: 100 * ms}}}, ""},
	} {
		c.e.Node, c.e.Workers, c.e.Served = "web-1", 2, 20
		if got := Diagnose(c.v, []api.Evidence{c.e}); got.Kind != c.want {
			t.Errorf("%s: %+v, want %q", name, got, c.want)
		}
	}
}

// A slowdown that is over must not count as ongoing, because inspecting the workers then would show only their usual waits.
func TestVerdictOfPastRequestsIsNotOngoing(t *testing.T) {
	for name, rateAfterwards := range map[string]float64{"quick requests": 10, "no requests": 1e-9} {
		s := newSimulation(1)
		judge := func(rate, seconds float64) Verdict {
			s.send(rate, func() float64 { return seconds })
			s.endStep()
			return s.detector.compareToBaseline(s.steps)
		}
		for range 20 {
			judge(10, 0.06)
		}
		for step := range 4 {
			if v := judge(10, 0.6); step > 0 && !v.Ongoing {
				t.Errorf("%s: in step %d of the slow time: %+v", name, step, v)
			}
		}
		if v := judge(rateAfterwards, 0.06); v.Share == 0 || v.Ongoing {
			t.Errorf("%s: after the slow time: %+v", name, v)
		}
	}
}

func TestVerdictOfAHangIsOngoingUntilItsRequestsEnd(t *testing.T) {
	s := newSimulation(1)
	for range 20 {
		s.send(20, s.around(0.01))
		s.endStep()
	}
	s.counter.CountOverdue() // a long poll, which outlasts the hang
	for range 3 {
		for range 100 {
			s.counter.CountOverdue()
		}
		s.endStep()
	}
	if s.endStep(); !s.detector.last.Ongoing {
		t.Errorf("while they hang: %+v", s.detector.last)
	}
	for range 100 {
		s.counter.CountOverdue()
	}
	s.endStep()
	for range 400 {
		s.counter.Count(200, 0, time.Minute, 0)
	}
	s.send(20, s.around(0.01))
	if s.endStep(); s.detector.last.Share == 0 || s.detector.last.Ongoing {
		t.Errorf("after their end: %+v", s.detector.last)
	}
}

// A pool of callers without a timeout sends nothing more while its requests hang.
func TestHangLastsUntilARequestEnds(t *testing.T) {
	s := newSimulation(1)
	s.hasCause = true
	for range 20 {
		s.send(20, s.around(0.01))
		s.endStep()
	}
	for range 20 {
		s.counter.CountOverdue()
	}
	for step := range 60 {
		if !s.endStep() && step > 3 {
			t.Fatalf("it is not slow in step %d of the hang", step)
		}
	}
	for range 20 {
		s.counter.Count(200, 0, 5*time.Minute, 0)
	}
	for range recoverySteps - 1 {
		s.endStep()
	}
	if s.endStep() {
		t.Error("it is still slow")
	}
}

// Neither the fast errors nor the timeouts of an outage count towards the app's usual latency.
func TestFailuresAreNotLearned(t *testing.T) {
	for _, failAfter := range []time.Duration{time.Millisecond, 3 * time.Second} {
		s := newSimulation(1)
		s.hasCause = true
		s.send(10, s.around(0.05))
		for range 60 {
			for range 50 {
				s.counter.Count(500, 0, failAfter, 0)
			}
			s.endStep()
		}
		for step := range 8 {
			if s.send(10, s.around(0.05)); s.endStep() {
				t.Fatalf("failures after %v: it is slow in step %d of the recovery", failAfter, step)
			}
		}
		for range 4 {
			s.send(10, s.around(0.5))
			s.endStep()
		}
		if s.detector.SlowSteps() == 0 {
			t.Errorf("failures after %v: ten times slower is not found", failAfter)
		}
	}
}

func TestAppThatHangsFromItsStart(t *testing.T) {
	for name, c := range map[string]struct {
		step func(s *simulation, step int)
		slow bool
	}{
		"clients give up, and others are redirected": {slow: true, step: func(s *simulation, _ int) {
			for range 5 {
				s.counter.CountOverdue()
				s.counter.Count(499, 0, 10*time.Second, 0)
				s.counter.Count(499, 0, 2*time.Second, 0)
				s.counter.CountRefused(308)
			}
		}},
		"a pool of callers waits": {slow: true, step: func(s *simulation, step int) {
			for range 20 - 20*min(step, 1) {
				s.counter.CountOverdue()
			}
		}},
		"the clients have left": {step: func(s *simulation, step int) {
			for range 20 - 20*min(step, 1) {
				s.counter.CountOverdue()
				s.counter.Count(499, 0, 5*time.Second, 0)
			}
		}},
		"polls long after a client gave up": {step: func(s *simulation, step int) {
			if step == 0 {
				s.counter.CountOverdue()
				s.counter.Count(499, 0, 5*time.Second, 0)
			}
			for range 5 * (step / 12) {
				s.counter.CountOverdue()
			}
		}},
		"only long polls of 50 s": {step: func(s *simulation, step int) {
			for range 5 {
				if s.counter.CountOverdue(); step >= 10 {
					s.counter.Count(304, 0, 50*time.Second, 0)
				}
			}
		}},
	} {
		s, wasSlow := newSimulation(1), false
		for step := range 20 {
			c.step(s, step)
			wasSlow = s.endStep() || wasSlow
		}
		if isSlow := s.detector.SlowSteps() > 0; isSlow != c.slow || wasSlow != c.slow {
			t.Errorf("%s: slow now: %v, at any time: %v", name, isSlow, wasSlow)
		}
		for range 10 {
			s.send(10, s.around(0.01))
			s.endStep()
		}
		if c.slow && (s.detector.SlowSteps() > 0 || s.detector.usual.medianLatency() > 20*time.Millisecond) {
			t.Errorf("%s: after its recovery it is slow for %d steps, and usually takes %v", name, s.detector.SlowSteps(),
				s.detector.usual.medianLatency())
		}
	}
}

// With little traffic the detector looks back up to a minute for enough requests, but must still notice a recovery quickly.
func TestSlowTimeWithFewRequestsIsFoundAndEndsSoon(t *testing.T) {
	s := newSimulation(1)
	s.hasCause = true
	run := func(steps int, took time.Duration) (slow bool) {
		for range steps {
			s.counter.Count(200, 0, took, 0)
			s.counter.Count(200, 0, took, 0)
			slow = s.endStep()
		}
		return slow
	}
	if run(60, 20*time.Millisecond) || !run(7, time.Second) {
		t.Fatal("it is slow too soon, or not after 14 slow requests")
	}
	for step := range 20 {
		if run(1, 20*time.Millisecond) && step >= recoverySteps {
			t.Fatalf("it is slow in step %d of the recovery", step)
		}
	}
}

func TestUptimeProbeDoesNotEndAHang(t *testing.T) {
	s := newSimulation(1)
	s.hasCause = true
	for range 20 {
		s.send(20, s.around(0.01))
		s.endStep()
	}
	for range 20 {
		s.counter.CountOverdue()
	}
	for step := range 30 {
		s.counter.Count(200, 0, time.Millisecond, 0)
		if !s.endStep() && step > 3 {
			t.Fatalf("it is not slow in step %d of the hang", step)
		}
	}
}
