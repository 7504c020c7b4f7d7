package project

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"meshnode/node/host/processes/tool"
	"meshnode/node/host/stat"
)

const maxGitOutputBytes = 64 << 20

// git answers questions about the repository that a folder lies in.
type git struct {
	dir     string
	environ []string
}

// run fails unless git exits with 0, or with 1, by which it says that nothing matches.
func (g git) run(ctx context.Context, input []byte, args ...string) ([]byte, error) {
	command := append([]string{"git"}, args...)
	result, err := tool.Evaluate(ctx, tool.Evaluation{Command: command, Dir: g.dir, Env: g.environ, Input: bytes.NewReader(input),
		Time: time.Minute, Size: maxGitOutputBytes})
	if err == nil && result.Code > 1 {
		err = errors.New(strings.Join(strings.Fields(string(result.Err)), " "))
	}
	return result.Out, err
}

// runGit returns git's output, which is empty if git is missing or dir is not in a repository.
func runGit(ctx context.Context, dir string, environ []string, args ...string) []byte {
	out, _ := git{dir, environ}.run(ctx, nil, args...)
	return out
}

// hasSources is false without git, outside a repository, and in a folder that git ignores as a whole, such as a build's output.
func (g git) hasSources(ctx context.Context) (bool, error) {
	if !isInRepository(g.dir) || !g.isInstalled(ctx) {
		return false, nil
	}

	prefix, err := g.run(ctx, nil, "rev-parse", "--show-prefix")
	if err != nil || len(bytes.TrimSpace(prefix)) == 0 {
		return err == nil, g.explain(err)
	}
	ignored, err := g.run(ctx, nil, "check-ignore", "--", g.dir)
	return len(ignored) == 0, g.explain(err)
}

func (g git) isInstalled(ctx context.Context) bool {
	version, _ := g.run(ctx, nil, "--version")
	return len(version) > 0
}

func isInRepository(dir string) bool {
	return isRepository(dir) || (dir != filepath.Dir(dir) && isInRepository(filepath.Dir(dir)))
}

// isRepository also knows a work tree and a submodule, whose .git is a file.
func isRepository(dir string) bool {
	return stat.IsRegular(filepath.Join(dir, ".git")) || stat.IsRegular(filepath.Join(dir, ".git/HEAD"))
}

// listIgnored returns the untracked files and folders that match a gitignore rule. A folder ends with a slash.
func (g git) listIgnored(ctx context.Context) ([]string, error) {
	found, err := g.run(ctx, nil, "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
	if err != nil {
		return nil, g.explain(err)
	}

	// ls-files also lists folders that merely contain only ignored files, such as config/.env.
	found, err = g.run(ctx, found, "check-ignore", "-z", "--stdin")
	return strings.FieldsFunc(string(found), func(r rune) bool { return r == 0 }), g.explain(err)
}

func (g git) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("git cannot say what it ignores in %s (%w); repair that, or send the folder as it is: -build true", g.dir, err)
}

var (
	envFileRE = regexp.MustCompile(`^\.env(rc|[.-].+)?$|\.env$`)
	exampleRE = regexp.MustCompile(`example|sample|template|\.(dist|defaults|schema|vault|[cm]?[jt]s|json|ya?ml)$`)
)

func isEnvFile(name string) bool {
	return envFileRE.MatchString(path.Base(name)) && !exampleRE.MatchString(path.Base(name))
}

// IsCommitted reports whether a file counts as part of the commit of the project in root. An env file does only if git tracks it.
func IsCommitted(ctx context.Context, root, file string, environ []string) bool {
	g := git{filepath.Dir(file), environ}
	if hasSources, _ := (git{root, environ}).hasSources(ctx); !hasSources { // Select reports the error
		return !isEnvFile(file) && AreNested(root, g.dir)
	}

	args := []string{"--literal-pathspecs", "ls-files", "--cached"}
	if !isEnvFile(file) {
		args = append(args, "--others", "--exclude-standard")
	}
	found, _ := g.run(ctx, nil, append(args, "--", filepath.Base(file))...) // outside a repository it is not
	return len(found) > 0
}
