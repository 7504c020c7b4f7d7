package supervisor

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"meshnode/node/host/rights"
	"meshnode/node/portable/config"
	"meshnode/node/workers/supervisor/nodeipc"
)

// A program with more than this is taken to read its number.
const maxSearchedFiles, maxSearchedBytes = 200_000, 2 << 30

var errMayRead = errors.New("the program may read its number")

// numberUse is whether a worker's program may read its instance number. Its files are searched, because watching the process would miss
// a read that comes only when a nightly timer fires.
type numberUse struct {
	search  sync.Once
	mayRead atomic.Bool
}

// mayReadNumber begins the search at its first call, and is false until that has found something.
func (p *workerProcess) mayReadNumber() bool {
	p.numberUse.search.Do(func() {
		p.sup.wg.Go(func() {
			isCancelled := func() bool { return isClosed(p.done) || isClosed(p.sup.frozen) }
			p.numberUse.mayRead.Store(mentionsNumber(p.spec, isCancelled))
		})
	})
	return p.numberUse.mayRead.Load()
}

// nameSearch looks for the variables that hold a worker's number.
type nameSearch struct {
	variable    string
	files       int
	bytes       int64
	buffer      []byte
	isCancelled func() bool
}

// mentionsNumber reports whether the command, the variables or the files of a program name its number. In doubt, they do.
func mentionsNumber(spec Spec, isCancelled func() bool) bool {
	search := nameSearch{variable: cmp.Or(spec.Account.InstanceVar, "NODE_APP_INSTANCE"), buffer: make([]byte, 256<<10),
		isCancelled: isCancelled}
	if search.matches([]byte(strings.Join(slices.Concat(spec.Command, spec.Env), " "))) {
		return true
	}
	if len(spec.Command) == 0 {
		return true
	}
	program, err := exec.LookPath(spec.Command[0])
	if err == nil && !nodeipc.IsNode(program) && search.searchFile(program) != nil {
		return true
	}
	own := cmp.Or(spec.Account.Files.Folder, spec.Dir)
	if own == "/" || search.searchFolder(own, ".git") != nil {
		return true
	}
	// The packages beside a script from elsewhere may be those of many programs.
	return slices.ContainsFunc(listScriptFolders(spec.Command, own), func(folder string) bool {
		return search.searchFolder(folder, ".git", "node_modules") != nil
	})
}

// listScriptFolders returns the folder of each file that the command names outside the app's own folder.
func listScriptFolders(command []string, own string) (folders []string) {
	for _, arg := range command[1:] {
		info, err := os.Stat(arg)
		if filepath.IsAbs(arg) &&
			err == nil &&
			info.Mode().IsRegular() &&
			!strings.HasPrefix(arg, own+"/") {
			folders = append(folders, filepath.Dir(arg))
		}
	}
	return folders
}

func (s *nameSearch) matches(text []byte) bool {
	// The signs before pm_id tell it from names like rpm_id.
	return slices.ContainsFunc([]string{s.variable, ".pm_id", `"pm_id`, "'pm_id", "$pm_id", "{pm_id", " pm_id"}, func(name string) bool {
		return bytes.Contains(text, []byte(name))
	})
}

func (s *nameSearch) searchFolder(folder string, skipped ...string) error {
	opened, err := rights.OpenFolder(folder, 0)
	if err != nil {
		return err
	}
	defer opened.Close()
	root, err := opened.Root()
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case entry.IsDir() && (slices.Contains(skipped, entry.Name()) || isDataFolder(root, name)):
			return fs.SkipDir
		case !entry.Type().IsRegular():
			return nil
		}
		return s.searchFile(filepath.Join(folder, name))
	})
}

// isDataFolder recognizes a node's own files, which name the variable. They lie in the folder of an app that was started from the home.
func isDataFolder(root *os.Root, name string) bool {
	info, err := root.Lstat(filepath.Join(name, config.SocketName))
	return err == nil && info.Mode()&fs.ModeSocket != 0
}

func (s *nameSearch) searchFile(path string) error {
	file, err := rights.Open(path)
	if errors.Is(err, fs.ErrNotExist) { // a temporary file
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	s.files++
	overlap := int64(min(len(s.variable)+len(".pm_id"), len(s.buffer)/2)) // a name may span two reads
	for offset := int64(0); ; offset += int64(len(s.buffer)) - overlap {
		n, err := file.ReadAt(s.buffer, offset)
		s.bytes += int64(n)
		switch {
		case s.matches(s.buffer[:n]), s.files > maxSearchedFiles, s.bytes > maxSearchedBytes, s.isCancelled():
			return errMayRead
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
	}
}
