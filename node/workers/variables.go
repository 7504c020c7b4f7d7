package workers

import (
	"encoding/json"
	"io"
	"path/filepath"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/node/text/plaintext"
)

// maxManifest is how much of a package.json is read (bytes).
const maxManifest = 1 << 20

// ReleaseVariables returns what programs expect under npm start and on hosted platforms: the package in dir, and the commit.
func ReleaseVariables(dir, revision string) (env []string) {
	var manifest struct{ Name, Version string }
	if f, err := rights.Open(filepath.Join(dir, "package.json")); err == nil {
		defer f.Close()
		text, _ := io.ReadAll(io.LimitReader(f, maxManifest))
		_ = json.Unmarshal(plaintext.Of(text), &manifest) // then it has none
	}
	for _, entry := range []string{"npm_package_name=" + manifest.Name, "npm_package_version=" + manifest.Version,
		"SOURCE_VERSION=" + revision} {
		if !strings.HasSuffix(entry, "=") && !strings.ContainsRune(entry, 0) && len(entry) < 1024 {
			env = append(env, entry)
		}
	}
	return env
}
