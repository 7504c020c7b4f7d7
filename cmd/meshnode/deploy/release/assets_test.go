package release

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestDescribeAssets(t *testing.T) {
	site := spec.App{Name: "web", Dir: spec.InRelease + "/app"}
	site.Web.Hosts = []string{"example.com"}
	for _, c := range []struct {
		app    spec.App
		report api.AssetReport
		isNew  bool
		want   string
	}{
		{site, api.AssetReport{KeepSeconds: 60}, true, ""},
		{site, api.AssetReport{Files: 2, Omitted: 1}, true, ""},
		{site, api.AssetReport{KeepSeconds: 7 * 86400, Files: 2, MaxReleases: 5, Prefixes: []string{"/a/"}}, true, "/a/ for 7d after"},
		{site, api.AssetReport{KeepSeconds: 86400, Files: 2, MaxReleases: 5}, true, "for 24h after a deploy, from up to 5 previous"},
		{spec.App{}, api.AssetReport{KeepSeconds: 60, Files: 2}, true, "to keep them, set hosts"},
		{site, api.AssetReport{KeepSeconds: 60, Files: 2, Omitted: 1}, true, "keep only 2 of its files, and lose 1"},
		{site, api.AssetReport{KeepSeconds: 60, EmptyPrefixes: []string{"/a/"}}, true, "/a/ in assets has no deployed script"},
		{site, api.AssetReport{KeepSeconds: 60, ProgramPrefixes: []string{"/a/"}}, true, "/a/ in assets holds its own program"},
		{site, api.AssetReport{KeepSeconds: 60, Unlisted: map[string]string{"/a/": "app/dist"}}, true, "assets: { /a/: dist }"},
		{site, api.AssetReport{KeepSeconds: 60, Dropped: []string{"assets /a/"}}, true, "no longer has assets /a/"},
		{site, api.AssetReport{KeepSeconds: 60, Dropped: []string{"assets /a/"}, ActionsKeyChanged: true}, false, ""},
		{site, api.AssetReport{ActionsKeyChanged: true}, true, "a new key for server actions"},
	} {
		got := strings.Join(describeAssets(c.app, c.report, c.isNew), "\n")
		if !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%+v: got %q, want %q", c.report, got, c.want)
		}
	}
}
