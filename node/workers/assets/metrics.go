package assets

import "meshnode/node/telemetry"

// Counts are the figures of the keeper.
func (k *Keeper) Counts() []telemetry.Count {
	return []telemetry.Count{
		telemetry.Total("http_former_assets_total", "Requests answered with an asset that a serving release lacks.",
			func() float64 { return float64(k.counts.served.Load()) }),
		telemetry.Total("http_former_assets_failed_total", "Requests for which an asset or its index did not arrive in time.",
			func() float64 { return float64(k.counts.failed.Load()) }),
		telemetry.Total("assets_releases_dropped_total", "Former releases whose assets were dropped early at a limit.",
			func() float64 { return float64(k.counts.dropped.Load()) }),
	}
}
