package bundle

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/secrets/secretfile"
)

// Why a file stays behind, and what to do. The last words lead to the line that uploads it.
const (
	hasSecrets = "it has the values of secret variables or passwords; " +
		"if the app needs it, move them to a file of their own, or upload them"
	hasClusterKey = "it has a cluster's key, token or certificate; if the app needs that, pass it by -secret-env, or upload it"
)

// findSecrets returns the files of the folder that must not be uploaded, by their real paths, each with the reason.
func (f *folder) findSecrets(known []string) map[string]string {
	names, found := slices.Clone(known), make(map[string]string)
	for _, file := range f.files {
		if !file.Mode.IsRegular() || file.Size > secretfile.MaxBytes || strings.Contains("/"+file.Path, "/node_modules/") {
			continue
		}
		name := filepath.Join(f.dir, file.Path)
		text, _ := readSmall(name) // what cannot be read fails when it is packed
		if secretfile.HasClusterKey(text) {
			found[name] = hasClusterKey
		} else if secretfile.HasRegistryToken(name, text) {
			f.notes = append(f.notes, file.Path+" has a registry's token, which the app and every backup get; "+
				"write ${NPM_TOKEN} there and pass -secret-env NPM_TOKEN, or name the file in "+IgnoreFile)
		}
		if file.Size <= secretfile.SizeLimit(file.Path) {
			names = append(names, secretfile.PlainSecretFiles(name, text, readSmall)...)
		}
	}
	for _, name := range names {
		if target, err := filepath.EvalSymlinks(name); err == nil {
			found[target] = hasSecrets
		}
	}
	return found
}

// dropSecrets takes the files with secrets off the list, unless the ignore file asks for them. The caller knows of some already.
func (f *folder) dropSecrets(known []string) {
	secrets, kept := f.findSecrets(known), 0
	for i, file := range f.files {
		if len(secrets) > 0 && secrets[filepath.Join(f.dir, file.Path)] != "" && !slices.Contains(f.taken, "!"+file.Path) {
			f.bytes -= file.Size
			f.notes = append(f.notes, file.Path+" stays behind: "+secrets[filepath.Join(f.dir, file.Path)]+
				" by the line !"+file.Path+" in "+IgnoreFile)
			continue
		}
		f.files[kept], f.stamps[kept] = file, f.stamps[i]
		kept++
	}
	f.files, f.stamps = f.files[:kept], f.stamps[:kept]
}

func (f *folder) envFiles() (paths []string) {
	for _, file := range f.files {
		isEnv := strings.HasPrefix(path.Base(file.Path)+".", ".env.") && !strings.Contains("/"+file.Path, "/node_modules/")
		if isEnv && file.Mode.IsRegular() && len(paths) < maxNotes {
			paths = append(paths, file.Path)
		}
	}
	return paths
}
