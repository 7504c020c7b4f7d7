package supervisor

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"meshnode/node/supervisor/process"
)

// stays reports whether a worker that ended by itself is not to be started again.
func (p *workerProcess) stays() bool { return p.spec.Restart.Off || p.spec.isStopCode(p.exit.Code()) }

// worked reports whether a worker ended as a program does that has done its work: in order, without ever having served, or as its app
// declares. One that was to serve has failed.
func (p *workerProcess) worked() bool {
	return p.spec.isStopCode(p.exit.Code()) || p.exit.Code() == 0 && !p.spec.mustServe() && !p.startup.askedForPort.Load()
}

// isStopCode reports whether the app declares that an exit code is no failure.
func (s Spec) isStopCode(code int) bool {
	return code >= 0 && slices.Contains(s.Restart.StopExitCodes, code)
}

// mustServe reports whether clients are known to come to the app: it says so, or has listened before.
func (s Spec) mustServe() bool { return s.Serves || len(s.Clients) > 0 }

// explainExit adds what the exit status does not show.
func explainExit(p *workerProcess, exit process.Exit) process.Exit {
	exit.OutOfMemory = !exit.WasKilled && exit.Status.Signal() == unix.SIGKILL && p.sup.oom.HasKilled(p.sup.groups, p.number)
	if why := p.startup.getCheckFailure(); p.record().TimedOut {
		exit.Err = fmt.Errorf("it took longer than its timeout of %s", p.spec.Restart.Timeout)
	} else if p.output == nil && exit.WasKilled && why != "" && !p.record().Retiring { // it has no log that could say so
		exit.Err = fmt.Errorf("its health check does not pass (%s)", why)
	}
	return exit
}

// describeExit is called by the slot, which knows whether the process was to end.
func describeExit(p *workerProcess) Exit {
	e := Exit{Worker: p.Worker, AppID: p.spec.Account.AppID, Code: p.exit.Code(), Signal: p.exit.SignalName(), Reason: p.exit.String()}
	switch {
	case p.retired != nil && p.retired.reason != "":
		e.Reason, e.Cause.Replaced = e.Reason+", asked to stop: "+p.retired.reason, p.retired.reason
	case p.retired != nil:
		e.Reason += ", asked to stop"
	case !p.record().Ready && !p.worked() && (p.spec.mustServe() || !p.stays()): // a job has nothing to be ready for
		e.Reason += " before it was ready"
	}
	if e.Started, e.Cause.Finished = p.started, p.retired == nil && p.worked(); p.retired != nil || e.Cause.Finished {
		return e
	}
	if why := Headline(p.tail()); why != "" && !p.record().TimedOut {
		e.Reason += ": " + why
	}
	e.Cause.Failed = !p.exit.WasKilled || p.record().TimedOut
	return e
}
