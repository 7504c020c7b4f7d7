package join

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func keyed(t *testing.T) (*Keyring, *peerport.Key) {
	t.Helper()
	k, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return &Keyring{current: k}, &k
}

func withSecrets(values map[string]string) spec.App {
	return spec.App{Name: "web", Command: []string{"x"}, Dir: "/", Env: map[string]string{"A": "b"}, Process: spec.Process{SecretEnv: values}}.WithDefaults()
}

func TestSecretsAreSealedAndOpened(t *testing.T) {
	k, _ := keyed(t)
	plain := withSecrets(map[string]string{"TOKEN": "s3cret", "OTHER": ""})
	sealed, err := k.SealSecrets(plain, spec.App{})
	if err != nil || !sealed.Sealed() || plain.Sealed() || plain.Process.SecretEnv["TOKEN"] != "s3cret" {
		t.Fatalf("%v, %v from %v", err, sealed.Process.SecretEnv, plain.Process.SecretEnv)
	}
	got, err := k.Secrets(sealed)
	if d := cmp.Diff([]string{"OTHER=", "TOKEN=s3cret"}, got); err != nil || d != "" {
		t.Errorf("%v (-want +got):\n%s", err, d)
	}
	again, err := k.SealSecrets(plain, sealed)
	if err != nil || !again.SameProcess(sealed) {
		t.Errorf("the same values are another release: %v", err)
	}
	kept, err := k.SealSecrets(withSecrets(map[string]string{"TOKEN": spec.Masked, "NEW": "another"}), sealed)
	if err != nil || kept.Process.SecretEnv["TOKEN"] != sealed.Process.SecretEnv["TOKEN"] || len(kept.Process.SecretEnv) != 2 {
		t.Errorf("%v, %v", err, kept.Process.SecretEnv)
	}
	if got, err := k.Secrets(kept); err != nil || got[0] != "NEW=another" {
		t.Errorf("%q, %v", got, err)
	}
	if back, err := k.SealSecrets(sealed, spec.App{}); err != nil || !back.SameProcess(sealed) {
		t.Errorf("out of a snapshot: %v", err)
	}
	if _, err := k.SealSecrets(withSecrets(map[string]string{"OTHER": sealed.Process.SecretEnv["TOKEN"]}), spec.App{}); api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("a text that was sealed for another variable: %v", err)
	}
	if _, err := k.SealSecrets(withSecrets(map[string]string{"NEW": spec.Masked}), sealed); api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("a value to be kept that is not there: %v", err)
	}
	if got := k.Kept(sealed, map[string]string{"TOKEN": "s3cret", "OTHER": "changed", "NEW": "x"}); cmp.Diff([]string{"TOKEN"}, got) != "" {
		t.Errorf("stay the same: %v", got)
	}
}

