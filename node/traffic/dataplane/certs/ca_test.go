package certs

import (
	"testing"
	"testing/synctest"

	"meshnode/store/spec"
)

func TestExternalAccountKeyIsKeptSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const key = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2Vj"
		term, masked := startNode(t), "id:"+spec.Masked
		for _, value := range []string{"id:" + key, masked} { // the masked value must not replace the key
			if got, err := term.MaskSetting(t.Context(), spec.SettingEAB, value); got != masked || err != nil {
				t.Fatalf("got %q, %v; want %q", got, err, masked)
			}
		}
		o, c := &orderManager{term: term}, *term.vault.cluster.State()
		_, without := o.newCAClient(&c)
		c.Settings = map[string]string{spec.SettingEAB: masked}
		a, with := o.newCAClient(&c)
		if a.binding == nil ||
			a.binding.KeyID != "id" ||
			a.binding.MACKey != key ||
			with == without {
			t.Errorf("got binding %+v and accounts %s and %s, want the key and two accounts", a.binding, without, with)
		}
	})
}
