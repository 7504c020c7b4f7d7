package deploys

import (
	"os"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

func TestMain(m *testing.M) {
	lab.UsePortableClient()
	os.Exit(suite.Main(m))
}
