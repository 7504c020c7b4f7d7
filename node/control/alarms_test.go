package control

import (
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestLargeDiskWarnsByItsShare(t *testing.T) {
	equal(t, "findings", summaries(resourceWarnings("a", &api.Free{MemoryShare: 1, Disk: 3 << 30, DiskShare: 0.015})),
		[]string{"disk_low: the disk of a has only 3072 MiB left"})
}

func TestOperatorsHearOfTheirEnd(t *testing.T) {
	const day = 24 * 3600
	operators := map[string]spec.Operator{"soon": {Expires: 370 * day}, "later": {Expires: 400 * day}}
	equal(t, "findings", summaries(findExpiringOperators(operators, time.Unix(360*day, 0))),
		[]string{"operator_expiring: the certificate of the operator soon expires at 1971-01-06 00:00 UTC"})
	equal(t, "long after its end", findExpiringOperators(operators, time.Unix(500*day, 0))[0].Severity, api.SeverityNote)
}
