package databases

import (
	"slices"
	"testing"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/store/spec"
)

func TestWhoGetsTheURL(t *testing.T) {
	key, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	keys, state := join.NewKeyring(key), &spec.Cluster{Secrets: map[string]spec.Secret{}}
	for project, stored := range map[string]string{
		"shop": `{"engine": "postgres", "name": "shop_a", "password": "B", "port": 21200, "cluster": "c"}`,
		"half": `{"engine": "postgres", "name": "half_a", "password": "B", "port": 21202}`,
	} {
		name := "database/postgres/" + project
		state.Secrets[name] = spec.Secret{Text: keys.SealShared(name, stored)}
	}
	for _, c := range []struct {
		project, own string
		want         []string
	}{{"shop", "", []string{"DATABASE_URL=postgresql://shop_a:B@127.0.0.1:21200/shop_a"}},
		{"shop", "${DATABASE_NAME}:${DATABASE_PORT}${HOME}", []string{"DATABASE_URL=shop_a:21200${HOME}"}},
		{"shop", "mine", nil}, {"shop-staging", "", nil}, {"half", "", nil}, {"", "", nil}} {
		got, err := ListSecrets(state, keys, spec.App{Env: map[string]string{"DATABASE_URL": c.own},
			Standing: spec.Standing{Project: c.project}})
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}
