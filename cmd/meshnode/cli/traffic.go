package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/top"
	"meshnode/node/portable/api"
)

func formatTrafficTable(apps []api.AppStatus, width int) string {
	// A leading ">" right-aligns the column.
	t, rows := layout.NewTable("LAST 30 S", ">P50", ">P99", ">FAILED", ">REQ/S"), 0
	for _, a := range apps {
		if a.Requests != nil && a.Requests.Total > 0 {
			t.Row(append([]string{a.App}, top.FormatTraffic(a.Requests)...)...)
			rows++
		}
	}
	if rows == 0 {
		return ""
	}
	return "\n" + t.Fit(width).String()
}

func formatAppTraffic(app api.AppStatus) string {
	r := app.Requests
	if r == nil {
		return ""
	}
	text := formatTrafficTable([]api.AppStatus{app}, 0)
	if r.Total > 0 {
		text += fmt.Sprintf("mean time: %s in the queue, %s in the worker, %s at the client\n", top.FormatSeconds(r.Queue),
			top.FormatSeconds(r.Worker), top.FormatSeconds(r.Client))
	}
	var causes []string
	for _, cause := range slices.Sorted(maps.Keys(r.Causes)) {
		causes = append(causes, fmt.Sprint(cause, " ", r.Causes[cause]))
	}
	if len(causes) > 0 {
		text += "\nerror responses from meshnode itself, by cause: " + strings.Join(causes, ", ") + "\n"
	}
	return text
}
