package importer

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
)

// Source specifies the configuration to import.
type Source struct {
	Path    string   // Path is the absolute path of a file, or of a directory such as /etc/nginx.
	Environ []string // Environ fills in the variables of a Caddyfile.
}

// Result is an imported configuration.
type Result struct {
	File  string // File is the text of a meshnode.yaml.
	Apps  int    // Apps is the number of apps in File; their commands must be filled in.
	Notes []Note // Notes lists the directives that were omitted or behave differently.
}

// Read converts an NGINX or Caddy configuration and writes nothing. It fails on an unreadable file, a syntax error, or if no site is found.
func Read(src Source) (Result, error) {
	paths, err := findConfigFiles(src.Path)
	if err != nil {
		return Result{}, err
	}
	f := &fileReader{baseDir: nginxBaseDir(paths[0])}
	caddy := &caddyReader{files: f, environ: src.Environ, snippets: map[string][]directive{}}
	var nginxConf, caddyConf []directive
	for _, path := range paths {
		text, err := f.readText(path)
		if err != nil {
			return Result{}, err
		}
		isAppFile := hasWord(".js .cjs .mjs .json .yaml .yml", strings.ToLower(filepath.Ext(path)))
		if strings.HasPrefix(strings.TrimSpace(text), "<") || isAppFile {
			return Result{}, newFormatError(path)
		}
		var parsed []directive
		if isCaddyfile(path, text) {
			parsed, err = caddy.parseFile(path)
			caddyConf = append(caddyConf, parsed...)
		} else {
			parsed, err = f.parseNginxFile(path)
			nginxConf = append(nginxConf, parsed...)
		}
		if err != nil {
			return Result{}, err
		}
	}
	if !hasDirective(nginxConf, append(nginxDirectives(), "http", "upstream")...) && !hasDirective(caddyConf, commonCaddyDirectives()...) {
		return Result{}, newFormatError(src.Path)
	}
	s := &siteSet{}
	importNginx(s, nginxConf, f.baseDir)
	importCaddy(s, caddyConf)
	apps := s.buildApps()
	out := Result{Apps: len(apps), Notes: s.notes.sortedByPriority()}
	if len(apps) == 0 {
		return out, fmt.Errorf("%s has no site to import; name the file that has the server block or reverse_proxy", src.Path)
	}
	out.File = formatAppFile(src.Path, apps, s.notes.lost)
	return out, nil
}

// newFormatError rejects a file in another format, which would otherwise produce a note for every line.
func newFormatError(path string) error {
	return fmt.Errorf("%s is not an NGINX or Caddy configuration; name an nginx.conf or a Caddyfile", path)
}

// nginxBaseDir returns the base for relative paths: the directory of nginx.conf, which is above sites-enabled and conf.d.
func nginxBaseDir(path string) string {
	dir := filepath.Dir(path)
	for up := dir; up != "/" && up != "."; up = filepath.Dir(up) {
		if _, err := filepath.EvalSymlinks(filepath.Join(up, "nginx.conf")); err == nil {
			return up
		}
		if !strings.HasPrefix(filepath.Base(up), "sites-") && !strings.HasPrefix(filepath.Base(up), "conf.d") {
			break
		}
	}
	return dir
}

var nginxSyntaxRE = regexp.MustCompile(`(?m);[ \t]*(#.*)?$|^[ \t]*(server|http|upstream|location[^{]*)[ \t]*\{`)

// isCaddyfile decides by the file name or, failing that, by the absence of NGINX syntax such as semicolons.
func isCaddyfile(path, text string) bool {
	switch name := strings.ToLower(filepath.Base(path)); {
	case strings.Contains(name, "caddy"):
		return true
	case strings.HasSuffix(name, ".conf"):
		return false
	}
	return !nginxSyntaxRE.MatchString(text)
}
