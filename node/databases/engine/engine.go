package engine

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Database is one database on this server. Where a method takes the name of a former database, "" means the current one.
type Database interface {
	// Create makes it, empty, unless it exists.
	Create(ctx context.Context) error
	Inspect(ctx context.Context) (Usage, error)
	Drop(ctx context.Context, former string) error
	Dumper
	Mover
	Tuner
}

// Load is a dump that is to be loaded.
type Load struct {
	Dump   io.Reader
	IsOwn  bool // meshnode has made and kept it, so its settings and grants are trusted
	Report func(note string)
}

// Tuner changes what a project may use of its instance.
type Tuner interface {
	SetLimits(ctx context.Context, limits Limits) error
	// AddExtension creates an extension that the project's role may not.
	AddExtension(ctx context.Context, name string) error
	// ListExtensions returns those that AddExtension has created.
	ListExtensions(ctx context.Context) ([]string, error)
	// ResetPassword gives the project's role the password of its URL again.
	ResetPassword(ctx context.Context) error
	// AdmitReader makes the login of api.DatabaseResult.AsReader, and lets it read all that there is and will be.
	AdmitReader(ctx context.Context) error
}

// NoLimit is the Limits.ConnectionLimit of a database that may take all.
const NoLimit = -1

// Limits keep a database from harming the others of its instance.
type Limits struct {
	ConnectionLimit int
	TempMiB         uint64 // for each session; 0 for none
	IsReadOnly      bool
}

// Dumper writes and reads dumps.
type Dumper interface {
	Dump(ctx context.Context, former string, to io.Writer) error
	// Try loads a dump into a scratch instance. It needs only the engine's programs.
	Try(ctx context.Context, load Load) error
	// Replace loads a whole dump, and then switches to it. If there is a current database, it stays under the name that nameFormer gives.
	// After an error that follows that call, either may be the current one, and it may be frozen.
	Replace(ctx context.Context, load Load, nameFormer func() (string, error)) error
}

// Mover takes a database out of service.
type Mover interface {
	// Freeze returns once no app can write. It lasts until Thaw.
	Freeze(ctx context.Context) error
	Thaw(ctx context.Context) error
	// Retire turns the current database into a former one.
	Retire(ctx context.Context, former string) error
}

// Usage is what Inspect finds. A limit of 0 is none.
type Usage struct {
	Bytes, MaxBytes             uint64
	Connections, MaxConnections uint64 // of the whole instance
	OwnConnections              uint64
	IsFrozen, IsStandby         bool
	IsOutdated                  bool // its program was updated, and this node cannot restart it
	PID                         int  // of a Redis
	Limits
}

// ErrNotInstalled means that this server lacks the engine's programs.
var ErrNotInstalled = errors.New("the database's programs are not installed")

// Engines is what a server has.
type Engines interface {
	Open(d api.DatabaseResult) Database
	// IsInstalled reports whether the server has the engine's programs.
	IsInstalled(e spec.Engine) bool
	// HasFolder reports whether the data folder of the database's instance is there.
	HasFolder(d api.Database) bool
	OpenInstance() Instance
	// DumpMoment recovers a scratch instance of PostgreSQL, and dumps one database of it.
	DumpMoment(ctx context.Context, r Recovery, d api.DatabaseResult, to io.Writer) error
}

// Local is this server. It keeps files in Folder, which other users must be able to pass through.
type Local struct{ Folder string }

// Open implements Engines.
func (l Local) Open(d api.DatabaseResult) Database {
	if d.Engine == spec.Redis {
		return redisDatabase{DatabaseResult: d, folder: l.Folder}
	}
	return postgresDatabase{DatabaseResult: d, folder: l.Folder, socket: spec.PostgresSocketFolder}
}

// IsInstalled implements Engines.
func (Local) IsInstalled(e spec.Engine) bool {
	if e == spec.Redis {
		return stat.Exists(spec.RedisProgram)
	}
	return findPostgresProgram("initdb") != ""
}

// HasFolder implements Engines.
func (Local) HasFolder(d api.Database) bool { return stat.MayExist(d.SettingsFile()) }

// CopyPath returns the file of a backup, or of a former Redis.
func CopyPath(folder string, d api.Database, name string) string {
	return filepath.Join(folder, d.Name, name+".dump")
}

// WriteFile makes a file that only the node can read. It appears whole, or not at all.
func WriteFile(path string, write func(io.Writer) error) error {
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err != nil {
		return err
	}
	file, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)), renameio.WithPermissions(0o600))
	if err != nil {
		return err
	}
	err = write(file)
	if err == nil {
		err = file.CloseAtomicallyReplace()
	}
	return cmp.Or(err, file.Cleanup())
}

// ReadFile copies a file to a stream.
func ReadFile(path string, to io.Writer) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(to, file)
	return err
}

// unpack removes gzip, and returns the first bytes of what remains.
func unpack(dump io.Reader) (_ io.Reader, magic string, _ error) {
	in := bufio.NewReader(dump)
	start, err := in.Peek(16)
	if len(start) > 2 && string(start[:2]) == "\x1f\x8b" {
		plain, gzipErr := gzip.NewReader(in)
		if gzipErr != nil {
			return nil, "", gzipErr
		}
		in = bufio.NewReader(plain)
		start, err = in.Peek(16)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return in, string(start), err
}
