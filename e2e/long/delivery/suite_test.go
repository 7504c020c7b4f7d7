package delivery

import (
	"os"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

func TestMain(m *testing.M) {
	lab.UsePortableClient()
	os.Exit(suite.MainLong(m, 20*time.Minute))
}
