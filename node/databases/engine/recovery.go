package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"meshnode/node/copies"
	"meshnode/node/databases/archive"
	"meshnode/node/host/pipe"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// parallelReads hides the latency of a bucket.
const parallelReads = 8

// Recovery is a moment of an instance's archive.
type Recovery struct {
	archive.Plan
	// OnStart is called if this server has the programs.
	OnStart func()
	// Get writes a stored object.
	Get func(ctx context.Context, o copies.Object, to io.Writer) error
}

// Unpack writes the content of one of the log's objects.
func (r Recovery) Unpack(ctx context.Context, place, name string, to io.Writer) error {
	return pipe.Run(ctx, func(ctx context.Context, packed io.Writer) error {
		return r.Get(ctx, copies.Object{Place: place, Name: r.ID.Folder() + name}, packed)
	}, func(_ context.Context, packed io.Reader) error {
		plain, err := zstd.NewReader(packed, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		defer plain.Close()
		_, err = plain.WriteTo(to)
		if err != nil {
			return fmt.Errorf("%s on %s: %w", name, place, err)
		}
		return nil
	})
}

// recoverySettings replace all of the original's, which may name its files, its standbys and its subscriptions.
const recoverySettings = `restore_command = 'false' # so it reads pg_wal
recovery_target_time = '%s+00'
recovery_target_timeline = %d
recovery_target_action = promote
hot_standby = off
max_logical_replication_workers = 0
max_prepared_transactions = 200
max_locks_per_transaction = 512
log_min_messages = fatal
`

// DumpMoment implements Engines. PostgreSQL itself fails if the WAL ends before the goal.
func (l Local) DumpMoment(ctx context.Context, r Recovery, d api.DatabaseResult, to io.Writer) error {
	server := fmt.Sprintf(spec.PostgresVersionPrograms+"/postgres", r.ID.Version)
	if !stat.Exists(server) {
		return fmt.Errorf("%w: the moment needs the package postgresql-%d", ErrNotInstalled, r.ID.Version)
	}
	r.OnStart()
	return withScratch(l.Folder, superuser, func(dir string, owner *syscall.Credential) error {
		err := r.fill(ctx, dir, owner)
		if err != nil {
			return err
		}
		scratch := postgresDatabase{DatabaseResult: d, socket: dir}
		isReady := func(ctx context.Context) error {
			if stat.Exists(filepath.Join(dir, "recovery.signal")) { // a refused login would push the reason of a failure out of the log
				return errors.New("the recovery has not ended")
			}
			return scratch.run(ctx)
		}
		return newScratchServer(server, dir, owner).serveWhile(ctx, isReady, func(ctx context.Context) error {
			exists, err := scratch.exists(ctx, d.Name)
			if err != nil {
				return err
			}
			if !exists {
				return fmt.Errorf("%s did not exist at that moment", d.App)
			}
			return scratch.Dump(ctx, "", to)
		})
	})
}

// fill makes the data folder.
func (r Recovery) fill(ctx context.Context, dir string, owner *syscall.Credential) error {
	err := pipe.Run(ctx, func(ctx context.Context, to io.Writer) error {
		return r.Unpack(ctx, r.Base.Place, r.Base.TarName(), to)
	}, func(ctx context.Context, from io.Reader) error {
		// With the last flag, tar reads its input to the end, where a damaged object shows.
		return program{user: owner, in: from, command: []string{"tar", "--extract", "--directory", dir, "--exclude=standby.signal",
			"--ignore-zeros"}}.run(ctx)
	})
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	folder := scratchFolder{root, owner}
	for name, text := range r.listFiles() {
		err = folder.write(name, func(file *os.File) error {
			_, err := file.WriteString(text)
			return err
		})
		if err != nil {
			return err
		}
	}
	return r.writeSegments(ctx, folder)
}

func (r Recovery) listFiles() map[string]string {
	settings := fmt.Sprintf(recoverySettings, time.Unix(r.Goal, 0).UTC().Format(time.DateTime), r.History.Timeline())
	files := map[string]string{"postgresql.conf": settings, "postgresql.auto.conf": "", "pg_hba.conf": "local all all trust\n",
		"recovery.signal": ""}
	if r.History.Timeline() > 1 {
		files["pg_wal/"+r.History.Name()] = r.History.Text
	}
	return files
}

// writeSegments joins the pieces. What follows the last one is zeros, as in a segment that PostgreSQL is writing.
func (r Recovery) writeSegments(ctx context.Context, folder scratchFolder) error {
	segments := make(map[string][]archive.Piece)
	for _, p := range r.Pieces {
		name := r.History.NameSegment(p.Start)
		segments[name] = append(segments[name], p)
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for name, pieces := range segments {
		group.Go(func() error {
			return folder.write("pg_wal/"+name, func(file *os.File) error {
				for _, p := range pieces {
					err := r.Unpack(ctx, p.Place, p.Name(), io.NewOffsetWriter(file, int64(p.Start-p.Start.SegmentStart())))
					if err != nil {
						return err
					}
				}
				return file.Truncate(archive.SegmentSize)
			})
		})
	}
	return group.Wait()
}

type scratchFolder struct {
	root  *os.Root
	owner *syscall.Credential
}

func (f scratchFolder) write(name string, write func(*os.File) error) error {
	file, err := f.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	err = write(file)
	if err == nil && f.owner != nil {
		err = file.Chown(int(f.owner.Uid), int(f.owner.Gid))
	}
	return errors.Join(err, file.Close())
}
