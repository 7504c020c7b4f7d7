package databases

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/copies/copiestest"
	"meshnode/node/databases/bucket"
	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

var errNoDatabase = errors.New("there is no such database")

// fakeDump is a dump that an engine has finished. Its text is a line that no other has, and then the data.
type fakeDump struct {
	text      string
	time      time.Time
	hasPassed bool
}

func extractData(dump string) string {
	_, data, _ := strings.Cut(dump, "\n")
	return data
}

// fakeServer is a manager with its engine.
type fakeServer struct {
	*Manager
	cluster          *fakeCluster
	folder           string
	data             map[string]string // by the name of the former database, or ""
	isDown, isFrozen bool
	instance         *fakeInstance
	store            copiestest.Store
}

func (s *fakeServer) Open(api.DatabaseResult) engine.Database { return s }
func (s *fakeServer) IsInstalled(spec.Engine) bool            { return true }
func (s *fakeServer) HasFolder(api.Database) bool             { return true }

func (s *fakeServer) step(name string, do func() error) error {
	return s.cluster.intercept(name+" on "+s.records.self, func() error {
		s.cluster.mu.Lock()
		defer s.cluster.mu.Unlock()
		return do()
	})
}

// stepOn is a step that needs a database.
func (s *fakeServer) stepOn(name, former string, do func()) error {
	return s.step(name, func() error {
		_, exists := s.data[former]
		if !exists {
			return errNoDatabase
		}
		do()
		return nil
	})
}

func (s *fakeServer) Create(context.Context) error {
	return s.step("Create", func() error {
		s.data[""] += ""
		return nil
	})
}

func (s *fakeServer) Inspect(context.Context) (usage engine.Usage, err error) {
	err = s.stepOn("Inspect", "", func() { usage = engine.Usage{IsFrozen: s.isFrozen, MaxConnections: 100} })
	if err != nil {
		return engine.Usage{}, err
	}
	return usage, nil
}

func (s *fakeServer) Drop(_ context.Context, former string) error {
	return s.step("Drop", func() error {
		delete(s.data, former)
		return nil
	})
}

func (s *fakeServer) Dump(_ context.Context, former string, to io.Writer) error {
	c, dump := s.cluster, &fakeDump{time: s.cluster.now}
	err := s.stepOn("Dump", former, func() { dump.text = fmt.Sprintf("dump %06d\n%s", len(c.dumps), s.data[former]) })
	if err != nil {
		return err
	}
	if c.failsDumps {
		_, err = io.WriteString(to, dump.text[:len(dump.text)/2])
		return errors.Join(err, errInjected)
	}
	c.mu.Lock()
	c.dumps = append(c.dumps, dump)
	c.mu.Unlock()
	_, err = io.WriteString(to, dump.text)
	return err
}

func (c *fakeCluster) findDump(text string) *fakeDump {
	for _, dump := range slices.Backward(c.dumps) {
		if dump.text == text {
			return dump
		}
	}
	return nil
}

func (s *fakeServer) Try(_ context.Context, load engine.Load) error {
	text, err := io.ReadAll(load.Dump)
	if err != nil {
		return err
	}
	return s.step("Try", func() error {
		dump := s.cluster.findDump(string(text))
		if dump == nil || s.cluster.failsProofs {
			return errInjected
		}
		dump.hasPassed = true
		return nil
	})
}

func (s *fakeServer) Replace(_ context.Context, load engine.Load, nameFormer func() (string, error)) error {
	text, err := io.ReadAll(load.Dump)
	if err != nil {
		return err
	}
	var previous, former string
	var exists bool
	err = s.step("load", func() error {
		previous, exists = s.data[""]
		return nil
	})
	if err == nil && exists {
		former, err = nameFormer()
	}
	if err != nil {
		return err
	}
	return s.step("switch", func() error {
		s.data[former] = previous
		s.data[""], s.isFrozen = extractData(string(text)), false
		return nil
	})
}

func (s *fakeServer) Freeze(context.Context) error {
	return s.stepOn("Freeze", "", func() { s.isFrozen = true })
}
func (s *fakeServer) Thaw(context.Context) error {
	return s.stepOn("Thaw", "", func() { s.isFrozen = false })
}

func (s *fakeServer) Retire(_ context.Context, former string) error {
	return s.stepOn("Retire", "", func() {
		s.data[former] = s.data[""]
		delete(s.data, "")
	})
}

func (s *fakeServer) SetLimits(context.Context, engine.Limits) error {
	return s.stepOn("SetLimits", "", func() {})
}
func (s *fakeServer) ListExtensions(context.Context) ([]string, error) { return nil, nil }

func (s *fakeServer) AddExtension(context.Context, string) error { return errors.ErrUnsupported }
func (s *fakeServer) AdmitReader(context.Context) error          { return errors.ErrUnsupported }
func (s *fakeServer) ResetPassword(context.Context) error {
	return s.stepOn("ResetPassword", "", func() {})
}

type fakeObject struct{ key, text string }

type fakeBucket struct {
	cluster *fakeCluster
	keys    []string
}

func (b fakeBucket) Put(ctx context.Context, object string, _ uint64, write func(context.Context, io.Writer) error) error {
	if b.cluster.isBucketDown {
		return errInjected
	}
	var text strings.Builder
	err := write(ctx, &text)
	b.cluster.bucketMu.Lock()
	defer b.cluster.bucketMu.Unlock()
	if err == nil {
		b.cluster.objects[object] = fakeObject{b.keys[0], text.String()}
	}
	return err
}

func (b fakeBucket) Get(_ context.Context, object string, to io.Writer) (string, error) {
	b.cluster.bucketMu.Lock()
	found, exists := b.cluster.objects[object]
	b.cluster.bucketMu.Unlock()
	switch {
	case b.cluster.isBucketDown || !exists:
		return "", errInjected
	case !slices.Contains(b.keys, found.key):
		return "", bucket.ErrOtherKey
	}
	_, err := io.WriteString(to, found.text)
	return found.key, err
}

func (b fakeBucket) List(_ context.Context, start string) ([]string, error) {
	if b.cluster.isBucketDown {
		return nil, errInjected
	}
	b.cluster.bucketMu.Lock()
	defer b.cluster.bucketMu.Unlock()
	return slices.DeleteFunc(b.cluster.listObjects(), func(object string) bool { return !strings.HasPrefix(object, start) }), nil
}

func (b fakeBucket) Remove(_ context.Context, object string) error {
	if b.cluster.isBucketDown {
		return errInjected
	}
	b.cluster.bucketMu.Lock()
	defer b.cluster.bucketMu.Unlock()
	delete(b.cluster.objects, object)
	return nil
}

func (c *fakeCluster) listObjects() []string { return slices.Sorted(maps.Keys(c.objects)) }
