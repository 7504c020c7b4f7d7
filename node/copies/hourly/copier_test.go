package hourly

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/copies"
	"meshnode/node/copies/copiestest"
	"meshnode/node/copies/packs"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/spec"
)

const namePrefix = "shared/a/shop/uploads/"

type file struct {
	content string
	changed time.Time
}

// world is the server a with the files of a shop, the servers b and c, and a bucket.
type world struct {
	*Copier
	t       *testing.T
	now     time.Time
	files   map[string]file
	state   *spec.Cluster
	stores  map[string]*copiestest.Store
	servers []string
	random  *rand.ChaCha8
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, now: time.Date(2020, 1, 6, 9, 0, 0, 0, time.UTC), files: map[string]file{}, servers: []string{"a", "b", "c"},
		stores: map[string]*copiestest.Store{"a": {}, "b": {}, "c": {}, copies.BucketName: {}}, random: rand.NewChaCha8([32]byte{127})}
	w.state = &spec.Cluster{Data: spec.DataMap{"shop": {"a": {"uploads"}}}}
	app := spec.App{Name: "shop"}
	app.Bundle = spec.Bundle{Project: "shop", Name: "release"}
	w.state.Apps = w.state.Apps.With("shop", app)
	w.startNode()
	return w
}

// startNode gives the server an empty data folder.
func (w *world) startNode() {
	places := copies.Places{ListServers: func() []string { return w.servers },
		OpenServer: func(name string) copies.Store { return w.stores[name] },
		OpenBucket: func(context.Context) (copies.Store, error) { return w.stores[copies.BucketName], nil }}
	w.Copier = New(Options{Node: "a", Folder: w.t.TempDir(), Data: w, Logger: hclog.NewNullLogger(),
		HasBucket: func() bool { return w.stores[copies.BucketName] != nil },
		Config:    func() *spec.Cluster { return w.state }, Now: func() time.Time { return w.now },
		OpenPlaces: func(api.BucketAccess) copies.Places { return places }})
}

func (w *world) RecoverData(context.Context, api.DataMove, *packs.Reader) (api.DataMoveResult, error) {
	return api.DataMoveResult{}, errors.ErrUnsupported
}

func (w *world) HasLocalFiles(string) bool { return false }

func (w *world) FindVanished(string) spec.MissingData { return spec.MissingData{} }

func (w *world) AddData(_ string, to *backup.Writer) ([]backup.Path, error) {
	for _, name := range slices.Sorted(maps.Keys(w.files)) {
		f := w.files[name]
		err := to.Add(&tar.Header{Typeflag: tar.TypeReg, Name: namePrefix + name, Mode: 0o644, Size: int64(len(f.content)),
			Uname: "meshnode-shop", Gname: "meshnode-shop", ModTime: f.changed, ChangeTime: f.changed}, strings.NewReader(f.content))
		if err != nil {
			return nil, err
		}
	}
	return []backup.Path{{Project: "shop", Name: "uploads"}}, nil
}

// write makes content that no packer shrinks.
func (w *world) write(name string, size int) {
	content := make([]byte, size)
	_, _ = w.random.Read(content)
	w.files[name] = file{string(content), w.now.Add(time.Duration(w.random.Uint64() % 1e9))}
}

func (w *world) passHour() {
	w.now = w.now.Add(time.Hour)
	w.CopyDue(w.t.Context(), false)
	w.CopyDue(w.t.Context(), true)
}

