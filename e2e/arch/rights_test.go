package arch

import (
	"go/ast"
	"slices"
)

var rightsRules = []rule{{"files of other users", checkFileCalls}}

// untrustedPathPackages are packages that handle paths which the user of an app, or another one, can change. There files are the
// business of node/host/rights.
var untrustedPathPackages = []string{"node/traffic/dataplane/files", "node/workers/supervisor", "node/workers/logs",
	"node/workers/supervisor/globs",
	"node/workers/supervisor/policy", "node/traffic/dataplane", "node/workers/delivery", "node/workers/appdata", "node/portable/bundle"}

// fileCalls open, make, move or change what is at a path.
var fileCalls = map[string][]string{
	"os": {"Open", "OpenFile", "Create", "ReadFile", "WriteFile", "ReadDir", "Rename", "Remove", "RemoveAll", "Mkdir", "MkdirAll", "Symlink", "Link", "Chmod", "Chown", "Lchown", "Chtimes", "Truncate",
		"DirFS", "CopyFS", "OpenRoot", "OpenInRoot"},
	"net":      {"ListenUnix", "ListenUnixgram"},
	sysUnix:    {"Open", "Openat", "Openat2", "Creat", "Bind", "Rename", "Renameat", "Renameat2", "Unlink", "Unlinkat", "Mkdir", "Mkdirat", "Mkfifo", "Mknod", "Link", "Linkat", "Symlink", "Symlinkat", "Chmod", "Chown", "Lchown", "Fchownat", "Truncate"},
	"syscall":  {"Open", "Openat", "Creat", "Bind", "Rename", "Renameat", "Unlink", "Unlinkat", "Mkdir", "Mkdirat", "Mkfifo", "Mknod", "Link", "Symlink", "Chmod", "Chown", "Lchown", "Truncate"},
	"net/http": {"Dir", "FileServer", "FileServerFS", "ServeFile", "ServeFileFS"},
}

// fileCallExceptions are the files of these packages that may: what they open no other user can change, or they have taken that user's
// rights before.
var fileCallExceptions = map[string]string{
	"node/portable/bundle/store.go":          "pieces in the data folder",
	"node/portable/bundle/reuse.go":          "below an os.Root, without following links, and only the inodes that the ledger names",
	"node/portable/bundle/stamp.go":          "ledgers in the data folder, and the cache of the user who deploys",
	"node/portable/bundle/unpack.go":         "a new folder that its user does not have yet",
	"node/traffic/dataplane/former.go":       "marks in the data folder",
	"node/traffic/dataplane/unixsockets.go":  "within User.Do",
	"node/workers/delivery/retire.go":        "folders of releases, whose parents are the node's",
	"node/workers/appdata/leftover.go":       "a folder of the data folder that no worker may enter",
	"node/workers/appdata/receive.go":        "a folder of the data folder that no worker may enter",
	"node/workers/appdata/disks.go":          "a folder of the data folder that no worker may enter",
	"node/workers/appdata/receipts.go":       "a folder of the data folder that no worker may enter",
	"node/workers/appdata/started.go":        "a folder of the data folder that no worker may enter",
	"node/workers/appdata/usage.go":          "a folder of the data folder that no worker may enter",
	"node/workers/appdata/sharedpath.go":     "the folder that all shared paths are in",
	"node/workers/appdata/store.go":          "the folder that all releases of a project are in",
	"node/workers/delivery/virtualenv.go":    "a new folder that its user does not have yet",
	"node/workers/supervisor/descriptors.go": "the folder of sockets in the data folder, and a pipe",
	"node/workers/supervisor/health.go":      "an address",
	"node/workers/supervisor/notify.go":      "a name without a file",
	"node/workers/logs/book.go":              "stored logs in the data folder",
	"node/workers/logs/accesslog.go":         "stored logs in the data folder",
	"node/workers/logs/folder.go":            "their names",
}

func checkFileCalls(tree *sourceTree) []string {
	var out []string
	used := make(map[string]bool)
	for _, s := range tree.sources {
		if s.test || !slices.Contains(untrustedPathPackages, s.dir) {
			continue
		}
		imports := importsOf(s)
		ast.Inspect(s.file, func(n ast.Node) bool {
			e, ok := n.(ast.Expr)
			if !ok {
				return true
			}
			pkg, name, ok := named(imports, e)
			if !ok || !slices.Contains(fileCalls[pkg], name) {
				return true
			}
			if used[s.path] = true; fileCallExceptions[s.path] == "" {
				out = append(out, tree.at(n, "%s may not use %s.%s: another user may have put a link or a pipe there; see node/host/rights",
					s.dir, pkg, name))
			}
			return true
		})
	}
	for file := range fileCallExceptions {
		if !used[file] {
			out = append(out, "table of exceptions: "+file+" needs no exception any more")
		}
	}
	return out
}
