package fsm

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"meshnode/store/spec"
)

type hostsFixture struct {
	*Machine
	t     *testing.T
	apply func(Command) error
}

func newHostsFixture(t *testing.T) hostsFixture {
	m := New(nil)
	f := hostsFixture{m, t, applier(t, m)}
	f.must(putSite("shop", siteApp("shop", "shop.example.com")))
	f.must(putSite("shop", siteApp("api", "shop.example.com")))
	f.must(putSite("shop", siteApp("admin", "admin.example.com")))
	f.must(putSite("blog", siteApp("blog", "blog.example.org", "*.blogs.example.org")))
	return f
}

func (f hostsFixture) must(c Command) {
	f.t.Helper()
	err := f.apply(c)
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f hostsFixture) expectHosts(app string, want ...string) {
	f.t.Helper()
	got := f.State().ListAddedHosts(f.State().SiteOf(app))
	if !slices.Equal(got, want) {
		f.t.Errorf("%s has %v, want %v", app, got, want)
	}
}

func (f hostsFixture) expectTaken(c Command, owner string) {
	f.t.Helper()
	before := f.State().Hash()
	err := f.apply(c)
	taken, isTaken := errors.AsType[*spec.HostTakenError](err)
	if !isTaken || taken.Owner != owner || f.State().Hash() != before {
		f.t.Errorf("got %v, want a host of %s and no change", err, owner)
	}
}

func siteApp(name string, hosts ...string) spec.App {
	return spec.App{Name: name, Command: []string{"x"}, Dir: "/", Care: spec.Care{Web: spec.Web{Hosts: hosts}}}
}

func putSite(project string, app spec.App) Command {
	return Command{Put: &Put{App: app, PrevModified: Any, Time: 1, Restored: &spec.Restored{Project: project}}}
}

func deploySite(project string, app spec.App) Command {
	item := spec.Item{App: app.Name, State: spec.Waiting, Want: new(app.WithDefaults())}
	return Command{Deploy: &Deploy{spec.Deployment{Project: project, Time: 1, Parallel: 1, Items: []spec.Item{item}}}}
}

func addHosts(app string, hosts ...string) Command {
	return Command{Hosts: &ChangeHosts{App: app, Hosts: hosts, Time: 1}}
}

func dropHosts(app string, hosts ...string) Command {
	return Command{Hosts: &ChangeHosts{App: app, Hosts: hosts, Remove: true, Time: 1}}
}

func TestAddedHostsBelongToTheSite(t *testing.T) {
	f := newHostsFixture(t)
	empty, before := f.State().Hash(), f.State()
	f.must(addHosts("shop", "a.org", "b.org"))
	f.must(addHosts("api", "a.org"))
	f.expectHosts("api", "a.org", "b.org")
	f.expectHosts("admin")
	if changed := f.State().ChangedApps(before); len(changed) > 0 || f.State().Hash() == empty {
		t.Errorf("changed apps: %v; want none, and another hash", changed)
	}
	f.must(dropHosts("blog", "a.org"))
	f.must(dropHosts("api", "b.org", "unknown.org"))
	f.expectHosts("shop", "a.org")
	f.must(dropHosts("shop", "a.org"))
	if f.State().Hash() != empty {
		t.Error("removed hosts leave something behind")
	}
	limited := addHosts("blog", "a.org")
	limited.Hosts.Project = "shop"
	if err := f.apply(limited); !errors.Is(err, ErrNotFound) {
		t.Errorf("for an app of another project: %v", err)
	}
}

func TestNoHostIsTakenFromAnotherSite(t *testing.T) {
	f := newHostsFixture(t)
	f.must(addHosts("shop", "www.customer.org"))
	f.must(addHosts("blog", "ann.blogs.example.org"))
	f.expectTaken(addHosts("blog", "free.org", "www.customer.org"), "shop")
	f.expectTaken(addHosts("shop", "blog.example.org"), "blog")
	f.expectTaken(addHosts("shop", "deep.bob.blogs.example.org"), "blog")
	f.expectTaken(addHosts("shop", "admin.example.com"), "admin")
	for _, host := range []string{"www.customer.org", "*.customer.org"} {
		f.expectTaken(putSite("blog", siteApp("blog", host)), "shop")
		f.expectTaken(deploySite("wiki", siteApp("wiki", host)), "shop")
	}
	f.must(putSite("shop", siteApp("www", "www.customer.org")))
	f.must(deploySite("wiki", siteApp("wiki", "wiki.org")))
	f.expectTaken(addHosts("shop", "wiki.org"), "wiki")
}

