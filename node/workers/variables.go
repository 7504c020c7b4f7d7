package workers

import (
	"io"
	"path/filepath"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/node/portable/text/packagejson"
)

const maxManifestBytes = 1 << 20

// ReleaseVariables returns the environment that npm start and hosting platforms provide: package name, package version and commit.
func ReleaseVariables(dir, revision string) (env []string) {
	var manifest struct{ Name, Version string }
	if f, err := rights.Open(filepath.Join(dir, "package.json")); err == nil {
		defer f.Close()
		text, _ := io.ReadAll(io.LimitReader(f, maxManifestBytes))
		_ = packagejson.Decode(text, &manifest) // invalid JSON leaves the fields empty
	}
	for _, entry := range []string{"npm_package_name=" + manifest.Name, "npm_package_version=" + manifest.Version,
		"SOURCE_VERSION=" + revision} {
		if !strings.HasSuffix(entry, "=") && !strings.ContainsRune(entry, 0) && len(entry) < 1024 {
			env = append(env, entry)
		}
	}
	return env
}
