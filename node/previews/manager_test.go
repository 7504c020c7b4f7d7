package previews

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func TestPreviewExpiresAWeekAfterItsLastDeploy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		c := newCluster(t)
		c.put(newSite("shop-qa", "shop-qa", "qa.shop.test").WithStage("qa"))
		expectAfter := func(passed time.Duration, want ...string) {
			t.Helper()
			time.Sleep(passed) // on the test's own clock
			must(t, c.manager.expire(t.Context(), time.Now()))
			must(t, c.manager.removeEnded(t.Context()))
			got := slices.Collect(c.State().Apps.Names())
			if !slices.Equal(got, want) {
				t.Errorf("the apps are %v, want %v", got, want)
			}
		}
		first := c.open("pr-1")
		c.open("pr-2")
		expectAfter(7*day-time.Minute, "shop", "shop-pr-1", "shop-pr-2", "shop-qa")
		renewed := c.open("pr-1")
		if renewed.Preview != first.Preview {
			t.Errorf("a deploy has changed %v to %v", first.Preview, renewed.Preview)
		}
		expectAfter(time.Minute, "shop", "shop-pr-1", "shop-qa")
		expectAfter(400*day, "shop", "shop-qa")
		successor := c.open("pr-1")
		if successor.ID == first.ID || successor.Password == first.Password {
			t.Errorf("a new preview has the folders or the password of %v", first.Preview)
		}
	})
}

func TestPreviewTakesNoNameThatIsInUse(t *testing.T) {
	c := newCluster(t)
	c.put(newSite("shop-qa", "site-qa", "qa.shop.test").WithStage("qa"))
	c.put(newSite("shop", "shop-worker"))
	c.put(newSite("shop-pr", "other", "other.test"))
	_, err := c.Propose(t.Context(), fsm.Command{Identify: &fsm.SetSource{Project: "shop-deleted"}})
	must(t, err)
	c.open("pr-1")
	for _, request := range []api.PreviewRequest{{Of: "shop", Name: "qa"}, {Of: "shop", Name: "worker"}, {Of: "shop", Name: "deleted"},
		{Of: "shop-pr", Name: "1"}, {Of: "shop-pr", Name: "pr"}} {
		_, err = c.manager.open(t.Context(), request)
		expectRefusal(t, err, "belongs to another project")
	}
}

func TestPreviewsAreLimited(t *testing.T) {
	c := newCluster(t)
	for i := range maxPreviewsPerProject {
		c.open(fmt.Sprint("pr-", i))
	}
	_, err := c.manager.open(t.Context(), api.PreviewRequest{Of: "shop", Name: "another"})
	expectRefusal(t, err, "at most 30 previews")
	r := c.open("pr-0")

	var request api.DeployRequest
	for i := range maxAppsPerPreview {
		request.Apps = append(request.Apps, newSite(r.ID, fmt.Sprintf("%s/app%d-pr-0", r.Project, i)))
	}
	_, err = c.manager.ConfineDeploy(t.Context(), r.Project, &request)
	expectRefusal(t, err, "at most 12 apps")
}

func TestLimitedCallerTakesNoHostOfACustomer(t *testing.T) {
	c := newCluster(t)
	c.put(newSite("blog", "blog", "blog.test"))
	expect := func(of, name string, isAllowed bool) {
		t.Helper()
		r, err := c.manager.open(t.Context(), api.PreviewRequest{Of: of, Name: name})
		must(t, err)
		limited := confinement{Preview: r.Preview, state: c.State(), caller: api.Caller{Role: api.RolePreviews, Project: of}}
		_, err = limited.confine(newSite(r.ID, r.Project, name+"."+of+".test"))
		if (err == nil) != isAllowed {
			t.Errorf("%s of %s: %v", name, of, err)
		}
	}
	expect("shop", "pr-1", true)
	expect("shop", "acme", false) // below a wildcard
	expect("blog", "api", true)
	anyHost := newSite("blog", "api")
	anyHost.Web.Paths = []string{"/"}
	c.put(anyHost)
	expect("blog", "api", false)
}

func TestEveryLocationOfAPreviewIsHiddenFromSearchEngines(t *testing.T) {
	site := newSite("shop-pr-1", "shop-pr-1", "pr-1.shop.test")
	site.Web.Rules.Headers = []string{"x-robots-tag: all"}
	site.Web.Locations = map[string]spec.Location{"/plain": {Off: []string{"headers"}}}
	preview := spec.Preview{Name: "pr-1", ID: newID()}
	web := preview.Shape(preview.Shape(site)).Web
	for _, rules := range [][]string{web.Rules.Headers, web.Locations["/plain"].Headers} {
		if !slices.Equal(rules, []string{"X-Robots-Tag: noindex"}) {
			t.Errorf("the headers are %q", rules)
		}
	}
}

func TestPreviewsLeaveCertificatesForProduction(t *testing.T) {
	c := newCluster(t)
	now := time.Now()
	for range maxOrders / 2 { // production has two hosts
		must(t, c.manager.reserveOrders(t.Context(), c.State(), "shop", now))
	}
	expectRefusal(t, c.manager.reserveOrders(t.Context(), c.State(), "shop", now.Add(orderPeriod)), "may order 40 certificates in a week")
	must(t, c.manager.reserveOrders(t.Context(), c.State(), "shop", now.Add(orderPeriod+time.Second)))
}

func TestFailedDeployDiscardsOnlyAnUnusedPreview(t *testing.T) {
	c := newCluster(t)
	discard := func(name, id string) (isDeleted bool) {
		t.Helper()
		deleted, err := c.manager.handleDelete(t.Context(), api.Request{}, api.PreviewRequest{Of: "shop", Name: name, IfUnused: id})
		must(t, err)
		return deleted.ID != ""
	}
	open := func(name string) record {
		t.Helper()
		r, err := c.manager.open(t.Context(), api.PreviewRequest{Of: "shop", Name: name})
		must(t, err)
		return r
	}
	first := open("pr-1")
	if !discard("pr-1", first.ID) {
		t.Error("an unused preview stays")
	}
	namesake := open("pr-1")
	if discard("pr-1", first.ID) {
		t.Error("a new preview of that name is deleted")
	}
	open("pr-1")
	if discard("pr-1", namesake.ID) {
		t.Error("a preview that a second deploy has opened is deleted")
	}
	deployed := c.open("pr-2")
	if discard("pr-2", deployed.ID) {
		t.Error("a preview with an app is deleted")
	}
}

func TestDiscardedPreviewCostsNoCertificate(t *testing.T) {
	c := newCluster(t)
	now := time.Now().UTC().Truncate(time.Second)
	for range maxOrders {
		must(t, c.manager.reserveOrders(t.Context(), c.State(), "shop", now))
		must(t, c.manager.refundOrders(t.Context(), record{Preview: spec.Preview{Of: "shop"}, Created: now, Orders: 2}))
	}
}
