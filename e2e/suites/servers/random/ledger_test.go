package random

import (
	"strings"
	"testing"
)

func TestLedgerFindsAWriteThatRanTwice(t *testing.T) {
	l := newLedger()
	old, confirm := l.beginWrite("r")
	confirm()
	newer, confirm := l.beginWrite("r")
	confirm()
	l.beginRead("r")(newer)
	if err := l.check(); err != nil {
		t.Fatal(err)
	}
	l.beginRead("r")(old)
	if err := l.check(); err == nil || !strings.Contains(err.Error(), `after the later write of "2"`) {
		t.Errorf("the old value has returned: %v", err)
	}
}

func TestLedgerLetsAFailedWriteRunOnceOrNever(t *testing.T) {
	l := newLedger()
	late, _ := l.beginWrite("r")
	for range 100 {
		l.beginWrite("r")
	}
	for _, isAllowed := range []bool{true, false} {
		newer, confirm := l.beginWrite("r")
		confirm()
		l.beginRead("r")(newer)
		l.beginRead("r")(late)
		if err := l.check(); (err == nil) != isAllowed {
			t.Errorf("allowed: %v, but the check says: %v", isAllowed, err)
		}
	}
}
