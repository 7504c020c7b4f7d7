package api

import (
	"time"

	"meshnode/store/spec"
)

// Preview is a stage that has all it needs, and expires.
type Preview struct {
	spec.Preview
	Deployed time.Time `json:"deployed"` // when its last deploy began
	Expires  time.Time `json:"expires"`
	URL      string    `json:"url"`              // of its main site; empty until it is deployed
	URLs     []string  `json:"urls"`             // of all its sites
	Secrets  []string  `json:"secrets"`          // the names of the secret variables that each of its apps gets
	Shared   []string  `json:"shared,omitempty"` // the variables and ignored paths that it may have in common with production
}

// PreviewRequest creates a preview with its databases, or renews one, before a deploy.
type PreviewRequest struct {
	Of     string `json:"of"`
	Name   string `json:"name"`
	DryRun bool   `json:"dry_run,omitempty"` // it changes nothing
	// IfUnused limits a deletion to the preview with this ID, and only if no deploy but its first has opened it, and it has had no app.
	IfUnused string `json:"if_unused,omitempty"`
}

func (r PreviewRequest) note(audit *draft) {
	audit.note("project", r.Of)
	audit.note("preview", r.Name)
}

// PreviewSettings apply to all previews of a project, from their next deploy on.
type PreviewSettings struct {
	Of       string   `json:"of"`           // the project
	Secrets  []string `json:"secrets"`      // the names of the secret variables
	Shared   []string `json:"shared"`       // the variables and ignored paths that previews may have in common with production
	IsPublic bool     `json:"public"`       // previews have no password
	Keep     float64  `json:"keep_seconds"` // how long a preview lasts after its last deploy
}

// PreviewSettingsRequest changes some of the PreviewSettings, or none.
type PreviewSettingsRequest struct {
	Of       string            `json:"of"`
	Secrets  map[string]string `json:"secrets,omitempty"`
	Removed  []string          `json:"removed,omitempty"`
	Shared   []string          `json:"shared,omitempty"` // the arguments of -shared-env
	IsPublic *bool             `json:"public,omitempty"`
	Keep     float64           `json:"keep_seconds,omitempty"`
}

func (r PreviewSettingsRequest) note(audit *draft) { audit.note("project", r.Of) }
