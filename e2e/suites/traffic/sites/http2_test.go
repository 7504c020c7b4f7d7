package sites

import (
	"net/http"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// Requests on HTTP/2 connections survive a reload and an upgrade, even if the workers are on another server.
func TestHTTP2LosesNothing(t *testing.T) {
	lab.Beside(t)
	s := suite.NewTLSSite(t, lab.New(t, 2), "plain.js")
	client, urls := lab.OverHTTP2(s.Client()), []string{"https://" + s.Nodes[0].IP, "https://" + s.Nodes[1].IP}
	load := lab.StartLoad(50, []*http.Client{client}, urls)
	for _, step := range [][]string{{"status"}, {"reload", "shop"}, {"upgrade", fixture.Another(t, "meshnode-next")}} {
		s.Nodes[1].Must(step[0], step[1:]...)
		sent := load.Sent()
		lab.Eventually(t, 20*time.Second, func() error { return suite.AtLeast(load.Sent(), sent+40) })
	}
	suite.Lost(t, "reload and upgrade", load)
}
