package appdata

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/secrets"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// placeSecretFiles gives a worker's release exactly the secret files of its app.
func (l *Layout) placeSecretFiles(worker supervisor.Spec) error {
	if slices.Index(worker.Command, supervisor.Self) == 0 { // a file server reads none, and may share its folder with an app that does
		return nil
	}
	_, files := secrets.SplitFiles(worker.Secrets)
	folder := worker.Account.Files.Folder
	for _, name := range listRemovedFiles(l.opts.Config(), worker.App) {
		_, isWanted := files[name]
		path := filepath.Join(folder, name)
		if isWanted || !filepath.IsLocal(name) || !isOurs(rights.Lstat(path)) {
			continue
		}
		if err := rights.Remove(path); err != nil {
			return err
		}
	}
	for name := range files {
		if err := l.removeDeployedFile(worker.Account.Files, name); err != nil {
			return err
		}
	}
	return WriteSecretFiles(folder, files)
}

// listRemovedFiles returns the secret files that an app has had, and that no app of its project has now. They share their folders.
func listRemovedFiles(state *spec.Cluster, app string) (names []string) {
	for _, past := range state.History[app] {
		for key := range past.App.Process.SecretEnv {
			name, isFile := strings.CutPrefix(key, spec.SecretFilePrefix)
			isInUse := func(other spec.App) bool { return !other.Stopped && other.HasVariable(key) }
			if isFile && !slices.Contains(names, name) && !slices.ContainsFunc(state.AppsOf(past.App.ProjectName()), isInUse) {
				names = append(names, name)
			}
		}
	}
	return names
}

// removeDeployedFile lets a secret replace the file of that name in an older release, to which a rollback has returned.
func (l *Layout) removeDeployedFile(release supervisor.Files, name string) error {
	path := filepath.Join(release.Folder, name)
	st, err := rights.Lstat(path)
	if err != nil || st.Mode&unix.S_IFMT != unix.S_IFREG || isOurs(st, nil) {
		return nil //nolint:nilerr // usually there is no such file
	}
	if l.newWrittenFunc(release)(name, time.Unix(st.Mtim.Unix())) {
		return nil
	}
	return rights.Remove(path)
}

func isOurs(st unix.Stat_t, err error) bool {
	return err == nil && st.Mode&unix.S_IFMT == unix.S_IFREG && datascan.IsSecretFile(time.Unix(st.Mtim.Unix()))
}

// WriteSecretFiles writes files into a folder, for its owner alone. It replaces no file that the release has, or that the app has changed.
func WriteSecretFiles(folder string, files map[string]string) error {
	for name, content := range files {
		if !filepath.IsLocal(name) {
			return fmt.Errorf("the secret file %q is outside the release", name)
		}
		err := writeSecretFile(folder, name, content)
		if err != nil {
			return fmt.Errorf("write the secret file %s: %w", name, err)
		}
	}
	return nil
}

func writeSecretFile(folder, name, content string) error {
	owner, err := rights.Lstat(folder)
	if err != nil {
		return err
	}
	path := filepath.Join(folder, name)
	st, err := rights.Lstat(path)
	if !errors.Is(err, fs.ErrNotExist) && !isOurs(st, err) {
		return err
	}
	err = makeFolders(folder, filepath.Dir(name), int(owner.Uid), int(owner.Gid))
	if err != nil {
		return err
	}
	temporary := path + ".tmp"   // a running worker may read the file at any time
	_ = rights.Remove(temporary) // a crash may have left one
	file, err := rights.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(content)
	stamp := unix.Timeval{Sec: datascan.SecretFileSeconds}
	err = errors.Join(err, file.Chown(int(owner.Uid), int(owner.Gid)), unix.Futimes(int(file.Fd()), []unix.Timeval{stamp, stamp}))
	err = errors.Join(err, file.Close())
	if err != nil {
		return err
	}
	return rights.Rename(temporary, path)
}
