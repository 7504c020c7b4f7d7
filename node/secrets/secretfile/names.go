package secretfile

import (
	"path"
	"slices"
	"strings"
)

// Mark is what the name of a file says.
type Mark uint8

// The marks.
const (
	Plain   Mark = iota // Plain says nothing: the file may still be a renamed app file.
	Suspect             // Suspect is the name of a data file, a key or a configuration.
	Secret
)

// Named tells what the name of a file says. A path counts by its last element.
func Named(name string) Mark {
	base := original(strings.ToLower(path.Base(name)))
	ext := path.Ext(base)
	first, _, _ := strings.Cut(base, ".")
	switch {
	case isPasswordFileName(name):
		return Secret
	case ext == ".env", strings.HasPrefix(base, "cluster.key"), slices.Contains([]string{".p12", ".pfx", ".jks", ".keystore", ".ppk", ".kdbx"}, ext),
		strings.HasPrefix(base, "id_") && slices.Contains([]string{"id_rsa", "id_dsa", "id_ecdsa", "id_ed25519", "id_ecdsa_sk", "id_ed25519_sk"}, base):
		return Secret
	case data(ext) && slices.Contains([]string{"ecosystem", "pm2", "meshnode"}, first), script(ext) && strings.HasSuffix(base, ".config"+ext) && strings.HasPrefix(base, "ecosystem"):
		return Secret
	case data(ext), slices.Contains([]string{".pem", ".key", ".crt", ".cer", ".p8"}, ext), script(ext) && (strings.HasSuffix(base, ".config"+ext) || first == "ecosystem"):
		return Suspect
	}
	return Plain
}

// IsConfigScript reports whether a JavaScript file has a name under which it may be loaded as an app file.
func IsConfigScript(name string) bool { return script(ending(name)) && Named(name) != Plain }

// isPasswordFileName reports whether a file has one of the usual names of what htpasswd writes.
func isPasswordFileName(name string) bool {
	base := original(strings.ToLower(path.Base(name)))
	return base == "htpasswd" || path.Ext(base) == ".htpasswd"
}

// ending returns the ending of a file in lower case, without what marks a backup.
func ending(name string) string { return path.Ext(original(strings.ToLower(path.Base(name)))) }

// data reports whether files of an ending hold data that a program reads.
func data(ext string) bool {
	return slices.Contains([]string{".json", ".json5", ".jsonc", ".yaml", ".yml"}, ext)
}

func script(ext string) bool { return ext == ".js" || ext == ".cjs" || ext == ".mjs" }

// original is the name of the file that a name says it is a copy of, as editors and people leave them.
func original(name string) string {
	for {
		was := name
		for _, end := range []string{"~", ".bak", ".backup", ".old", ".orig", ".save", ".swp", ".tmp"} {
			name = strings.TrimSuffix(name, end)
		}
		if name == was {
			return name
		}
	}
}
