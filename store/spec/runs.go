package spec

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// JobWait is how long planned work, such as a drain, waits for a running job.
const JobWait = 10 * time.Minute

// Entries of Saved.Flags. The last two are followed by the number of the only release that they concern.
const (
	schedulesEntry = "schedules=on"
	untriedPrefix  = "untried="
	runPrefix      = "run="
)

// HasSchedules reports whether the operator has asked for the schedules of the app's stage.
func (a App) HasSchedules() bool { return slices.Contains(a.Process.Typed, schedulesEntry) }

// IsScheduleOff reports whether the app is a stage's job that runs only on request.
func (a App) IsScheduleOff() bool { return a.Job() && a.IsStaged() && !a.HasSchedules() }

// WithSchedules records whether the jobs of the app's stage run on their schedules.
func (a App) WithSchedules(isOn bool) App {
	a = a.withoutEntry(schedulesEntry)
	if isOn {
		a.Process.Typed = append(a.Process.Typed, schedulesEntry)
	}
	return a
}

// WithoutTrial exempts the release that follows old from the trial of its front page.
func (a App) WithoutTrial(old App) App { return a.markNextRelease(untriedPrefix, old) }

// SkipsTrial reports whether WithoutTrial was meant for this release.
func (a App) SkipsTrial() bool { return a.isReleaseMarked(untriedPrefix) }

// WithRequestedRun has a job run as soon as it gets its next release.
func (a App) WithRequestedRun() App { return a.markNextRelease(runPrefix, a) }

// IsRunRequested reports whether WithRequestedRun was meant for this release.
func (a App) IsRunRequested() bool { return a.isReleaseMarked(runPrefix) }

func (a App) markNextRelease(prefix string, old App) App {
	a = a.withoutEntry(prefix)
	a.Process.Typed = append(a.Process.Typed, prefix+strconv.FormatUint(max(old.Release, old.Newest)+1, 10))
	return a
}

func (a App) isReleaseMarked(prefix string) bool {
	return slices.Contains(a.Process.Typed, prefix+strconv.FormatUint(a.Release, 10))
}

// withoutReleaseMarks removes the entries that are no settings.
func (a App) withoutReleaseMarks() App {
	return a.withoutEntry(untriedPrefix).withoutEntry(runPrefix).withoutEntry(deployedEntry)
}

func (a App) withoutEntry(prefix string) App {
	a.Process.Typed = slices.DeleteFunc(slices.Clone(a.Process.Typed), func(entry string) bool { return strings.HasPrefix(entry, prefix) })
	return a
}

// IsOpen reports whether the run has begun, and is not known to have ended.
func (r Ran) IsOpen() bool { return r.Release == 0 && r.Time != 0 }
