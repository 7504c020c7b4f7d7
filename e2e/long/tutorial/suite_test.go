package tutorial

import (
	"os"
	"testing"
	"time"

	"meshnode/e2e/support/suite"
)

func TestMain(m *testing.M) { os.Exit(suite.MainLong(m, 40*time.Minute)) }
