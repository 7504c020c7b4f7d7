package doctor

import (
	"context"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
)

const (
	maxEntries   = 20_000 // files and folders that one scan visits
	maxResults   = 5      // databases and upload folders that one scan reports
	sqliteHeader = "SQLite format 3\x00"
)

// dataScan finds the SQLite databases and uploads that an app has written.
type dataScan struct {
	isWritten func(rel string, entry fs.DirEntry) bool // reports whether the app itself wrote the file
	// exact is set if isWritten compares against the deployed files. Otherwise a new image file could also be build output.
	exact bool

	entries            int      // visited so far
	databases, uploads []string // paths within the project
}

// scanTree scans the path below root. It follows no symbolic links, and skips what it cannot read.
func (s *dataScan) scanTree(ctx context.Context, root, path string) {
	_ = filepath.WalkDir(filepath.Join(root, path), func(name string, entry fs.DirEntry, _ error) error {
		if s.entries++; s.entries > maxEntries || len(s.databases)+len(s.uploads) >= maxResults || ctx.Err() != nil {
			return fs.SkipAll
		}
		rel, _ := filepath.Rel(root, name)
		switch {
		case entry == nil:
		case entry.IsDir():
			if rel != "." && isDisposable(entry.Name()) || isNextBuildOutput(rel) || s.isInReportedFolder(rel) || isOnNetworkFS(name) {
				return fs.SkipDir
			}
		case entry.Type().IsRegular() && s.isWritten(rel, entry):
			s.classifyFile(root, rel)
			if s.isInReportedFolder(rel) {
				return fs.SkipDir // one upload is enough to report the folder
			}
		}
		return nil
	})
}

func (s *dataScan) classifyFile(root, rel string) {
	database := strings.TrimSuffix(rel, "-wal") // in WAL mode the main file changes only at checkpoints
	folder := findUploadFolder(rel)
	switch base := filepath.Base(rel); {
	case isSQLite(filepath.Join(root, database)):
		if !isDisposable(base) && !slices.Contains(s.databases, database) {
			s.databases = append(s.databases, database)
		}
	case strings.HasPrefix(base, ".") || isInTempFolder(rel):
	case folder != "" && (s.exact || !isSource(rel)):
		s.uploads = append(s.uploads, folder+"/")
	case s.exact && isMedia(rel) && !s.isInReportedFolder(rel) && !slices.Contains(s.uploads, filepath.Dir(rel)+"/"):
		s.uploads = append(s.uploads, filepath.Dir(rel)+"/")
	}
}

func (s *dataScan) isInReportedFolder(rel string) bool {
	return slices.ContainsFunc(s.uploads, func(folder string) bool { return strings.HasPrefix(rel, folder) })
}

// isDisposable reports whether it is harmless for each server to have its own copy of a file or folder.
func isDisposable(name string) bool {
	return strings.Contains(strings.ToLower(name), "cache") ||
		slices.Contains([]string{"node_modules", ".git", "vendor", "venv", ".venv", "log", "logs"}, name)
}

// isNextBuildOutput reports whether a folder holds Next.js output. It excludes .next/standalone, where the server itself runs.
func isNextBuildOutput(rel string) bool {
	return filepath.Base(filepath.Dir(rel)) == ".next" && filepath.Base(rel) != "standalone"
}

// isInTempFolder is used to skip uploads in transit. Databases in such folders still count: AdonisJS keeps its database in tmp.
func isInTempFolder(rel string) bool {
	return strings.Contains("/"+rel, "/tmp/") || strings.Contains("/"+rel, "/temp/")
}

func findUploadFolder(rel string) string {
	parts := strings.Split(filepath.Dir(rel), "/")
	for i, part := range parts {
		if part = strings.ToLower(part); strings.Contains(part, "upload") || part == "attachments" || part == "avatars" {
			return strings.Join(parts[:i+1], "/")
		}
	}
	return ""
}

func isMedia(name string) bool {
	return hasExtension(name, ".jpg .jpeg .png .gif .webp .avif .heic .pdf .mp3 .mp4 .mov .webm .zip .docx .xlsx")
}

func isSource(name string) bool {
	return hasExtension(name, ".js .cjs .mjs .jsx .ts .tsx .map .json .css .vue .svelte .py .rb .php .go")
}

func hasExtension(name, list string) bool {
	return slices.Contains(strings.Fields(list), strings.ToLower(filepath.Ext(name)))
}

func isSQLite(path string) bool {
	f, err := rights.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	header := make([]byte, len(sqliteHeader))
	_, err = io.ReadFull(f, header)
	return err == nil && string(header) == sqliteHeader
}

// isOnNetworkFS reports whether a folder is on a file system that all servers probably share.
func isOnNetworkFS(dir string) bool {
	var s unix.Statfs_t
	shared := []uint32{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC}
	return unix.Statfs(dir, &s) == nil && slices.Contains(shared, uint32(s.Type))
}