func TestAddedHostsOutlastRenamesAndEndWithTheSite(t *testing.T) {
	f := newHostsFixture(t)
	f.must(addHosts("shop", "a.org"))
	f.must(Command{Delete: &Delete{Name: "shop"}})
	f.expectHosts("api", "a.org")

	replaced := siteApp("api", "shop.example.com").WithSuccessor("store")
	replaced.Stopped = true
	f.must(putSite("shop", siteApp("store", "store.example.com")))
	f.must(putSite("shop", replaced))
	f.expectHosts("store", "a.org")
	f.must(Command{Delete: &Delete{Name: "api"}})
	f.expectHosts("store", "a.org")

	f.must(Command{Delete: &Delete{Name: "store"}})
	if hosts := f.State().AddedHosts; hosts != nil {
		t.Errorf("left: %v", hosts)
	}
}

func TestAddedHostsHaveBounds(t *testing.T) {
	f := newHostsFixture(t)
	for _, host := range []string{"", "*.a.org", "192.0.2.1", "1.2.3", "localhost", "A.org", "a_b.org", "a..org", "a.org/x", "-a.org"} {
		if err := f.apply(addHosts("shop", host)); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: %v", host, err)
		}
	}
	var hosts []string
	for i := range spec.MaxAddedHosts {
		hosts = append(hosts, fmt.Sprintf("c%d.org", i))
	}
	for batch := range slices.Chunk(hosts, spec.MaxHostsPerChange) {
		f.must(addHosts("shop", batch...))
	}
	f.must(addHosts("shop", hosts[0]))
	if err := f.apply(addHosts("shop", "more.org")); !errors.Is(err, ErrTooMany) {
		t.Errorf("beyond the limit: %v", err)
	}
}

func TestAddedHostsAreInEachSnapshot(t *testing.T) {
	f := newHostsFixture(t)
	f.must(addHosts("shop", "a.org"))

	var encoder StateEncoder
	whole, _ := EncodeState(f.State())
	spliced, _ := encoder.Encode(f.State())
	decoded, err := DecodeState(whole)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(whole, spliced) || decoded.Hash() != f.State().Hash() {
		t.Errorf("the states differ:\n%q\n%q", whole, spliced)
	}
}

func TestSecretsOfHostsCrowdOutNoOthers(t *testing.T) {
	c := &spec.Cluster{Secrets: make(map[string]spec.Secret)}
	for i := range spec.MaxHostSecrets {
		c.Secrets[fmt.Sprint(spec.HostSecretPrefix, i)] = spec.Secret{Text: "sealed:"}
	}
	if err := applySecret(c, &Secret{Name: spec.HostSecretPrefix + "more", Text: "sealed:"}); !errors.Is(err, ErrTooMany) {
		t.Errorf("beyond their limit: %v", err)
	}
	if err := applySecret(c, &Secret{Name: "other", Text: "sealed:"}); err != nil {
		t.Error(err)
	}
	frame, _ := EncodeState(c)
	if _, err := DecodeState(frame); err != nil {
		t.Error(err)
	}
}

func TestRoutineCommandsAreToldApart(t *testing.T) {
	f := newHostsFixture(t)
	before := f.State()
	f.must(addHosts("shop", "a.org"))
	f.must(Command{Secret: &Secret{Name: spec.HostSecretPrefix + "a.org", Text: "sealed:", Time: 1}})
	if !f.State().IsRoutineSince(before) {
		t.Error("a host and its certificate are no routine")
	}
	f.must(Command{Delete: &Delete{Name: "blog"}})
	f.must(addHosts("shop", "b.org"))
	if f.State().IsRoutineSince(before) {
		t.Error("a deleted app is routine")
	}
}
