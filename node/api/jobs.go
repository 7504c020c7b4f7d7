package api

import "time"

// Values of JobRun.Outcome.
const (
	RunSucceeded = "succeeded"
	RunFailed    = "failed"
	RunSkipped   = "skipped"
	RunStopped   = "stopped"
	RunRunning   = "running"
)

// JobRun is one run of a job, or a time that it has skipped. Its log lines are those of its worker between its start and its end.
type JobRun struct {
	AppID    uint64    `json:"app_id"`        // the id of its app
	Node     string    `json:"node"`          // the server that ran it
	Worker   string    `json:"worker"`        // its slot there
	Release  uint64    `json:"release"`       // of the app
	Start    time.Time `json:"start"`         // by that server's clock
	End      time.Time `json:"end"`           // the present time while it runs
	Outcome  string    `json:"outcome"`       // `succeeded`, `failed`, `skipped`, `stopped` or `running`
	Reason   string    `json:"reason"`        // how it has ended
	Schedule string    `json:"schedule"`      // the app's cron pattern at its end
	Next     time.Time `json:"next,omitzero"` // when that pattern came next, in that server's time zone
}

// JobStatus is the record of an app that runs on a schedule.
type JobStatus struct {
	Runs        []JobRun  `json:"runs"`                  // the last ones, newest first
	LastSuccess time.Time `json:"last_success,omitzero"` // the end of that run
	Next        time.Time `json:"next,omitzero"`         // missing for a stopped job
}
