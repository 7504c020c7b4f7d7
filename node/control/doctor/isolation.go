package doctor

import (
	"context"
	"errors"
	"slices"
	"syscall"

	"meshnode/node/portable/api/findings"

	"meshnode/node/host/isolation"
	"meshnode/node/host/processes/privilege"
	"meshnode/node/host/processes/tool"
	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// checkIsolation reports servers whose apps run as the node's user. With isolation off this is advice, which leaves the exit code alone.
func (d *Doctor) checkIsolation(ctx context.Context) (checks []api.Check, advice []api.Warning) {
	const subject = "isolation"
	var unisolated []string
	for name, status := range d.opts.Control.Gather(ctx, api.Brief()) {
		if !status.Member.Isolates {
			unisolated = append(unisolated, name)
		}
	}
	if node := d.opts.Joiner.Cluster.Node; d.opts.Files.Data.Isolation().IsOn() && !rights.HasOpenat2() {
		checks = append(checks, failed(subject, node,
			"the node on "+node+" cannot use openat2, so a site could serve another project's files",
			"boot Linux 5.8 or newer, and take RestrictSUIDSGID out of the service"))
	}
	slices.Sort(unisolated)
	advice = []api.Warning{findings.NotIsolated.New(findings.About{Nodes: unisolated})}
	api.SortFindings(advice)
	switch {
	case len(unisolated) == 0:
		return append(checks, passed(subject, "", "each project runs as a user of its own")), nil
	case d.opts.Joiner.Cluster.State().Setting(spec.SettingIsolation) == spec.IsolationOn:
		return append(checks, failed(subject, "", advice[0].What, "run as root on each, one at a time: meshnode isolate")), nil
	}
	return checks, advice
}

func (d *Doctor) handleTryUser(ctx context.Context, _ api.Request, _ api.None) (api.Check, error) {
	return d.checkUserChange(ctx), nil
}

// checkUserChange starts a process as a project's user. Only that shows what the service manager and security modules allow.
func (d *Doctor) checkUserChange(ctx context.Context) api.Check {
	const subject = "users"
	node := d.opts.Joiner.Cluster.Node
	if !d.opts.Files.Data.Isolation().IsOn() {
		return passed(subject, node, "the node on "+node+" starts apps as its own user")
	}
	err := isolation.TryUser(ctx)
	switch {
	case errors.Is(err, tool.ErrEvaluation), ctx.Err() != nil:
		return inconclusive(subject, node, "a process of a project's user on "+node+" has not ended in time")
	case errors.Is(err, privilege.ErrUserChange):
		return failed(subject, node, "no app starts on "+node+": "+privilege.ErrUserChange.Error(), privilege.UserChangeRemedy)
	case err != nil:
		return failed(subject, node, "the node on "+node+" cannot start a process as a project's user: "+err.Error(),
			"look there for a restriction of the service: systemctl cat meshnode; journalctl -e")
	}
	return passed(subject, node, "the node on "+node+" starts processes as a project's user")
}

// queryNodeJSVersion runs path without the node's own variables (Foreign). With isolation it drops root: an app may have replaced path.
func queryNodeJSVersion(ctx context.Context, path string, isolated bool) (tool.Answer, error) {
	const nobodyID = 65534
	run := tool.Evaluation{Command: []string{path, "--version"}, Env: supervisor.Foreign(), Time: versionTimeout, Size: maxVersionBytes}
	if isolated {
		run.User, run.Dir = &syscall.Credential{Uid: nobodyID, Gid: nobodyID}, "/"
	}
	return tool.EvaluateUnprivileged(ctx, run)
}
