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

const (
	listTimeout     = 10 * time.Second
	archiveTimeout  = 15 * time.Minute
	maxListBytes    = 8 << 20
	maxArchiveBytes = 256 << 20
	cacheTTL        = 30 * 24 * time.Hour // since an archive's last use
)

// Mirror is a download site for Node.js builds.
type Mirror struct {
	URL   string
	Cache string // folder for verified archives
}

// release is an entry of index.json.
type release struct {
	Version string   `json:"version"`
	LTS     any      `json:"lts"` // false, or the LTS codename
	Files   []string `json:"files"`
}

func localPlatform() string { return "linux-" + strings.Replace(runtime.GOARCH, "amd64", "x64", 1) }

func archiveName(version string) string { return "node-" + version + "-" + localPlatform() + ".tar.gz" }

// Fetch returns the newest build in the semver ranges (most important first), preferring LTS. If the mirror is down, it uses the cache.
func (m Mirror) Fetch(ctx context.Context, ranges []string) (Archive, error) {
	var index bytes.Buffer
	var all []release
	err := m.downloadFile(ctx, "index.json", &index, maxListBytes, listTimeout)
	if err == nil && json.Unmarshal(index.Bytes(), &all) != nil {
		err = errors.New("the mirror's index.json is not a list of versions")
	}
	version := chooseVersion(all, ranges)
	if err != nil {
		version = chooseVersion(m.pruneAndListCache(), ranges[:1])
	}
	if version == "" && err == nil {
		err = fmt.Errorf("the mirror has no such version for %s", localPlatform())
	}
	if version == "" {
		return Archive{}, err
	}
	archive, now := Archive{Version: version, file: filepath.Join(m.Cache, archiveName(version))}, time.Now()
	// Touching the archive marks it as used, and fails if it is not cached.
	if os.Chtimes(archive.file, now, now) != nil {
		if err := m.downloadArchive(ctx, archive); err != nil {
			return Archive{}, err
		}
	}
	return archive, os.Chtimes(m.Cache, now, now)
}

// chooseVersion returns the best version within all ranges, dropping ranges from the end until one matches. It returns "" if none does.
func chooseVersion(all []release, ranges []string) string {
	if len(ranges) == 0 {
		return ""
	}
	var best *semver.Version
	bestIsLTS := false
	for _, r := range all {
		v, err := semver.StrictNewVersion(strings.TrimPrefix(r.Version, "v"))
		if err != nil || v.Prerelease() != "" || !slices.Contains(r.Files, localPlatform()) ||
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
		return chooseVersion(all, ranges[:len(ranges)-1])
	}
	return "v" + best.String()
}

func (m Mirror) pruneAndListCache() (all []release) {
	entries, _ := os.ReadDir(m.Cache) // it need not exist
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > cacheTTL {
			_ = os.Remove(filepath.Join(m.Cache, e.Name())) // the next download tries again
		} else if parts := strings.Split(e.Name(), "-"); len(parts) > 1 && e.Name() == archiveName(parts[1]) {
			all = append(all, release{Version: parts[1], Files: []string{localPlatform()}})
		}
	}
	return all
}

// downloadArchive adds an archive to the cache, provided that it matches the published checksum.
func (m Mirror) downloadArchive(ctx context.Context, a Archive) error {
	m.pruneAndListCache()
	var sums strings.Builder
	if err := errors.Join(os.MkdirAll(filepath.Dir(m.Cache), 0o711), os.MkdirAll(m.Cache, 0o700),
		m.downloadFile(ctx, a.Version+"/SHASUMS256.txt", &sums, maxListBytes, listTimeout)); err != nil {
		return err
	}
	partial, err := os.Create(filepath.Join(m.Cache, "partial"))
	if err != nil {
		return err
	}
	defer os.Remove(partial.Name())
	sum, name := sha256.New(), archiveName(a.Version)
	err = m.downloadFile(ctx, a.Version+"/"+name, io.MultiWriter(partial, sum), maxArchiveBytes, archiveTimeout)
	if err := errors.Join(err, partial.Sync(), partial.Close()); err != nil {
		return err
	}
	if !slices.Contains(strings.Split(sums.String(), "\n"), hex.EncodeToString(sum.Sum(nil))+"  "+name) {
		return fmt.Errorf("%s does not have the checksum in SHASUMS256.txt", name)
	}
	return os.Rename(partial.Name(), a.file)
}

func (m Mirror) downloadFile(ctx context.Context, path string, dst io.Writer, limit int64, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(m.URL, "/")+"/"+path, nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("%s cannot be reached (%w)", request.URL.Host, errors.Unwrap(err))
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers with %d", request.URL.Redacted(), response.StatusCode)
	}
	n, err := io.Copy(dst, io.LimitReader(response.Body, limit+1))
	if err == nil && n > limit {
		err = fmt.Errorf("%s is larger than %d MiB", request.URL.Redacted(), limit>>20)
	}
	return err
}
