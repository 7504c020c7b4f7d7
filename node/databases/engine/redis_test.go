package engine

import (
	"strings"
	"testing"
)

func TestDumpOfValkey9NamesTheWayOut(t *testing.T) {
	err := redisDatabase{}.Try(t.Context(), Load{Dump: strings.NewReader("VALKEY080\xfa")})
	if err == nil || !strings.Contains(err.Error(), "valkey-cli --rdb") {
		t.Error(err)
	}
}
