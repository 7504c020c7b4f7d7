package keeper

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestBoundsOfWhatIsKept(t *testing.T) {
	k := newKeeper(hclog.NewNullLogger())
	for i := range maxKept - 1 {
		k.kept[fmt.Sprint(i)] = &kept{}
	}
	if err := k.hold("last", nil, nil, 0); err != nil {
		t.Fatal(err)
	}
	meta := make([]byte, maxMeta+1)
	for _, c := range []struct {
		name        string
		meta, files int
		fits        bool
	}{{"last", maxMeta, maxKeptFiles, true}, {"new", 0, 0, false}, {"last", maxMeta + 1, 0, false}, {"last", 0, maxKeptFiles + 1, false}} {
		if err := k.room(c.name, meta[:c.meta], c.files); (err == nil) != c.fits {
			t.Errorf("%+v: got %v", c, err)
		}
	}
	if k.update("last", meta) == nil || k.update("new", nil) == nil {
		t.Error("an update that is too large, or of an unknown name, was accepted")
	}
}

func TestOnlyTheServingNodeTouchesWhatIsKept(t *testing.T) {
	k := newKeeper(hclog.NewNullLogger())
	k.current = &link{}
	for _, op := range []kind{kindHas, kindHold, kindUpdate, kindDrop, kindList, kindStart, kindReap, kindGroup} {
		_, _, err := k.carryOut(request{from: &link{}, p: packet{Kind: op, Name: "a", PID: 1 << 30}})
		if err == nil || !strings.Contains(err.Error(), "another node") {
			t.Errorf("%s: got %v, want a refusal", op, err)
		}
	}
}

func TestKeptIsListedInTheOrderOfHolding(t *testing.T) {
	c := local(t)
	for _, name := range strings.Fields("f e d c b a e") {
		if err := c.Hold(name, json.RawMessage("1")); err != nil {
			t.Fatal(err)
		}
	}
	if c.Update("f", json.RawMessage("2")) != nil || c.Drop("c") != nil {
		t.Fatal("an update or a drop has failed")
	}
	all, err := c.Kept()
	var got []string
	for _, k := range all {
		got = append(got, k.Name+string(k.Meta))
	}
	if want := []string{"f2", "d1", "b1", "a1", "e1"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for name, want := range map[string]bool{"c": false, "d": true} {
		if got, err := c.Holds(name); err != nil || got != want {
			t.Errorf("Holds(%q): got %v, %v, want %v", name, got, err, want)
		}
	}
}
