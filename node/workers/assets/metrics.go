package assets

import "meshnode/node/telemetry"

// Counts returns the manager's metrics.
func (mgr *Manager) Counts() []telemetry.Count {
	return []telemetry.Count{
		telemetry.Total("http_former_assets_total", "Requests answered with an asset that a serving release lacks.",
			func() float64 { return float64(mgr.counts.served.Load()) }),
		telemetry.Total("http_former_assets_failed_total", "Requests for which an asset or its index did not arrive in time.",
			func() float64 { return float64(mgr.counts.failed.Load()) }),
		telemetry.Total("assets_releases_dropped_total", "Former releases whose assets were dropped early at a limit.",
			func() float64 { return float64(mgr.counts.dropped.Load()) }),
	}
}
