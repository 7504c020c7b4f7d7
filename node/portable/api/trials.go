package api

import (
	"cmp"
	"fmt"
	"strconv"
)

// FilesTrial asks whether the static site in an uploaded bundle would work. URL paths have no final slash.
type FilesTrial struct {
	Bundle   string `json:"bundle"`
	Root     string `json:"root"`     // the site's folder in the bundle
	IsBuilt  bool   `json:"built"`    // that folder is the output of a build
	Fallback string `json:"fallback"` // the page for paths without a file, if it is not index.html
	Base     string `json:"base"`     // the URL path that the project's configuration names
	Mount    string `json:"mount"`    // the URL path that the app is limited to
}

// WorkerTrial asks one worker for its app's front page. Base and Mount are as in FilesTrial.
type WorkerTrial struct {
	Node    string `json:"node"`
	Worker  string `json:"worker"`
	Release uint64 `json:"release"`
	Base    string `json:"base"`
	Mount   string `json:"mount"`
}

// TrialResult lists what is wrong with a site.
type TrialResult struct {
	Base   string       `json:"base,omitempty"` // the prefix to remove from requests, so that a static site's files are found
	Faults []TrialFault `json:"faults,omitempty"`
}

// TrialFault is one finding of a trial.
type TrialFault struct {
	Kind   FaultKind `json:"kind"`
	Path   string    `json:"path"` // a URL path, or a private file's path in the bundle
	Status int       `json:"status,omitempty"`
}

// FaultKind says what a trial has found.
type FaultKind string

// The kinds of TrialFault.
const (
	FaultProgram    FaultKind = "program"
	FaultDatabase   FaultKind = "database"
	FaultSecret     FaultKind = "secret"
	FaultNoPage     FaultKind = "no_page"
	FaultMissing    FaultKind = "missing" // the page names a file that is not served
	FaultOutside    FaultKind = "outside" // or one outside the app's path
	FaultUnbuilt    FaultKind = "unbuilt" // or a source that browsers cannot run
	FaultStatus     FaultKind = "status"
	FaultNoResponse FaultKind = "no_response"
	FaultSlow       FaultKind = "slow"
)

// IsPrivateFile reports whether the fault is a file that must not be public.
func (f TrialFault) IsPrivateFile() bool {
	return f.Kind == FaultProgram || f.Kind == FaultDatabase || f.Kind == FaultSecret
}

// String describes the fault for the operator.
func (f TrialFault) String() string {
	texts := map[FaultKind]string{
		FaultProgram: "%q is a program", FaultDatabase: "%q is a database", FaultSecret: "%q holds a secret",
		FaultNoPage:     "there is no %q",
		FaultMissing:    "the front page loads %q, which is missing",
		FaultOutside:    "the front page loads %q, which is outside the app's path",
		FaultUnbuilt:    "the front page loads %q, which needs a build",
		FaultStatus:     "%q responds with " + strconv.Itoa(f.Status),
		FaultNoResponse: "%q gets no HTTP response",
		FaultSlow:       "%q is too slow to be tried",
	}
	return fmt.Sprintf(cmp.Or(texts[f.Kind], "%q does not work"), f.Path)
}

// FilesQuery asks which of some files a bundle has. A path that ends with a slash stands for any file below it.
type FilesQuery struct {
	Bundle string   `json:"bundle"`
	Paths  []string `json:"paths"`
}
