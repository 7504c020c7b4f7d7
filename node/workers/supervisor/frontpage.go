package supervisor

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/trial"
)

const (
	// pageTimeout is how long a front page is waited for. It outlasts the 10 s after which database clients commonly give up.
	pageTimeout = 20 * time.Second
	// formerPageTimeout is shorter, because the old worker is warm, and its stop waits for the answer.
	formerPageTimeout = 5 * time.Second
	bodyTimeout       = time.Second // a page may stream without end
	// A page that fails is asked again, because many apps listen before they have reached their database. A 503 says that the
	// app is still starting, so it is asked until pageTimeout.
	pageAttempts, pagePause = 4, time.Second
)

// Trial says which page a release's worker is asked for before it gets visitors. The zero value asks for none.
type Trial struct {
	URL   string `json:"URL"`
	Mount string `json:"Mount"` // redirects are followed within this path
	Strip string `json:"Strip"` // the prefix that the app does not get to see
	// IfHTTP: the app is no site, so it is asked only if its predecessor has said that it speaks HTTP.
	IfHTTP bool `json:"IfHTTP"`
	// ChecksState: the worker must also pass the Gate.
	ChecksState bool `json:"ChecksState,omitzero"`
}

// formerPage is what the worker of the previous release has answered, before it stopped for its successor.
type formerPage struct {
	successor uint64
	fault     api.TrialFault
}

func (t Trial) appliesAfter(former *workerProcess) bool {
	return t.URL != "" &&
		(!t.IfHTTP || (former.Channel != nil && former.Channel.Facts().SpeaksHTTP))
}

// recordFormerPage asks a worker that must stop before the next release starts. Afterwards there is nothing to compare that with.
func (p *workerProcess) recordFormerPage(next *Spec) {
	if next == nil || next.Release == p.Release || !next.Trial.appliesAfter(p) {
		return
	}
	fault := healthCheck{p}.loadFrontPage(next.Trial, formerPageTimeout)
	p.slot.formerPage.Store(&formerPage{successor: next.Release, fault: fault})
}

// findComparison returns a function that gives the fault of the front page of p's predecessor, or nil if p has no trial.
func (p *workerProcess) findComparison() func() api.TrialFault {
	former, recorded := p.slot.serving.Load(), p.slot.formerPage.Load()
	switch {
	case former != nil && former.Release != p.Release && p.spec.Trial.appliesAfter(former):
		return func() api.TrialFault { return healthCheck{former}.loadFrontPage(p.spec.Trial, formerPageTimeout) }
	case recorded != nil && recorded.successor == p.Release && p.spec.Trial.URL != "":
		return func() api.TrialFault { return recorded.fault }
	}
	return nil
}

// passTrial asks the worker of a new release for its front page, and reports whether it may get visitors.
func (p healthCheck) passTrial(dead <-chan struct{}) bool {
	askFormer := p.findComparison()
	if askFormer == nil {
		return true
	}
	p.slot.report(p.workerProcess, trialBegunEvent{p.ID})
	if isPageFailure(askFormer()) { // the cause may be elsewhere, and could crash this worker too
		return true
	}
	fault := p.awaitFrontPage(dead)
	if isClosed(dead) || !isPageFailure(fault) {
		return !isClosed(dead)
	}
	former := askFormer()
	if isPageFailure(former) || former.Kind == api.FaultSlow {
		return true
	}
	p.slot.report(p.workerProcess, trialFailedEvent{p.ID})
	return false
}

// awaitFrontPage asks until the page does not fail or its attempts are used up, and returns the last result.
func (p healthCheck) awaitFrontPage(dead <-chan struct{}) api.TrialFault {
	giveUpAt := time.Now().Add(pageTimeout)
	for attempt := 1; ; attempt++ {
		fault := p.loadFrontPage(p.spec.Trial, pageTimeout)
		if !isPageFailure(fault) {
			return fault
		}
		problem := "its front page " + fault.String() + ", while that of the previous release works; to release it all the same: -no-trial"
		p.startup.pageFailure.Store(&problem)
		if (attempt >= pageAttempts && fault.Status != http.StatusServiceUnavailable) || time.Now().After(giveUpAt) {
			return fault
		}
		outlive(pagePause, dead, func() {})
		if isClosed(dead) {
			return fault
		}
	}
}

func isPageFailure(fault api.TrialFault) bool {
	return fault.Status >= http.StatusInternalServerError || fault.Kind == api.FaultNoResponse
}

// loadFrontPage returns the zero value for a page without a fault.
func (p healthCheck) loadFrontPage(t Trial, timeout time.Duration) api.TrialFault {
	address, err := url.Parse(t.URL)
	if err != nil {
		return api.TrialFault{}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	p.sup.wg.Go(func() { // an upgrade of the node waits for this worker's tasks
		select {
		case <-p.sup.frozen:
			cancel()
		case <-ctx.Done():
		}
	})
	result := trial.TryServer(ctx, address, t.Mount, func(target *url.URL) (int, string, []byte, error) {
		status, location, err := p.fetchStatus(ctx, *target, t.Strip)
		return status, location, nil, err
	})
	if len(result.Faults) == 0 {
		return api.TrialFault{}
	}
	return result.Faults[0]
}

// fetchStatus also reads the start of the body, because a page that fails while it is rendered drops its connection there.
func (p healthCheck) fetchStatus(ctx context.Context, address url.URL, strip string) (status int, location string, err error) {
	defer p.Checks.Port.Store(0)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	response, err := p.requestPage(ctx, address, strip)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	defer time.AfterFunc(bodyTimeout, cancel).Stop()
	_, err = io.CopyN(io.Discard, response.Body, trial.MaxPageBytes)
	if err != nil && !errors.Is(err, io.EOF) && ctx.Err() == nil {
		return 0, "", err
	}
	return response.StatusCode, response.Header.Get("Location"), nil
}

// trialBegunEvent lifts a worker's start limit: it has started, and the trial has limits of its own.
type trialBegunEvent struct{ id string }

func (e trialBegunEvent) applyTo(t *transition) {
	w := t.findWorker(e.id)
	if w != nil && w.phase == workerStarting {
		w.deadline = time.Time{}
	}
}

// trialFailedEvent ends a worker whose front page fails. Its exit refuses the release, as any failed start does.
type trialFailedEvent struct{ id string }

func (e trialFailedEvent) applyTo(t *transition) {
	w := t.findWorker(e.id)
	if w != nil && w.phase == workerStarting {
		t.addActions(killAction(e))
	}
}

// describeFailedStart says why a worker that has exited never became ready.
func (e exitEvent) describeFailedStart() string {
	if e.pageFailure != "" {
		return e.pageFailure
	}
	return e.reason + " before it was ready" + e.portHint
}
