package api

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Warning is a finding: something the operator should act on.
type Warning struct {
	App     string `json:"app,omitempty"` // the app it concerns, if any
	What    string `json:"what"`
	Remedy  string `json:"remedy"`
	Sites   bool   `json:"sites,omitempty"`   // it concerns the app's hosts, or all hosts
	Standby bool   `json:"standby,omitempty"` // all workers of the app are on standby, and get no connections
	Exposed bool   `json:"exposed,omitempty"` // the app's program opens a service port to the network by itself

	Title    string    `json:"title,omitempty"`    // a few words for a heading
	Code     string    `json:"code,omitempty"`     // its kind, one of the [codes](monitoring.md#codes)
	Severity string    `json:"severity,omitempty"` // `critical`, `warning` or `note`
	Subject  string    `json:"subject,omitempty"`  // the server, host, address, operator or route that it concerns
	Since    time.Time `json:"since,omitzero"`     // when it began, or was first seen
	Requests uint64    `json:"requests,omitempty"` // how many requests it has affected, where they are counted
	Cause    string    `json:"cause,omitempty"`    // of `slow`: `dependency`, `cpu`, `queue`, `clients` or `neighbours`; missing if unclear
	Nodes    []string  `json:"nodes,omitempty"`    // the servers that its text names, if it is about an app
	Routes   []string  `json:"routes,omitempty"`   // the routes that its text names
	Template string    `json:"template,omitempty"` // only between servers: its text, with placeholders for servers and requests
}

// Placeholders in Warning.Template for Nodes and Requests.
const (
	NodesMark = "\x00n"
	CountMark = "\x00c"
)

// Key identifies a finding for as long as it lasts, even when the numbers in its text change.
func (w Warning) Key() string { return w.Code + "\t" + w.App + "\t" + w.Subject }

// ParseKey is the inverse of Key. It sets only Code, App and Subject.
func ParseKey(key string) Warning {
	parts := append(strings.SplitN(key, "\t", 3), "", "")
	return Warning{Code: parts[0], App: parts[1], Subject: parts[2]}
}

// Severities of findings and events.
const (
	SeverityCritical = "critical"
	SeverityWarning  = "warning"
	SeverityNote     = "note" // advice; triggers no notification
)

// Codes of the findings that other code tests for. Package findings has the full list.
const (
	FindingSuspect      = "suspect"
	FindingConfined     = "confined"
	FindingSplitData    = "split_data"
	FindingStrandedData = "stranded_data"
	FindingSlow         = "slow"
	FindingFailing      = "failing"
	FindingOverloaded   = "overloaded"
	FindingMajority     = "no_majority"
	FindingServer       = "server_failed"
)

// SeverityRank returns the sort position of a severity; 0 is the most urgent.
func SeverityRank(severity string) int {
	return slices.Index([]string{SeverityCritical, SeverityWarning, SeverityNote, ""}, severity)
}

// SortFindings prepares findings for display, most urgent first.
func SortFindings(all []Warning) {
	for i := range all {
		all[i].Template = ""
	}
	// Within a severity, apps that are down come first, then root causes. A later position in this list sorts earlier; others rank -1.
	causeRank := func(w Warning) int {
		return slices.Index([]string{FindingSlow, FindingConfined, FindingServer, FindingMajority,
			"pinned_away", "files_missing", "no_instance_serves", "app_down", "database_down", "server_shut_out"}, w.Code)
	}
	slices.SortStableFunc(all, func(a, b Warning) int {
		return cmp.Or(cmp.Compare(SeverityRank(a.Severity), SeverityRank(b.Severity)), cmp.Compare(causeRank(b), causeRank(a)),
			cmp.Compare(b.Requests, a.Requests))
	})
}

// IsAboutOwnPort reports whether a finding says that clients can bypass a site's access rules by connecting directly to the app's port.
func (w Warning) IsAboutOwnPort() bool { return w.Sites && w.Code == "exposed" }
