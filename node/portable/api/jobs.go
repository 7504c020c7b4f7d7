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

// JobRun is one run, or skipped run, of a scheduled job. Its log is the output of its worker between its start and its end.
type JobRun struct {
	AppID    uint64    `json:"app_id"`        // the id of its app
	Node     string    `json:"node"`          // the server that ran it
	Worker   string    `json:"worker"`        // the worker's slot on that server
	Release  uint64    `json:"release"`       // the app's release
	Start    time.Time `json:"start"`         // by that server's clock
	End      time.Time `json:"end"`           // the current time if it is still running
	Outcome  string    `json:"outcome"`       // `succeeded`, `failed`, `skipped`, `stopped` or `running`
	Reason   string    `json:"reason"`        // how it ended
	Schedule string    `json:"schedule"`      // the app's cron pattern when the run ended
	Next     time.Time `json:"next,omitzero"` // the next time due by that pattern, in the server's time zone
}

// JobStatus is the run history of an app that runs on a schedule.
type JobStatus struct {
	Runs        []JobRun  `json:"runs"`                  // the latest runs, newest first
	LastSuccess time.Time `json:"last_success,omitzero"` // when the last successful run ended
	Next        time.Time `json:"next,omitzero"`         // missing for a stopped job
}
