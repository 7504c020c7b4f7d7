package supervisor

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"meshnode/node/workers/supervisor/process"
)

func (p *workerProcess) shouldStayStopped() bool {
	return p.spec.Restart.Off || p.spec.isStopCode(p.exit.Code())
}

// hasCompleted reports whether the worker finished its work: it exited with a declared stop code, or with 0 and is not a server.
func (p *workerProcess) hasCompleted() bool {
	return p.spec.isStopCode(p.exit.Code()) ||
		(p.exit.Code() == 0 && !p.spec.mustServe() && !p.startup.askedForPort.Load())
}

// hasCrashed is false for a worker that the supervisor or an operator has ended.
func (p *workerProcess) hasCrashed() bool {
	wasStopped := slices.Contains([]string{"SIGKILL", "SIGTERM", "SIGINT", "SIGHUP"}, p.exit.SignalName()) && !p.exit.OutOfMemory
	return p.loadRecord().Ready &&
		p.retired == nil &&
		!p.hasCompleted() &&
		!wasStopped
}

func (s Spec) isStopCode(code int) bool {
	return code >= 0 && slices.Contains(s.Restart.StopExitCodes, code)
}

// mustServe reports whether the app is known to have clients: by configuration (Serves), or because it has listen addresses (Clients).
func (s Spec) mustServe() bool { return s.Serves || len(s.Clients) > 0 }

// explainExit adds causes that the exit status does not show: an OOM kill, a timeout or a failed health check.
func explainExit(p *workerProcess, exit process.Exit) process.Exit {
	exit.OutOfMemory = !exit.WasKilled && exit.Status.Signal() == unix.SIGKILL && p.sup.oom.HasKilled(p.sup.groups, p.number)
	if why := p.startup.lastCheckFailure(); p.loadRecord().TimedOut {
		exit.Err = fmt.Errorf("it took longer than its timeout of %s", p.spec.Restart.Timeout)
	} else if p.output == nil &&
		exit.WasKilled &&
		why != "" &&
		!p.loadRecord().Retiring { // no log to record it in
		exit.Err = fmt.Errorf("its health check does not pass (%s)", why)
	}
	return exit
}

// describeExit builds the report of a worker's exit; a failure gets the line of its output that says why, if there is one. It must run
// in the goroutine of the worker's slot, which sets p.retired when the supervisor stops the worker.
func describeExit(p *workerProcess) Exit {
	e := Exit{Worker: p.Worker, AppID: p.spec.Account.AppID, Code: p.exit.Code(), Signal: p.exit.SignalName(), Reason: p.exit.String()}
	e.Cut = int(p.cut.Load())
	if reason := p.killReason.Load(); reason != nil {
		e.Cause.Killed = *reason
	}
	switch {
	case p.retired != nil && p.retired.reason != "":
		e.Reason, e.Cause.Replaced = e.Reason+", asked to stop: "+p.retired.reason, p.retired.reason
	case p.retired != nil:
		e.Reason += ", asked to stop"
	case !p.loadRecord().Ready &&
		!p.hasCompleted() &&
		(p.spec.mustServe() || !p.shouldStayStopped()): // jobs need not become ready
		e.Reason += " before it was ready"
	}
	if e.Started, e.Cause.Finished = p.started, p.retired == nil && p.hasCompleted(); p.retired != nil || e.Cause.Finished {
		return e
	}
	if why := p.findCause().Headline; why != "" {
		e.Reason += ": " + why
	}
	e.Cause.Failed = !p.exit.WasKilled || p.loadRecord().TimedOut
	return e
}