func (w *world) prune() {
	w.t.Helper()
	err := w.Prune(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
}

// expect reads the copy that a restore would take.
func (w *world) expect(at time.Time, place string, want map[string]file) {
	w.t.Helper()
	listing := w.places.Survey(w.t.Context(), packs.Folder)
	candidates := listCandidates(listing, packs.Series{Project: "shop", Node: "a"}, api.CopyChoice{At: at, AllowsPartial: !at.IsZero()})
	if len(candidates) == 0 || candidates[0].Place != place {
		w.t.Fatalf("at %v, the copies are %+v; want one on %s", at, candidates, place)
	}
	r, err := packs.Open(w.t.Context(), listing.Find(place).Place, candidates[0], w.t.TempDir())
	if err != nil {
		w.t.Fatal(err)
	}
	defer r.Close()
	var archive bytes.Buffer
	out := backup.NewWriter(&archive)
	err = r.Write(w.t.Context(), r.Entries, out)
	if err != nil || out.Close() != nil {
		w.t.Fatal(err)
	}
	got := map[string]file{}
	_, err = backup.Read(&archive, func(h *tar.Header, body io.Reader) error {
		content, err := io.ReadAll(body)
		got[strings.TrimPrefix(h.Name, namePrefix)] = file{content: string(content)}
		return err
	})
	if err != nil || !maps.EqualFunc(got, want, func(a, b file) bool { return a.content == b.content }) {
		w.t.Fatalf("at %v, %s has %d files of %d, or other content: %v", at, place, len(got), len(want), err)
	}
}

func TestOnlyChangesTravel(t *testing.T) {
	if testing.Short() {
		t.Skip("it has 100,000 files")
	}
	w := newWorld(t)
	delete(w.stores, copies.BucketName)
	var names []string
	for range 100_000 {
		names = append(names, fmt.Sprintf("%016x%016x.jpg", w.random.Uint64(), w.random.Uint64()))
		w.write(names[len(names)-1], 100)
	}
	w.passHour()
	before := w.stores["b"].Moved.Load()
	for _, name := range names[:10] {
		w.write(name, 50_000)
	}
	w.passHour()
	beside := w.stores["b"].Moved.Load() - before - 10*50_000
	t.Logf("%d bytes travel beside the ten files", beside)
	if beside < 0 || beside > 1_000_000 {
		t.Fail()
	}
}

func TestChangedPageOfADatabaseTravelsAlone(t *testing.T) {
	w := newWorld(t)
	w.write("app.db", 8<<20)
	content := "SQLite format 3\x00" + w.files["app.db"].content
	w.files["app.db"] = file{content, w.now}
	w.passHour()
	before := w.stores["b"].Moved.Load()
	w.files["app.db"] = file{content[:5<<20] + "changed" + content[5<<20+7:], w.now}
	w.passHour()
	moved := w.stores["b"].Moved.Load() - before
	if moved > 100_000 {
		t.Errorf("%d bytes have travelled", moved)
	}
	w.expect(time.Time{}, "b", w.files)
}

func TestAWeekOfVersionsStays(t *testing.T) {
	w := newWorld(t)
	random, history := rand.New(w.random), map[time.Time]map[string]file{}
	w.write("caf\xe9 \"old\".txt", 0)
	const hours, size = 20 * 24, 4000
	for hour := range hours {
		w.write(fmt.Sprint(random.IntN(20)), size)
		delete(w.files, fmt.Sprint(random.IntN(40)))
		w.passHour()
		history[w.now] = maps.Clone(w.files)
		if hour%12 != 0 {
			continue
		}
		w.prune()
		for _, age := range []int{0, random.IntN(7 * 24), 7 * 24} {
			at := w.now.Add(-time.Duration(min(age, hour)) * time.Hour)
			w.expect(at, "b", history[at])
		}
	}
	for _, place := range []string{"b", copies.BucketName} {
		_, bytes := w.stores[place].Measure()
		if bytes > 9*24*2*size {
			t.Errorf("%s keeps %d bytes", place, bytes)
		}
	}
}

func TestServerThatReturnsEmptyDisplacesNoCopy(t *testing.T) {
	w := newWorld(t)
	w.write("photo", 100)
	w.passHour()
	whole := w.files
	w.startNode()
	w.files, w.state.Data["shop"]["a (emptied)"] = map[string]file{}, []string{"uploads"}
	w.write("since", 100)
	for range 10 * 24 {
		w.passHour()
		w.prune()
	}
	w.expect(time.Time{}, "b", whole)
	w.expect(w.now, "b", w.files)
	w.stores["b"].IsDown.Store(true)
	w.expect(time.Time{}, copies.BucketName, whole)
}

func TestCopiesWaitForTheirServerAndThenLeaveIt(t *testing.T) {
	w := newWorld(t)
	w.write("photo", 100)
	w.passHour()
	w.stores["b"].IsDown.Store(true)
	w.passHour()
	w.passHour()
	objects, _ := w.stores["c"].Measure()
	found := w.ListFindings(nil)
	if objects > 0 || len(found) != 1 || found[0].Code != "copy_failed" {
		t.Errorf("c has %d objects, and the findings are %v", objects, found)
	}
	w.passHour()
	w.expect(time.Time{}, "c", w.files)
	w.stores["b"].IsDown.Store(false)
	for range 9 * 24 {
		w.passHour()
		w.prune()
	}
	left := w.places.Survey(t.Context(), packs.Folder).Find("b").Objects
	if len(left) > 0 || len(w.ListFindings(nil)) > 0 {
		t.Errorf("b still has %v, and the findings are %v", left, w.ListFindings(nil))
	}
}

func TestLostPackIsSentAgain(t *testing.T) {
	w := newWorld(t)
	w.write("photo", 100)
	w.passHour()
	has := w.places.Survey(t.Context(), packs.Folder).Find("b")
	for _, object := range has.Objects {
		if strings.HasSuffix(object, ".pack") && has.Remove(t.Context(), object) != nil {
			t.Fatal(object)
		}
	}
	w.passHour()
	w.expect(time.Time{}, "b", w.files)
}

func TestOneServerHasNoSecondCopy(t *testing.T) {
	w := newWorld(t)
	w.servers = w.servers[:1]
	valuable := map[string][]string{"shop": {"uploads"}}
	withBucket := w.ListFindings(valuable)
	delete(w.stores, copies.BucketName)
	found := w.ListFindings(valuable)
	if len(withBucket) > 0 || len(found) != 1 || !strings.Contains(found[0].What, "no second copy") {
		t.Errorf("with a bucket %v, and without %v", withBucket, found)
	}
}