func TestSecretsStayInTheirPlace(t *testing.T) {
	k, _ := keyed(t)
	sealed, err := k.SealSecrets(withSecrets(map[string]string{"TOKEN": "s3cret", "OTHER": "x"}), spec.App{})
	if err != nil {
		t.Fatal(err)
	}
	moved := sealed.Clone()
	moved.Process.SecretEnv["OTHER"] = sealed.Process.SecretEnv["TOKEN"]
	renamed := sealed.Clone()
	renamed.Name = "web2"
	other, _ := keyed(t)
	for name, c := range map[string]struct {
		k   *Keyring
		app spec.App
	}{"another variable": {k, moved}, "another app": {k, renamed}, "another key": {other, sealed}} {
		if got, err := c.k.Secrets(c.app); !errors.Is(err, peerport.ErrSealed) || got != nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	var insecure *Keyring
	if _, err := insecure.SealSecrets(withSecrets(map[string]string{"A": "b"}), spec.App{}); api.CodeOf(err) != api.CodeInvalid || !strings.Contains(err.Error(), "-insecure") {
		t.Errorf("without a key: %v", err)
	}
	if _, err := insecure.Secrets(sealed); err == nil {
		t.Error("a node without a key opens secrets")
	}
	if app, err := insecure.SealSecrets(withSecrets(nil), spec.App{}); err != nil || len(app.Env) != 1 {
		t.Errorf("an app without secrets: %v", err)
	}
}

func TestReseal(t *testing.T) {
	old, from := keyed(t)
	fresh, to := keyed(t)
	sealed, err := old.SealSecrets(withSecrets(map[string]string{"TOKEN": "s3cret"}), spec.App{})
	if err != nil {
		t.Fatal(err)
	}
	before := maps.Clone(sealed.Process.SecretEnv)
	c := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"web": sealed})}
	text := sealed.Process.SecretEnv["TOKEN"]
	values := resealed(c, "web", []peerport.Key{*from, *to}, *to)
	if !maps.Equal(before, sealed.Process.SecretEnv) || len(values) != 1 {
		t.Fatalf("%v, or the original has changed", values)
	}
	moved := sealed.Clone()
	moved.Process.SecretEnv["TOKEN"] = values[text]
	if got, err := fresh.Secrets(moved); err != nil || got[0] != "TOKEN=s3cret" {
		t.Errorf("%q, %v", got, err)
	}
	if again, err := fresh.SealSecrets(withSecrets(map[string]string{"TOKEN": "s3cret"}), spec.App{}); err != nil || !again.SameProcess(moved) {
		t.Errorf("the same value is another release afterwards: %v", err)
	}
	c.Apps, c.History = c.Apps.With("web", moved), map[string][]spec.Past{"web": {{App: sealed}}}
	if values := resealed(c, "web", []peerport.Key{*from}, *to); len(values) != 1 || values[text] == "" {
		t.Errorf("of a former release: %v", values)
	}
	if other, _ := keyed(t); len(resealed(c, "web", []peerport.Key{other.current, *to}, *to)) != 0 {
		t.Error("what cannot be opened is sealed")
	}
	// While the key is replaced either opens.
	old.next = to
	for _, app := range []spec.App{sealed, moved} {
		if got, err := old.Secrets(app); err != nil || got[0] != "TOKEN=s3cret" {
			t.Errorf("%q, %v", got, err)
		}
	}
}

func TestSharedSecrets(t *testing.T) {
	old, from := keyed(t)
	fresh, to := keyed(t)
	sealed := old.SealShared("certificate/a", "s3cret")
	if got, err := old.OpenShared("certificate/a", sealed); err != nil || got != "s3cret" {
		t.Errorf("%q, %v", got, err)
	}
	if got, err := old.OpenShared("certificate/b", sealed); !errors.Is(err, peerport.ErrSealed) || got != "" {
		t.Errorf("under another name: %q, %v", got, err)
	}
	c := &spec.Cluster{Secrets: map[string]spec.Secret{"certificate/a": {Text: sealed}, "certificate/b": {Text: fresh.SealShared("certificate/b", "is there")}}}
	values := resealedShared(c, []peerport.Key{*from, *to}, *to)
	if got, err := fresh.OpenShared("certificate/a", values[sealed]); err != nil || got != "s3cret" || len(values) != 1 {
		t.Errorf("%q, %v of %d", got, err, len(values))
	}
}

func TestResealInPortions(t *testing.T) {
	if got := splitIntoBatches(nil); len(got) != 0 {
		t.Errorf("of nothing: %d", len(got))
	}
	values := make(map[string]string)
	for i := range 40 { // the largest one that an app can have, and many small ones
		size := spec.MaxAppBytes
		if i > 10 {
			size = 100
		}
		values[spec.SealedPrefix+fmt.Sprint(i)+strings.Repeat("f", size)] = spec.SealedPrefix + strings.Repeat("t", size)
	}
	all := make(map[string]string)
	for _, some := range splitIntoBatches(values) {
		c, err := fsm.Command{Reseal: &fsm.Reseal{App: "web", Values: some}}.Prepare()
		if err == nil {
			_, err = fsm.Encode(c)
		}
		if err != nil {
			t.Errorf("%d texts: %v", len(some), err)
		}
		maps.Copy(all, some)
	}
	if !maps.Equal(all, values) {
		t.Errorf("%d of %d texts are sealed anew", len(all), len(values))
	}
}
