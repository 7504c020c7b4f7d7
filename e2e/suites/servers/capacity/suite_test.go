package capacity

import (
	"os"
	"testing"

	"meshnode/e2e/support/suite"
)

func TestMain(m *testing.M) { os.Exit(suite.Main(m)) }

func needFullSize(t *testing.T) {
	t.Helper()
	if !suite.Full() {
		t.Skip("takes minutes on an idle machine: make test-capacity")
	}
}
