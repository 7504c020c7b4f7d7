package copies

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/armon/go-metrics"
)

func newDisk(t *testing.T) Place {
	sink, err := metrics.New(&metrics.Config{}, &metrics.BlackholeSink{})
	if err != nil {
		t.Fatal(err)
	}
	return Place{"a", Disk{Folder: filepath.Join(t.TempDir(), "copies"), Node: "a", Metrics: sink}}
}

func TestDiskHasOnlyWholeObjects(t *testing.T) {
	disk := newDisk(t)
	err := errors.Join(disk.PutBytes(t.Context(), "x/y/whole", []byte("data")), disk.PutBytes(t.Context(), "x/z/gone", nil),
		disk.Remove(t.Context(), "x/z/gone"))
	cutErr := disk.Put(t.Context(), "x/y/cut", 0, func(_ context.Context, to io.Writer) error {
		_, _ = to.Write(make([]byte, 1<<20))
		return io.ErrUnexpectedEOF
	})
	has := disk.Survey(t.Context(), "x/")
	if err != nil ||
		cutErr == nil ||
		has.Err != nil ||
		!slices.Equal(has.Objects, []string{"x/y/whole"}) {
		t.Errorf("it has %+v: %v, %v", has, err, cutErr)
	}
	drafts, _ := os.ReadDir(filepath.Join(disk.Store.(Disk).Folder, draftFolder))
	if len(drafts) > 0 || disk.PutBytes(t.Context(), "../outside", nil) == nil {
		t.Errorf("it keeps %v, or writes outside its folder", drafts)
	}
}

func TestDiskKeepsAFifthFree(t *testing.T) {
	disk := newDisk(t).Store.(Disk)
	free, size, err := disk.measure()
	if err != nil {
		t.Fatal(err)
	}
	const slack = 1 << 30 // for what other tests write meanwhile
	room := int(free) - int(size/5)
	if !IsFull(disk.checkRoom(room+slack)) || disk.checkRoom(max(room-slack, 0)) != nil {
		t.Errorf("with %d of %d bytes free, the limit is not near %d", free, size, room)
	}
}

func TestHorizonSurvivesAWrongClock(t *testing.T) {
	today := time.Date(2027, 1, 20, 0, 0, 0, 0, time.UTC)
	var days []time.Time
	for i := range 14 {
		days = append(days, today.AddDate(0, 0, -i))
	}
	noon, nextYear := today.Add(12*time.Hour), today.AddDate(1, 0, 0)
	for name, c := range map[string]struct {
		days      []time.Time
		now, want time.Time
	}{
		"each day":              {days, noon, noon.AddDate(0, 0, -7)},
		"the first week":        {days[:7], noon, time.Time{}},
		"a clock that is ahead": {append(slices.Clone(days), nextYear), nextYear, today.AddDate(0, 0, -5)},
		"after that":            {append(slices.Clone(days), nextYear), noon, noon.AddDate(0, 0, -7)},
	} {
		got := FindHorizon(c.days, c.now)
		if !got.Equal(c.want) {
			t.Errorf("%s: the horizon is %v", name, got)
		}
	}
}
