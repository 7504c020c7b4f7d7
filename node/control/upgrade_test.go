package control

import (
	"os"
	"path/filepath"
	"testing"

	"meshnode/node/portable/api"
)

func TestUpgradeRefusesWhatIsNoMeshnode(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notes.txt")
	must(t, os.WriteFile(path, nil, 0o600))
	for _, path := range []string{path, "meshnode"} {
		_, err := new(Control).handleUpgrade(t.Context(), api.Request{}, api.UpgradeRequest{Path: path})
		wantError(t, err, api.CodeInvalid, path+" is not a usable meshnode binary")
	}
}
