package engine

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"meshnode/store/spec"
)

// instance is a real PostgreSQL, which the subtests of one test share.
type instance struct {
	postgresDatabase
	count *atomic.Int32
}

func startInstance(t *testing.T) instance {
	t.Helper()
	folder, err := os.MkdirTemp("", "engine") //nolint:usetesting // the user postgres cannot reach t.TempDir, and a socket's path is short
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(folder)) })
	must(t, os.Chmod(folder, 0o711))
	started, ended := make(chan postgresDatabase), make(chan error, 1)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		ended <- postgresDatabase{folder: folder}.serveScratch(t.Context(), func(ctx context.Context, p postgresDatabase) error {
			started <- p
			<-ctx.Done()
			return nil
		})
	})
	select {
	case p := <-started:
		return instance{p, new(atomic.Int32)}
	case err = <-ended:
		t.Fatal("PostgreSQL does not start: ", err)
		return instance{}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// project is a database, with what its app and its admin do.
type project struct {
	postgresDatabase
	t *testing.T
}

func (i instance) open(t *testing.T, name string) project {
	p := i.postgresDatabase
	p.Name, p.Password, p.DatabaseID = name, "secret", spec.DatabaseID{Project: "shop", Engine: spec.Postgres}
	return project{p, t}
}

func (i instance) openNew(t *testing.T) project {
	return i.open(t, fmt.Sprint("shop_", i.count.Add(1)))
}

func (i instance) create(t *testing.T, schema string) project {
	t.Helper()
	p := i.openNew(t)
	must(t, p.Create(t.Context()))
	p.ask(schema)
	return p
}

// runAsApp uses psql, because connect overrides settings that an app gets.
func (p project) runAsApp(text string) (string, error) {
	var out bytes.Buffer
	err := program{out: &out, command: append(p.formatCommand("psql", p.Name), "-XAtqc", text)}.run(p.t.Context())
	return strings.TrimSpace(out.String()), err
}

func (p project) formatCommand(name, user string) []string {
	return []string{findPostgresProgram(name), "-h", p.socket, "-p", strconv.Itoa(spec.PostgresPort), "-U", user, "-d", p.Name}
}

func (p project) ask(text string) string {
	p.t.Helper()
	got, err := p.runAsApp(strings.ReplaceAll(text, "$NAME", p.Name))
	must(p.t, err)
	return got
}

func (p project) expect(text, want string) {
	p.t.Helper()
	got := p.ask(text)
	if got != want {
		p.t.Errorf("%s\n got %s\nwant %s", text, got, want)
	}
}

func (p project) administer(text string) {
	p.t.Helper()
	_, err := p.query(p.t.Context(), p.Name, strings.ReplaceAll(text, "$NAME", p.Name))
	must(p.t, err)
}

func (p project) backUp() string {
	p.t.Helper()
	var dump strings.Builder
	must(p.t, p.Dump(p.t.Context(), "", &dump))
	return dump.String()
}

// export is pg_dump, as a user runs it at a provider.
func (p project) export(options string) string {
	p.t.Helper()
	var dump strings.Builder
	must(p.t, program{out: &dump, command: append(p.formatCommand("pg_dump", superuser), strings.Fields(options)...)}.run(p.t.Context()))
	return dump.String()
}

func (p project) replace(dump string, isOwn bool) (notes string, err error) {
	load := Load{Dump: strings.NewReader(dump), IsOwn: isOwn, Report: func(note string) { notes += note + "\n" }}
	err = p.Replace(p.t.Context(), load, func() (string, error) { return p.Name + "_former", p.Drop(p.t.Context(), p.Name+"_former") })
	return notes, err
}

func (p project) restore(dump string, isOwn bool) (notes string) {
	p.t.Helper()
	notes, err := p.replace(dump, isOwn)
	must(p.t, err)
	return notes
}

func expectParts(t *testing.T, got any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(got), part) {
			t.Errorf("%q is missing in: %v", part, got)
		}
	}
}
