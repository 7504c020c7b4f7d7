package spec

import (
	"fmt"
	"strings"
	"testing"
)

func TestViewersSeeNoRequestHeaders(t *testing.T) {
	var a App
	var l Location
	a.Web.Rules.RequestHeaders, l.RequestHeaders = []string{"X-Key: hunter2"}, []string{"X-Key: hunter2"}
	a.Web.Locations = map[string]Location{"/api": l}
	if seen := fmt.Sprint(a.Viewed().Web); strings.Contains(seen, "hunter2") || strings.Count(fmt.Sprint(a.Web), "hunter2") != 2 {
		t.Errorf("a viewer sees %s, and the app keeps %v", seen, a.Web)
	}
}
