package project

import (
	"bufio"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Origin identifies the project in root by its git remote, which is the same on every machine, or else by its path.
func Origin(root string) string {
	if real, err := filepath.EvalSymlinks(root); err == nil {
		root = real
	}
	for dir := root; ; dir = filepath.Dir(dir) {
		if url := readGitRemote(filepath.Join(dir, ".git")); url != "" {
			rel, err := filepath.Rel(dir, root)
			if err == nil && rel != "." {
				url += "/" + filepath.ToSlash(rel)
			}
			return url
		}
		if dir == filepath.Dir(dir) {
			return root
		}
	}
}

var (
	originSectionRE = regexp.MustCompile(`^\[remote "origin"\]`)
	remoteURLRE     = regexp.MustCompile(`^url\s*=\s*(\S+)`)
	urlPrefixRE     = regexp.MustCompile(`^([a-z+]+://)?([^@/]*@)?`) // scheme, user and password
)

// readGitRemote returns the "origin" remote of a .git path as host/path, or "" if there is no repository or no such remote.
func readGitRemote(gitDir string) string {
	if text, err := os.ReadFile(gitDir); err == nil { // .git is a file in worktrees and submodules
		dir, ok := strings.CutPrefix(strings.TrimSpace(string(text)), "gitdir: ")
		if !ok {
			return ""
		}
		if gitDir = filepath.Join(filepath.Dir(gitDir), dir); filepath.IsAbs(dir) {
			gitDir = dir
		}
		if text, err := os.ReadFile(filepath.Join(gitDir, "commondir")); err == nil {
			gitDir = filepath.Join(gitDir, strings.TrimSpace(string(text)))
		}
	}
	config, err := os.Open(filepath.Join(gitDir, "config"))
	if err != nil {
		return ""
	}
	defer config.Close()
	inOrigin := false
	for lines := bufio.NewScanner(config); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		if strings.HasPrefix(line, "[") {
			inOrigin = originSectionRE.MatchString(line)
		} else if url := remoteURLRE.FindStringSubmatch(line); inOrigin && url != nil {
			return strings.TrimSuffix(strings.Replace(urlPrefixRE.ReplaceAllString(url[1], ""), ":", "/", 1), ".git")
		}
	}
	return ""
}

// CheckInPlaceClashes is like CheckNameClashes for apps that run in place, without being deployed.
func CheckInPlaceClashes(apps []spec.App, existing map[string]spec.App, guessed map[string]bool) error {
	for _, app := range apps {
		old, known := existing[app.Name]
		if known && guessed[app.Name] && !AreNested(old.Dir, app.Dir) {
			return NameTakenError(app.Name, old.Dir, app.Dir)
		}
	}
	return nil
}

// NameTakenError returns the error for an app that would replace another project's app.
func NameTakenError(name, oldOrigin, newOrigin string) error {
	return api.Errorf(api.CodeConflict, "to have both, give this one a name of its own, with -name or in its app file; "+
		"to replace the other one, give it the name "+api.ShellQuote(name),
		"there is an app %s already, from %s, and this one comes from %s", name, oldOrigin, newOrigin)
}
