package trial

import (
	"cmp"
	"io"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/secrets/secretfile"
)

// ReadFunc returns up to limit bytes from the start of a release's regular file.
type ReadFunc func(name string, limit int64) ([]byte, error)

type staticSite struct {
	api.FilesTrial
	files map[string]bundle.File
	read  ReadFunc
}

// TryFolder is TryFiles for a folder that has not been uploaded.
func TryFolder(dir string, request api.FilesTrial, isLocal func(path string) bool) (api.TrialResult, error) {
	files, err := bundle.ListFiles(dir, isLocal)
	if err != nil {
		return api.TrialResult{}, err
	}
	return TryFiles(request, files, func(name string, limit int64) ([]byte, error) {
		file, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		defer file.Close()
		return io.ReadAll(io.LimitReader(file, limit))
	})
}

// TryFiles tries the static site in a release's files.
func TryFiles(request api.FilesTrial, files []bundle.File, read ReadFunc) (api.TrialResult, error) {
	s := staticSite{request, make(map[string]bundle.File, len(files)), read}
	for _, file := range files {
		s.files[file.Path] = file
	}
	private, err := s.findPrivateFiles(files)
	if err != nil {
		return api.TrialResult{}, err
	}
	result, err := s.tryFrontPage()
	result.Faults = append(private, result.Faults...)
	return result, err
}

func (s staticSite) tryFrontPage() (api.TrialResult, error) {
	nested := s.findFile(s.Mount + "/index.html")
	name := cmp.Or(nested, s.findFile("/index.html"), s.findFile("/"+s.Fallback))
	if name == "" {
		return api.TrialResult{Faults: []api.TrialFault{{Kind: api.FaultNoPage, Path: "index.html"}}}, nil
	}
	page, err := s.read(name, MaxPageBytes)
	switch {
	case s.Mount != "" && nested != "":
		return s.tryLinks(page, "", s.Mount), err
	case s.Mount != "":
		return s.tryLinks(page, s.Mount, s.Mount), err
	}
	configured := s.tryLinks(page, s.Base, s.Base)
	if len(configured.Faults) == 0 {
		return configured, err
	}
	return s.tryLinks(page, s.findBase(page), ""), err
}

func newAddress(base string) *url.URL {
	return &url.URL{Scheme: "http", Host: "site.invalid", Path: base + "/"}
}

// findBase returns the prefix without which the page's missing files exist. A page that also loads files from the top has none: its
// link is simply wrong.
func (s staticSite) findBase(page []byte) string {
	best := s.tryLinks(page, "", "")
	for _, fault := range best.Faults {
		for base := path.Dir(fault.Path); len(base) > 1; base = path.Dir(base) {
			result := s.tryLinks(page, base, base)
			if len(result.Faults) < len(best.Faults) || base == s.Base {
				best = result
			}
		}
	}
	return best.Base
}

// tryLinks looks for a page's files, if base is removed from requests, and only requests within mount reach the site.
func (s staticSite) tryLinks(page []byte, base, mount string) api.TrialResult {
	result := api.TrialResult{Base: base}
	for _, link := range listLinks(page, newAddress(cmp.Or(base, mount))) {
		name := link.Path
		if isWithin(name, base) {
			name = name[len(base):]
		}
		switch {
		case !isWithin(link.Path, mount):
			result.Faults = append(result.Faults, api.TrialFault{Kind: api.FaultOutside, Path: link.Path})
		case s.findFile(name) == "":
			result.Faults = append(result.Faults, api.TrialFault{Kind: api.FaultMissing, Path: link.Path})
		case slices.Contains([]string{".ts", ".tsx", ".vue", ".svelte", ".scss"}, path.Ext(name)):
			result.Faults = append(result.Faults, api.TrialFault{Kind: api.FaultUnbuilt, Path: link.Path})
		}
	}
	return result
}

// findFile returns the release's file that is served for a URL path, or "".
func (s staticSite) findFile(urlPath string) string {
	file := s.files[s.resolveLinks(path.Join(s.Root, urlPath))]
	if !file.Mode.IsRegular() || !secretfile.MayServe(urlPath) {
		return ""
	}
	return file.Path
}

// resolveLinks returns name without symbolic links, or "" if they form a loop.
func (s staticSite) resolveLinks(name string) string {
	const maxHops = 40
	for range maxHops {
		link := name
		for link != path.Dir(link) && s.files[link].Link == "" {
			link = path.Dir(link)
		}
		if s.files[link].Link == "" {
			return name
		}
		name = path.Join(path.Dir(link), s.files[link].Link, strings.TrimPrefix(name, link))
	}
	return ""
}
