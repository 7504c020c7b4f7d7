package planning

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestDiffHidesRequestHeaders(t *testing.T) {
	var app spec.App
	app.Web.Rules.RequestHeaders = []string{"Authorization: Bearer made-up"}
	app.Web.Locations = map[string]spec.Location{"/a": {Rules: app.Web.Rules}}
	got := fmt.Sprint(Diff(spec.App{}, app), Diff(app, spec.App{}))
	if strings.Contains(got, "made-up") || strings.Count(got, "request_headers") != 4 {
		t.Error(got)
	}
}
