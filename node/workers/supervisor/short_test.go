package supervisor

import "testing"

// skipIfShort leaves out a test that waits for seconds of real time, because real processes cannot run in a synctest bubble.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("waits for real processes")
	}
}
