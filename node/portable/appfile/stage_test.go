package appfile

import (
	"slices"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestStagedSiteSharesNothingWithItsOriginal(t *testing.T) {
	site := spec.App{Name: "shop", Namespace: "web", Command: []string{"node", "server.js"}, Listen: []string{":3000"}}
	site.Web.Hosts = []string{"shop.test", "*.shop.test"}
	site.Web.Redirects = []spec.Redirect{{From: "/a", To: "https://shop.test/b"}, {From: "/c", To: "https://other.test/"}}
	got, err := CopyForStage(site, site, "qa")
	if err != nil {
		t.Fatal(err)
	}
	if got.Name != "shop-qa" ||
		got.Namespace != "web-qa" ||
		len(got.Listen) > 0 ||
		got.Env["PORT"] != "3000" {
		t.Errorf("%s in %s listens on %v with PORT=%s", got.Name, got.Namespace, got.Listen, got.Env["PORT"])
	}
	if want := []string{"qa.shop.test", "*.qa.shop.test"}; !slices.Equal(got.Web.Hosts, want) {
		t.Errorf("hosts %v, want %v", got.Web.Hosts, want)
	}
	if r := got.Web.Redirects; r[0].To != "https://qa.shop.test/b" || r[1].To != "https://other.test/" {
		t.Errorf("redirects %v", r)
	}
	if site.Web.Hosts[0] != "shop.test" || site.Web.Redirects[0].To != "https://shop.test/b" {
		t.Errorf("the original has changed: %v", site.Web)
	}
}

func TestStageThatWouldTakeTheOriginalsClientsIsRefused(t *testing.T) {
	withPaths := spec.App{Name: "shop"}
	withPaths.Web.Paths = []string{"/api"}
	for want, app := range map[string]spec.App{
		"would need the address :3000": {Name: "shop", Listen: []string{":3000"}},
		"has paths and no hosts":       withPaths,
	} {
		if _, err := CopyForStage(app, app, "qa"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestStageNamesFitIntoHostNames(t *testing.T) {
	for name, valid := range map[string]bool{"staging": true, "pr-12": true, "": false, "QA": false, "a.b": false, "a-": false} {
		if err := ValidateStage(name); (err == nil) != valid {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestStageKeepsWhatTheAppHasChosen(t *testing.T) {
	site := spec.App{Name: "shop-qa", Command: []string{"node", "a.js"}, Listen: []string{":3000"}, Env: map[string]string{"PORT": "1"}}
	site.Web.Hosts, site.Clients.ProxyProtocol = []string{"a.test", "www.a.test"}, []string{":3000", spec.AllAddresses}
	site.Web.Redirects = []spec.Redirect{{From: "www.a.test/*", To: "https://a.test.org/*"}}
	got, err := CopyForStage(site, site, "qa")
	if err != nil ||
		got.Name != "shop-qa" ||
		got.Namespace != "" ||
		got.Env["PORT"] != "1" ||
		!slices.Equal(got.Clients.ProxyProtocol, []string{spec.AllAddresses}) {
		t.Fatalf("got %+v, %v", got, err)
	}
	if want := (spec.Redirect{From: "qa.www.a.test/*", To: "https://a.test.org/*"}); got.Web.Redirects[0] != want {
		t.Errorf("got %v, want %v", got.Web.Redirects[0], want)
	}
	site.Web = spec.Web{}
	if got, err := CopyForStage(site, spec.App{Listen: []string{":3001"}}, "qa"); err != nil || !slices.Equal(got.Listen, site.Listen) {
		t.Errorf("with a port of its own: got %v, %v", got.Listen, err)
	}
}
