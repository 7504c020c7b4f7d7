package versions

import (
	"testing"
	"time"
)

func TestEndOfSupport(t *testing.T) {
	for version, lastDay := range map[string]string{"v14.1.0": "2023-04-30", "v15.0.0": "2021-06-01", "v20.20.2": "2026-04-30",
		"v26.0.0": "2029-04-30", "v27.0.0": "2030-04-30"} {
		day, _ := time.Parse(time.DateOnly, lastDay)
		if IsOutOfSupport(version, day) || !IsOutOfSupport(version, day.AddDate(0, 0, 2)) || IsOutOfSupport("", day) {
			t.Errorf("%s does not end on %s", version, lastDay)
		}
	}
}
