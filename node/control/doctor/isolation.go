package doctor

import (
	"context"
	"slices"
	"syscall"

	"meshnode/node/api/findings"

	"meshnode/node/api"
	"meshnode/node/host/rights"
	"meshnode/node/host/tool"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// checkIsolation names the servers on which apps run as the node's user. That is a finding only if the cluster is set to isolate, so
// that an upgrade does not change the exit code.
func (d *Doctor) checkIsolation(ctx context.Context) (checks []api.Check, advice []api.Warning) {
	const subject = "isolation"
	var open []string
	for name, status := range d.o.Control.Gather(ctx, api.Brief()) {
		if !status.Member.Isolates {
			open = append(open, name)
		}
	}
	if node := d.o.Joiner.Cluster.Node; d.o.Files.Isolation().IsOn() && !rights.HasOpenat2() {
		checks = append(checks, finding(subject, node,
			"the node on "+node+" cannot use openat2, so a site could serve another project's files",
			"boot Linux 5.8 or newer, and take RestrictSUIDSGID out of the service"))
	}
	slices.Sort(open)
	advice = []api.Warning{findings.NotIsolated.New(findings.About{Nodes: open})}
	api.SortFindings(advice)
	switch {
	case len(open) == 0:
		return append(checks, well(subject, "", "each project runs as a user of its own")), nil
	case d.o.Joiner.Cluster.State().Setting(spec.SettingIsolation) == spec.IsolationOn:
		return append(checks, finding(subject, "", advice[0].What, "on one of them after the other, as root: meshnode isolate")), nil
	}
	return checks, advice
}

// askVersion runs a Node.js that an app has named. Where projects are isolated, the app may have replaced that file, so root must not.
func askVersion(ctx context.Context, path string, isolated bool) (tool.Answer, error) {
	const nobody = 65534
	run := tool.Evaluation{Command: []string{path, "--version"}, Env: supervisor.Foreign(), Time: versionTime, Size: versionSize}
	if isolated {
		run.User, run.Dir = &syscall.Credential{Uid: nobody, Gid: nobody}, "/"
	}
	return tool.EvaluateUnprivileged(ctx, run)
}
