package doctor

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
)

func TestUncheckedHostsAreNamed(t *testing.T) {
	hosts := strings.Split("abcdefghijklmnopqrstu", "")
	if checks := noteUncheckedHosts(hosts[:maxCheckedHosts]); checks != nil {
		t.Errorf("all are checked, but: %+v", checks)
	}
	checks := noteUncheckedHosts(hosts)
	const want = "and not q, r, s and 2 more (see: meshnode status -json)"
	if len(checks) != 1 || checks[0].State != api.CheckUnknown || !strings.HasSuffix(checks[0].What, want) {
		t.Errorf("%+v", checks)
	}
}
