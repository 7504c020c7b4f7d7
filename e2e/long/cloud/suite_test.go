package cloud

import (
	"os"
	"testing"
	"time"

	"meshnode/e2e/support/suite"
)

func TestMain(m *testing.M) { os.Exit(suite.MainLong(m, 13*time.Minute)) }
