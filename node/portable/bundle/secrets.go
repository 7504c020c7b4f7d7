package bundle

import (
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/portable/secrets/secretfile"
)

// Reasons for excluding a file, with remedies. dropSecrets completes each sentence with the ignore-file line that forces the upload.
const (
	reasonSecrets = "it has the values of secret variables or passwords; " +
		"if the app needs it, move them to a file of their own, or upload them"
	reasonClusterKey = "it has a cluster's key, token or certificate; if the app needs that, pass it by -secret-env, or upload it"
)

// findSecrets maps the real path of each file that must not be uploaded to the reason.
func (f *fileList) findSecrets(knownSecrets []string) map[string]string {
	names, found := slices.Clone(knownSecrets), make(map[string]string)
	for _, file := range f.files {
		if !file.Mode.IsRegular() || file.Size > secretfile.MaxBytes || strings.Contains("/"+file.Path, "/node_modules/") {
			continue
		}
		name := filepath.Join(f.dir, file.Path)
		text, _ := readSmall(name) // an unreadable file fails later, during packing
		if secretfile.HasClusterKey(text) {
			found[name] = reasonClusterKey
		} else if secretfile.HasRegistryToken(name, text) {
			f.warnings = append(f.warnings, file.Path+" has a registry's token, which the app and every backup get; "+
				"write ${NPM_TOKEN} there and pass -secret-env NPM_TOKEN, or name the file in "+IgnoreFile)
		}
		if file.Size <= secretfile.SizeLimit(file.Path) {
			names = append(names, secretfile.PlainSecretFiles(name, text, readSmall)...)
		}
	}
	for _, name := range names {
		if target, err := filepath.EvalSymlinks(name); err == nil {
			found[target] = reasonSecrets
		}
	}
	return found
}

// dropSecrets removes known and detected secret files from the list, unless the ignore file includes them with a "!" line.
func (f *fileList) dropSecrets(knownSecrets []string) {
	secrets := f.findSecrets(knownSecrets)
	f.dropFiles(func(file File) bool {
		if len(secrets) == 0 || secrets[filepath.Join(f.dir, file.Path)] == "" || f.rules.isSpelledOut(file.Path) {
			return false
		}
		f.warnings = append(f.warnings, file.Path+" is not uploaded: "+secrets[filepath.Join(f.dir, file.Path)]+
			" with the line !"+file.Path+" in "+IgnoreFile)
		return true
	})
}
