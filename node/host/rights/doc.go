// Package rights safely opens, creates and moves files on paths that other users can modify.
//
// The node often runs as root, while an app's folder belongs to the app's user. That user can replace any file there with a symlink, pipe
// or folder at any time. Paths are therefore resolved one component at a time, each relative to an open directory:
//
//   - Real folders, and symlinks owned by root or the node's user, are followed with the node's permissions.
//   - From the first symlink owned by another user onward, that user's permissions apply.
//   - If the caller names a user, that user's permissions apply to the whole path.
//
// The kernel does the checks: a thread assumes the user's filesystem identity (setfsuid) for individual system calls. openat2 (Linux 5.6)
// is used as a fast path. Errors include the path, as in package os.
//
// Concurrency: all functions are safe for concurrent use. Opening never blocks on a pipe, and readers get regular files only. A disk can
// still hang, so event loops may call only Peek and Tree.PeekFile.
//
// Read user.go (identities), folder.go (operations in a directory), walk.go (path resolution), paths.go (operations by absolute path),
// tree.go (a site's static files), then peek.go and peekfile.go.
package rights
