package nodejs

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/Masterminds/semver/v3"
)

// Limits of what a mirror sends.
const (
	listTime    = 10 * time.Second
	archiveTime = 15 * time.Minute
	maxList     = 8 << 20
	maxArchive  = 256 << 20
	keptFor     = 30 * 24 * time.Hour // an archive, after its last use
)

// Mirror is a source of builds.
type Mirror struct {
	URL   string
	Cache string // the folder for archives that were checked
}

// release is an entry of index.json.
type release struct {
	Version string   `json:"version"`
	LTS     any      `json:"lts"` // false, or the name of its line
	Files   []string `json:"files"`
}

// platform is this server's, as file names of Node.js have it.
func platform() string { return "linux-" + strings.Replace(runtime.GOARCH, "amd64", "x64", 1) }

func fileOf(version string) string { return "node-" + version + "-" + platform() + ".tar.gz" }

// Fetch returns the newest build that satisfies the ranges, with long-term support if there is one. While the mirror does not answer, it
// chooses among those that it has fetched before.
func (m Mirror) Fetch(ctx context.Context, ranges []string) (Archive, error) {
	var index bytes.Buffer
	var all []release
	err := m.download(ctx, "index.json", &index, maxList, listTime)
	if err == nil && json.Unmarshal(index.Bytes(), &all) != nil {
		err = errors.New("the mirror's index.json is no list of versions")
	}
	version := choose(all, ranges)
	if err != nil {
		version = choose(m.listCached(), ranges[:1])
	}
	if version == "" && err == nil {
		err = fmt.Errorf("the mirror has no such version for %s", platform())
	}
	if version == "" {
		return Archive{}, err
	}
	archive, now := Archive{Version: version, file: filepath.Join(m.Cache, fileOf(version))}, time.Now()
	if os.Chtimes(archive.file, now, now) != nil {
		if err := m.save(ctx, archive); err != nil {
			return Archive{}, err
		}
	}
	return archive, os.Chtimes(m.Cache, now, now)
}

// choose gives up the last range for as long as they contradict each other.
func choose(all []release, ranges []string) string {
	if len(ranges) == 0 {
		return ""
	}
	var best *semver.Version
	bestIsLTS := false
	for _, r := range all {
		v, err := semver.StrictNewVersion(strings.TrimPrefix(r.Version, "v"))
		if err != nil || v.Prerelease() != "" || !slices.Contains(r.Files, platform()) ||
			slices.ContainsFunc(ranges, func(text string) bool {
				wanted, err := semver.NewConstraint(text)
				return err != nil || !wanted.Check(v)
			}) {
			continue
		}
		if _, isLTS := r.LTS.(string); best == nil || isLTS && !bestIsLTS || isLTS == bestIsLTS && v.GreaterThan(best) {
			best, bestIsLTS = v, isLTS
		}
	}
	if best == nil {
		return choose(all, ranges[:len(ranges)-1])
	}
	return "v" + best.String()
}

// listCached also removes the archives that are not used any more.
func (m Mirror) listCached() (all []release) {
	entries, _ := os.ReadDir(m.Cache) // it need not exist
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > keptFor {
			_ = os.Remove(filepath.Join(m.Cache, e.Name())) // the next download tries again
		} else if parts := strings.Split(e.Name(), "-"); len(parts) > 1 && e.Name() == fileOf(parts[1]) {
			all = append(all, release{Version: parts[1], Files: []string{platform()}})
		}
	}
	return all
}

// save downloads an archive, and gives it its name only if its checksum is the published one.
func (m Mirror) save(ctx context.Context, a Archive) error {
	m.listCached()
	var sums strings.Builder
	if err := errors.Join(os.MkdirAll(filepath.Dir(m.Cache), 0o711), os.MkdirAll(m.Cache, 0o700),
		m.download(ctx, a.Version+"/SHASUMS256.txt", &sums, maxList, listTime)); err != nil {
		return err
	}
	partial, err := os.Create(filepath.Join(m.Cache, "partial"))
	if err != nil {
		return err
	}
	defer os.Remove(partial.Name())
	sum, name := sha256.New(), fileOf(a.Version)
	err = m.download(ctx, a.Version+"/"+name, io.MultiWriter(partial, sum), maxArchive, archiveTime)
	if err := errors.Join(err, partial.Sync(), partial.Close()); err != nil {
		return err
	}
	if !slices.Contains(strings.Split(sums.String(), "\n"), hex.EncodeToString(sum.Sum(nil))+"  "+name) {
		return fmt.Errorf("%s does not have the checksum in SHASUMS256.txt", name)
	}
	return os.Rename(partial.Name(), a.file)
}

func (m Mirror) download(ctx context.Context, path string, to io.Writer, limit int64, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(m.URL, "/")+"/"+path, nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("%s is not reached (%w)", request.URL.Host, errors.Unwrap(err))
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers with %d", request.URL.Redacted(), response.StatusCode)
	}
	n, err := io.Copy(to, io.LimitReader(response.Body, limit+1))
	if err == nil && n > limit {
		err = fmt.Errorf("%s is larger than %d MiB", request.URL.Redacted(), limit>>20)
	}
	return err
}
