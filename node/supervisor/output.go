package supervisor

import (
	"os"
	"time"

	"meshnode/node/logs"
	"meshnode/node/secrets"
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

// Headline picks the line of a failed process's output that says most.
func Headline(tail []string) string { return logs.Headline(tail) }

// Logs are what this node's workers print.
func (s *Supervisor) Logs() *logs.Book { return s.book }

// RemoveOldLogs deletes the stored logs of apps that nobody wants any more, once nothing was written to them for age. It returns which.
func (s *Supervisor) RemoveOldLogs(age time.Duration, wanted func(app string) bool) (gone []string, err error) {
	return s.book.RemoveOld(age, func(app string) bool { return wanted(app) || len(s.listSlots(app)) > 0 })
}
