package supervisor

import (
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/portable/secrets"
	"meshnode/node/workers/logs"
)

// outputGrace is how long the output of an ended worker is waited for: one that left a process behind which nothing can end, another
// user's say, must not wait for that.
const outputGrace = time.Second

// openLogs keeps what the process writes, over our ends of its pipes.
func (p *workerProcess) openLogs(out, errs *os.File, leftover [2][]byte) {
	p.slot.logs.SetPolicy(p.spec.Logs)
	plain := append(secrets.ReadEnvFiles(p.spec.Dir), p.spec.Env...)
	p.output = p.slot.logs.Attach(out, errs, leftover, secrets.NewMask(secrets.ListHidden(plain, p.spec.Secrets)))
}

// finish waits until everything is stored that the process wrote.
func (p *workerProcess) finish() {
	if p.output != nil {
		p.output.Wait(outputGrace)
	}
}

// remark stores a line of our own with the process's errors.
func (p *workerProcess) remark(text string) {
	if p.output != nil {
		p.output.Note(text)
	}
}

// tail is what the process wrote last, errors first.
func (p *workerProcess) tail() []string {
	if p.output == nil {
		return nil
	}
	return p.output.Tail()
}

// explainStart returns what the output says about a start that has not succeeded.
func (p *workerProcess) explainStart() logs.Cause {
	if p.output == nil {
		return logs.Cause{}
	}
	return p.output.ExplainStart()
}

// findCause returns the output that belongs to the end of the process. An error that it has survived does not.
func (p *workerProcess) findCause() logs.Cause {
	record, signal := p.loadRecord(), p.findEndSignal()
	switch {
	case p.output == nil || record.TimedOut:
		return logs.Cause{}
	case p.exit.WasKilled && record.Ready:
		return p.output.ExplainKill(p.ended)
	case p.exit.WasKilled: // because its start took too long
		return p.output.ExplainStart()
	case slices.Contains([]unix.Signal{unix.SIGABRT, unix.SIGSEGV, unix.SIGBUS, unix.SIGILL, unix.SIGTRAP, unix.SIGFPE}, signal):
		return p.output.ExplainAbort(p.ended)
	case signal != 0: // from outside
		return logs.Cause{}
	case !record.Ready && (p.spec.mustServe() || !p.shouldStayStopped()): // jobs need not become ready
		return p.output.ExplainStart()
	}
	return p.output.ExplainExit(p.ended, p.spec.mustServe() || p.startup.askedForPort.Load())
}

// findEndSignal also sees through a shell or npm, which exit with 128 plus the signal that has ended their program. It is 0 for none.
func (p *workerProcess) findEndSignal() unix.Signal {
	if p.exit.Status.Signaled() {
		return p.exit.Status.Signal()
	}
	signal := unix.Signal(p.exit.Code() - 128)
	if slices.Contains([]unix.Signal{unix.SIGKILL, unix.SIGTERM, unix.SIGABRT, unix.SIGSEGV}, signal) {
		return signal
	}
	return 0
}

// Logs are what this node's workers print.
func (s *Supervisor) Logs() *logs.Book { return s.book }

// RemoveOldLogs deletes the stored logs of apps that nobody wants any more, once nothing was written to them for age. It returns which.
func (s *Supervisor) RemoveOldLogs(age time.Duration, wanted func(app string) bool) (gone []string, err error) {
	return s.book.RemoveOld(age, func(app string) bool { return wanted(app) || len(s.listSlots(app)) > 0 })
}
