package control

import (
	"maps"
	"testing"

	"meshnode/store/spec"
)

func TestRollbackKeepsAWholeLogin(t *testing.T) {
	past := spec.App{Env: map[string]string{"DB_USER": "old", "DB_POOL": "5", "PGPORT": "1", "APP_NAME": "old"}}
	current := spec.App{Env: map[string]string{"DB_USER": "new", "DB_POOL": "9", "PGPORT": "2", "APP_NAME": "new"}}
	got, _ := keepLogins(past, current, []string{"DB_PASSWORD", "PGPASSWORD"})
	want := map[string]string{"DB_USER": "new", "DB_POOL": "5", "PGPORT": "2", "APP_NAME": "old"}
	if !maps.Equal(got.Env, want) {
		t.Errorf("got %v, want %v", got.Env, want)
	}
}
