package supervisor

import (
	"errors"
	"testing"
)

// Each letter is a check that passes (p) or fails (f). Only checks in a row count.
func TestHealthCountsChecksInARow(t *testing.T) {
	cases := map[string]bool{"ff": false, "fff": true, "ffpffpff": false, "fffp": true, "fffpp": false, "fffpfp": true}
	for checks, wantIll := range cases {
		var h health
		for _, check := range checks {
			var err error
			if check == 'f' {
				err = errors.New("status 500")
			}
			h.note(Health{Fall: 3, Rise: 2}, err)
		}
		if ill := h.ill != ""; ill != wantIll {
			t.Errorf("after the checks %s: ill is %v", checks, ill)
		}
	}
}
