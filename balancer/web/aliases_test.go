package web

import "testing"

func TestAliasesAreServedLikeTheirHost(t *testing.T) {
	route := func(app, host string, paths ...string) Route {
		return Route{Hosts: []string{host}, Paths: paths, Site: &Site{App: app}}
	}
	listed := NewTable([]Route{route("shop", "shop.test"), route("api", "shop.test", "/api"), route("foreign", "shop.test", "/foreign"),
		route("blog", "*.blog.test"), route("wiki", "wiki.test")})
	table := listed.WithAliases([]Aliases{{Of: "shop.test", Apps: []string{"shop", "api"}, Hosts: []string{"a.test", "wiki.test"}},
		{Of: "*.blog.test", Apps: []string{"blog"}, Hosts: []string{"b.test"}}})
	for _, c := range []struct{ host, path, want string }{{"A.test.:443", "/", "shop"}, {"a.test", "/api/x", "api"},
		{"a.test", "/foreign", "shop"}, {"b.test", "/", "blog"}, {"wiki.test", "/", "wiki"}} {
		site, _ := table.Find([]byte(c.host), []byte(c.path))
		if site != listed.App(c.want) {
			t.Errorf("%s%s leads to %+v, want the same site %s as before", c.host, c.path, site, c.want)
		}
	}
	if _, isKnown := listed.Find([]byte("a.test"), []byte("/")); isKnown {
		t.Error("the former table has changed")
	}
}
