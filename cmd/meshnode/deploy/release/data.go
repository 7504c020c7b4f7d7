package release

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// describeData returns the decision about what the project's apps have written, if they have.
func (d *draft) describeData() []Decision {
	data := d.id.cluster.Data
	found := spec.Bundle{Project: d.nameFolder(), SharedPaths: data.ListFound(d.nameFolder())}
	if len(found.SharedPaths) == 0 {
		return nil
	}
	return []Decision{{Subject: "data", Choice: "keep " + spec.DescribePaths(found.SharedPaths),
		Reason: "the app wrote it on " + strings.Join(data.ServersOf(found), ", ")}}
}

// ReportData says, after the rollout, what data was kept, and which version of a file is used where there were two.
func (r *Release) ReportData(ctx context.Context) {
	d, servers := r.draft, make(map[string][]string) // by note
	hasNewFiles := false
	for _, change := range r.Plan.Changes {
		if change.Before.Bundle.Name == change.Want.Bundle.Name ||
			(change.Before.Name == "" && len(d.id.cluster.Data[d.nameFolder()]) == 0) {
			continue
		}
		hasNewFiles = true
		progress, _ := api.Ask(ctx, d.Client, api.OpProgress, api.ProgressQuery{}, change.App) // the deploy has succeeded anyway
		for _, n := range progress.Nodes {
			for _, note := range cmp.Or(n.Files, &api.Delivery{}).Notes {
				servers[note] = append(servers[note], n.Node)
			}
		}
	}
	found := d.id.cluster.Data.ListFound(d.nameFolder())
	if hasNewFiles && len(found) > 0 {
		d.Logf("kept the data that the app has written: %s", spec.DescribePaths(found))
		r.warnOfSplitData(ctx)
	}
	for _, note := range slices.Sorted(maps.Keys(servers)) {
		d.Logf("warning: on %s, %s", strings.Join(slices.Compact(slices.Sorted(slices.Values(servers[note]))), ", "), note)
	}
}

func (r *Release) warnOfSplitData(ctx context.Context) {
	status, _ := api.Ask(ctx, r.draft.Client, api.OpStatus, api.None{}) // on error, status itself tells it later
	for _, w := range status.Warnings {
		if (w.Code == api.FindingSplitData || w.Code == api.FindingStrandedData) && slices.Contains(r.Plan.Names(), w.App) {
			r.draft.Logf("warning: %s; %s", w.What, w.Remedy)
		}
	}
}
