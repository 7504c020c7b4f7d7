package api

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"meshnode/store/spec"
)

// Older servers send some information only as message text. This is the only file that parses such text; its strings must not change.

// CancelReason is the reason that all versions store for a release that an operator has cancelled.
const CancelReason = "taken back with meshnode rollback"

// IsCancelled reports whether the stored reason for a refused release is an operator's rollback.
func IsCancelled(reason string) bool { return reason == CancelReason }

// conflictPrefix marks a standby reason as StandbyConflict for older servers.
const conflictPrefix = "two primaries: "

// SetStandby records why a service instance gets no connections, in a form that older servers can also read.
func (p *NodeProgress) SetStandby(reason string, cause spec.StandbyCause) {
	if p.Standby, p.StandbyCause = reason, cause; cause == spec.StandbyConflict {
		p.Standby = conflictPrefix + reason
	}
}

// ReadStandby is the inverse of SetStandby. If the server sent no cause, it is inferred from the text.
func (p NodeProgress) ReadStandby() (reason string, cause spec.StandbyCause) {
	reason, isConflict := strings.CutPrefix(p.Standby, conflictPrefix)
	switch has := func(words string) bool { return strings.Contains(reason, words) }; {
	case p.StandbyCause != "":
		cause = p.StandbyCause
	case isConflict:
		cause = spec.StandbyConflict
	case has("cut off"):
		cause = spec.StandbyCutOff
	case has("exited with code 127"):
		cause = spec.StandbyNoCommand
	case has("no answer") && has("Sentinels"):
		cause = spec.StandbyNoSentinels
	case has("no answer"):
		cause = spec.StandbyNoAnswer
	}
	return reason, cause
}

// CompleteOldFinding fills in what an older server omits. It derives Template by replacing the server and request count with placeholders.
func CompleteOldFinding(w Warning, node string) Warning {
	before, after, isNamed := strings.Cut(w.What, " on "+node)
	switch {
	case w.Template != "":
	case w.App == "":
		w.Subject = cmp.Or(w.Subject, node)
	case isNamed && w.Subject == "" && (after == "" || strings.ContainsAny(after[:1], " :,")):
		after = strings.Replace(after, fmt.Sprintf(" away %d ", w.Requests), " away "+CountMark+" ", 1)
		w.Template, w.Nodes = before+" on "+NodesMark+after, []string{node}
	}
	return w
}

func defaultSeverity(code string) string {
	switch code {
	case "no_majority", "server_failed", "app_failed", "port_closed", "disk_full", "disk_failing", "secret_unreadable", "no_lease",
		"pinned_away", "no_instance_serves", "two_primaries":
		return SeverityCritical
	case "no_cluster", "majority_at_risk", "server_given_up", "drained", "exposed", "port_bypassed", "refused_files", "local_data",
		"few_descriptors", "shared_versions":
		return SeverityNote
	}
	return SeverityWarning
}

// CompleteOldEvent adds the fields that an older server omits from the events it creates or forwards.
func CompleteOldEvent(e Event) Event {
	if e.Code == "" && e.Kind == "worker" && strings.Contains(e.Text, " was replaced: ") {
		e.Code = EventReplaced
	}
	if e.Code == "" && e.Kind == "deploy" && e.Severity == SeverityWarning && !strings.Contains(e.Text, CancelReason) {
		e.Code = EventRefused
	}
	if rest, found := strings.CutPrefix(e.Text, e.App+" on "); found && e.Nodes == nil && ParseKey(e.Finding).Code == "app_failed" {
		nodes, _, _ := strings.Cut(rest, ":")
		e.Nodes = strings.Split(nodes, ", ")
	}
	return e
}

// IsAboutOwnPort reports whether a finding says that clients can bypass a site's access rules by connecting directly to the app's port.
func (w Warning) IsAboutOwnPort() bool {
	return w.Sites && (w.Code == "exposed" || w.Code == "" && w.Remedy == spec.CloseOwnPort)
}

// ReasonOf returns the Reason of an *Error, inferring it from an older server's message if necessary. It returns "" if there is none.
func ReasonOf(err error) string {
	switch e, ok := errors.AsType[*Error](err); {
	case !ok:
	case e.Reason != "":
		return e.Reason
	case e.Code == CodeNotFound && strings.HasPrefix(e.Message, unknownRouteText):
		return ReasonUnknownRoute
	case e.Code == CodeFailed && strings.Contains(e.Message, "npm is not installed"):
		return ReasonNoNPM
	}
	return ""
}

// unknownRouteText is the message prefix by which older clients recognize ReasonUnknownRoute.
const unknownRouteText = "there is no route"

// IsUnknownField reports whether an older server rejected a request because it does not know the named field.
func IsUnknownField(err error, name string) bool {
	return CodeOf(err) == CodeInvalid && strings.Contains(err.Error(), fmt.Sprintf("unknown field %q", name))
}
