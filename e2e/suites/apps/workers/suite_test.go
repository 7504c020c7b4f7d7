package workers

import (
	"os"
	"testing"

	"meshnode/e2e/support/suite"
)

func TestMain(m *testing.M) { os.Exit(suite.Main(m)) }
