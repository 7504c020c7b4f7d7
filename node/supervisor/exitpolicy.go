package supervisor

import "slices"

// stays reports whether a worker that ended by itself is not to be started again.
func (p *process) stays() bool { return p.spec.Restart.Off || p.spec.isStopCode(p.end.code()) }

// worked reports whether a worker ended as a program does that has done its work: in order, without ever having served, or as its app
// declares. One that was to serve has failed.
func (p *process) worked() bool {
	return p.spec.isStopCode(p.end.code()) || p.end.code() == 0 && !p.spec.mustServe() && !p.asked.Load()
}

// isStopCode reports whether the app declares that an exit code is no failure.
func (s Spec) isStopCode(code int) bool {
	return code >= 0 && slices.Contains(s.Restart.StopExitCodes, code)
}

// mustServe reports whether clients are known to come to the app: it says so, or has listened before.
func (s Spec) mustServe() bool { return s.Serves || len(s.Clients) > 0 }
