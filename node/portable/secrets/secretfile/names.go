package secretfile

import (
	"path"
	"slices"
	"strings"
)

// NameClass describes how sensitive a file is, judging by its name alone.
type NameClass uint8

// Name classes, from least to most sensitive.
const (
	Plain   NameClass = iota // Plain is an ordinary name, though the file may still be a renamed app file.
	Suspect                  // Suspect is the name of a data, key or configuration file; the content decides.
	Secret
)

// ClassifyName classifies a file by the last element of its path. A Secret file is private whatever it contains.
func ClassifyName(name string) NameClass {
	base := trimBackupSuffixes(strings.ToLower(path.Base(name)))
	ext := path.Ext(base)
	stem, _, _ := strings.Cut(base, ".")
	switch {
	case isPasswordFileName(name):
		return Secret
	case ext == ".env", strings.HasPrefix(base, "cluster.key"),
		slices.Contains([]string{".p12", ".pfx", ".jks", ".keystore", ".ppk", ".kdbx"}, ext),
		strings.HasPrefix(base, "id_") &&
			slices.Contains([]string{"id_rsa", "id_dsa", "id_ecdsa", "id_ed25519", "id_ecdsa_sk", "id_ed25519_sk"}, base):
		return Secret
	case isDataExt(ext) && slices.Contains([]string{"ecosystem", "pm2", "meshnode"}, stem),
		isScriptExt(ext) && strings.HasSuffix(base, ".config"+ext) && strings.HasPrefix(base, "ecosystem"):
		return Secret
	case isDataExt(ext), slices.Contains([]string{".pem", ".key", ".crt", ".cer", ".p8"}, ext),
		isScriptExt(ext) && (strings.HasSuffix(base, ".config"+ext) || stem == "ecosystem"):
		return Suspect
	}
	return Plain
}

// IsConfigScript reports whether a JavaScript file has a name under which it may be loaded as an app file.
func IsConfigScript(name string) bool {
	return isScriptExt(fileExt(name)) && ClassifyName(name) != Plain
}

func isPasswordFileName(name string) bool {
	base := trimBackupSuffixes(strings.ToLower(path.Base(name)))
	return base == "htpasswd" || path.Ext(base) == ".htpasswd"
}

func fileExt(name string) string {
	return path.Ext(trimBackupSuffixes(strings.ToLower(path.Base(name))))
}

func isDataExt(ext string) bool {
	return slices.Contains([]string{".json", ".json5", ".jsonc", ".yaml", ".yml"}, ext)
}

func isScriptExt(ext string) bool { return ext == ".js" || ext == ".cjs" || ext == ".mjs" }

func trimBackupSuffixes(name string) string {
	for {
		prev := name
		for _, suffix := range []string{"~", ".bak", ".backup", ".old", ".orig", ".save", ".swp", ".tmp"} {
			name = strings.TrimSuffix(name, suffix)
		}
		if name == prev {
			return name
		}
	}
}

// MayServe reports whether a site may serve a clean path, judging by its name alone.
func MayServe(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if strings.HasPrefix(part, ".") && part != ".well-known" {
			return false
		}
	}
	return ClassifyName(name) != Secret
}
