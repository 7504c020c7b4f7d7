package secretfile

import (
	"bytes"
	"path/filepath"
	"regexp"
	"slices"

	"meshnode/mesh/admit"
	"meshnode/mesh/peerport"
)

var (
	clusterKey = regexp.MustCompile(`m[kt]1-[A-Za-z0-9_-]{48}`)
	// registryToken matches a credential in .npmrc or .yarnrc.yml, unless it is a variable reference.
	registryToken = regexp.MustCompile(
		`(?m)^[^#;\n]*\b(_authToken|_auth|_password|npmAuthToken|npmAuthIdent)"?[ \t]*[=:][ \t]*["']?[^$"'\s]`)
)

// HasClusterKey reports whether text contains a cluster key, a join token or an operator's certificate. Checksums rule out examples.
func HasClusterKey(text []byte) bool {
	if bytes.Contains(text, []byte("PRIVATE KEY-----")) {
		if _, err := peerport.ParsePass(text); err == nil {
			return true
		}
	}
	if !bytes.Contains(text, []byte("k1-")) && !bytes.Contains(text, []byte("t1-")) {
		return false
	}
	return slices.ContainsFunc(clusterKey.FindAll(text, -1), func(word []byte) bool {
		_, keyErr := peerport.ParseKey(string(word))
		_, tokenErr := admit.ParseToken(string(word))
		return keyErr == nil || tokenErr == nil
	})
}

// HasRegistryToken reports whether a package manager's settings hold a token or a password.
func HasRegistryToken(name string, text []byte) bool {
	return slices.Contains([]string{".npmrc", ".yarnrc.yml"}, filepath.Base(name)) && registryToken.Match(text)
}
