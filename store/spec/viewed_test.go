package spec

import (
	"fmt"
	"strings"
	"testing"
)

func TestViewersSeeNoRequestHeaders(t *testing.T) {
	var a App
	a.Web.Rules.RequestHeaders, a.Web.Locations = []string{"X-Key: hunter2"}, make([]Location, 1)
	a.Web.Locations[0].RequestHeaders = []string{"X-Key: hunter2"}
	if seen := fmt.Sprint(a.Viewed().Web); strings.Contains(seen, "hunter2") || strings.Count(fmt.Sprint(a.Web), "hunter2") != 2 {
		t.Errorf("a viewer sees %s, and the app keeps %v", seen, a.Web)
	}
}
