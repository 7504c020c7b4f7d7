package spec

import (
	"time"
)

// JobWait is how long planned work, such as a drain, waits for a running job.
const JobWait = 10 * time.Minute

// IsScheduleOff reports whether the app is a stage's job that runs only on request.
func (a App) IsScheduleOff() bool { return a.Job() && a.IsStaged() && !a.HasSchedules }

// WithoutTrial exempts the release that follows old from the trial of its front page.
func (a App) WithoutTrial(old App) App {
	a.Marks.Untried = old.nextRelease()
	return a
}

// SkipsTrial reports whether WithoutTrial was meant for this release.
func (a App) SkipsTrial() bool { return a.Release != 0 && a.Marks.Untried == a.Release }

// WithRequestedRun has a job run as soon as it gets its next release.
func (a App) WithRequestedRun() App {
	a.Marks.Run = a.nextRelease()
	return a
}

// IsRunRequested reports whether WithRequestedRun was meant for this release.
func (a App) IsRunRequested() bool { return a.Release != 0 && a.Marks.Run == a.Release }

func (a App) nextRelease() uint64 { return max(a.Release, a.Newest) + 1 }

// IsOpen reports whether the run has begun, and is not known to have ended.
func (r Ran) IsOpen() bool { return r.Release == 0 && r.Time != 0 }
