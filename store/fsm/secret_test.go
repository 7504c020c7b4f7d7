package fsm

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestSecrets(t *testing.T) {
	m := New(nil)
	empty := m.State().Hash()
	apply := applier(t, m)
	for _, step := range []struct {
		what string
		c    Secret
		want error
	}{
		{"no name", Secret{Text: "sealed:a", Time: 1}, ErrInvalid},
		{"in the clear", Secret{Name: "a", Text: "a", Time: 1}, ErrInvalid},
		{"too large", Secret{Name: "a", Text: "sealed:" + strings.Repeat("a", spec.MaxSecretBytes), Time: 1}, ErrInvalid},
		{"no time", Secret{Name: "a", Text: "sealed:a"}, ErrInvalid},
		{"forget none", Secret{Name: "a", PrevModified: Any, Time: 1}, ErrNotFound},
		{"the first", Secret{Name: "a", Text: "sealed:a", Time: 1}, nil}, // index 2
		{"there must be none", Secret{Name: "a", Text: "sealed:b", Time: 1}, ErrConflict},
		{"another version", Secret{Name: "a", Text: "sealed:b", PrevModified: 1, Time: 1}, ErrConflict},
		{"this version", Secret{Name: "a", Text: "sealed:b", PrevModified: 2, Time: 7}, nil}, // index 5
		{"of one that is gone", Secret{Name: "b", Text: "sealed:b", PrevModified: 2, Time: 1}, ErrNotFound},
		{"whatever there is", Secret{Name: "b", Text: "sealed:c", PrevModified: Any, Time: 1}, nil},
	} {
		if err := apply(Command{Secret: &step.c}); !errors.Is(err, step.want) {
			t.Errorf("%s: %v, want %v", step.what, err, step.want)
		}
	}
	if got := m.State().Secrets["a"]; got != (spec.Secret{Text: "sealed:b", Modified: 5, Time: 7}) {
		t.Errorf("kept: %+v", got)
	}
	if err := apply(Command{Reseal: &Reseal{Secrets: true, Values: map[string]string{"sealed:b": "sealed:new", "sealed:gone": "sealed:x"}}}); err != nil {
		t.Fatal(err)
	}
	if got := m.State().Secrets; got["a"] != (spec.Secret{Text: "sealed:new", Modified: 5, Time: 7}) || got["b"].Text != "sealed:c" {
		t.Errorf("sealed anew: %+v", got)
	}
	for _, name := range []string{"a", "b"} {
		if err := apply(Command{Secret: &Secret{Name: name, PrevModified: Any, Time: 1}}); err != nil {
			t.Error(err)
		}
	}
	if m.State().Secrets != nil || m.State().Hash() != empty {
		t.Errorf("forgotten secrets leave something behind: %+v", m.State())
	}
}

func TestSecretsHaveBounds(t *testing.T) {
	full := make(map[string]spec.Secret)
	for i := range spec.MaxSecrets {
		full[fmt.Sprint(i)] = spec.Secret{Text: "sealed:"}
	}
	large, text := make(map[string]spec.Secret), strings.Repeat("a", spec.MaxSecretBytes)
	for i := range spec.MaxSecretsBytes / spec.MaxSecretBytes {
		large[fmt.Sprint(i)] = spec.Secret{Text: text}
	}
	for what, all := range map[string]map[string]spec.Secret{"many": full, "large": large} {
		c := &spec.Cluster{Secrets: all}
		if err := applySecret(c, &Secret{Name: "new", Text: text}); !errors.Is(err, ErrTooMany) {
			t.Errorf("%s: %v", what, err)
		}
		if err := applySecret(c, &Secret{Name: "1", PrevModified: Any}); err != nil {
			t.Errorf("%s: one is not forgotten: %v", what, err)
		}
	}
}
