package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gomodule/redigo/redis"

	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/redisinfo"
	"meshnode/store/spec"
)

// frozenReplicas is more than an instance ever has, so that it refuses writes.
const frozenReplicas = "99"

type redisDatabase struct {
	api.DatabaseResult
	folder string
}

// ask sends commands whose words are separated by blanks, and returns the last reply.
func (r redisDatabase) ask(ctx context.Context, port int, commands ...string) (reply any, err error) {
	conn, err := redis.DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", port), redis.DialContextFunc(dial), redis.DialPassword(r.Password),
		redis.DialReadTimeout(time.Minute))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for _, command := range commands {
		words := strings.Fields(command)
		reply, err = redis.DoContext(conn, ctx, words[0], redis.Args{}.AddFlat(words[1:])...)
		if err != nil {
			return nil, err
		}
	}
	return reply, nil
}

func (r redisDatabase) run(ctx context.Context, commands ...string) error {
	_, err := r.ask(ctx, r.InstancePort(), commands...)
	return err
}

func (r redisDatabase) readInfo(ctx context.Context) (redisinfo.Info, error) {
	text, err := redis.String(r.ask(ctx, r.InstancePort(), "INFO"))
	return redisinfo.Parse(text), err
}

func (r redisDatabase) isReplicated() bool { return len(r.Replicas.Members) > 1 }

// isStandby reports whether only the Sentinels may make the instance a primary: it follows a member, or has restarted as one.
func (r redisDatabase) isStandby(info redisinfo.Info) bool {
	if !info.IsReplica() {
		return false
	}
	followsNobody := info["master_port"] == "1"
	isMember := r.isReplicated() || stat.Exists(r.MemberFolder()) // a restored cluster may not know the set
	return info["master_host"] != "127.0.0.1" || (followsNobody && isMember)
}

func (r redisDatabase) Create(ctx context.Context) error { return r.run(ctx, "PING") }

func (r redisDatabase) Inspect(ctx context.Context) (Usage, error) {
	info, err := r.readInfo(ctx)
	if r.isStandby(info) {
		return Usage{IsStandby: true}, nil
	}
	if info.IsReplica() && !info.HasKeys() && !r.isReplicated() {
		return Usage{}, errors.New("it is empty, and waits for a restore")
	}
	return Usage{Bytes: parseCount(info["used_memory"]), MaxBytes: parseCount(info["maxmemory"]),
		Connections: parseCount(info["connected_clients"]), MaxConnections: parseCount(info["maxclients"]),
		OwnConnections: parseCount(info["connected_clients"]), PID: int(parseCount(info["process_id"])),
		IsFrozen: info.IsReplica() || info["min_slaves_good_slaves"] != ""}, err
}

func (r redisDatabase) Dump(ctx context.Context, former string, to io.Writer) error {
	if former != "" {
		return ReadFile(CopyPath(r.folder, r.Database, former), to)
	}
	return program{command: []string{"/usr/bin/redis-cli", "-p", strconv.Itoa(r.InstancePort()), "--rdb", "-"}, out: to,
		env: []string{"REDISCLI_AUTH=" + r.Password}}.run(ctx)
}

func (r redisDatabase) Try(ctx context.Context, load Load) error {
	return r.serveDump(ctx, load.Dump, func(context.Context, int) error { return nil })
}

// serveDump calls use once a scratch instance has loaded the dump, and verified its checksum.
func (r redisDatabase) serveDump(ctx context.Context, dump io.Reader, use func(ctx context.Context, port int) error) error {
	dump, magic, err := unpack(dump)
	if strings.HasPrefix(magic, "VALKEY") {
		return errors.New("this dump has the format of Valkey 9, which Redis cannot load; give the file that valkey-cli --rdb writes")
	}
	if !strings.HasPrefix(magic, "REDIS") {
		return cmp.Or(err, errors.New("this is not a dump of Redis; give an RDB file, as redis-cli --rdb writes it"))
	}
	return withScratch(r.folder, "redis", func(dir string, owner *syscall.Credential) error {
		file, err := os.OpenFile(filepath.Join(dir, "dump.rdb"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, copyErr := io.Copy(file, dump)
		port, err := findFreePort(ctx)
		err = cmp.Or(copyErr, err, file.Chmod(0o644), file.Close()) // only its owner enters the folder
		if err != nil {
			return err
		}
		settings := fmt.Sprintf("dir %q\nbind 127.0.0.1\nport %d\nrequirepass %s\nsave \"\"\nrepl-diskless-sync-delay 0\n",
			dir, port, r.Password)
		server := program{command: []string{spec.RedisProgram, "-"}, user: owner, in: strings.NewReader(settings)}
		return server.serveWhile(ctx, func(ctx context.Context) error {
			_, err := r.ask(ctx, port, "DBSIZE") // refused while it loads
			return err
		}, func(ctx context.Context) error { return use(ctx, port) })
	})
}

func findFreePort(ctx context.Context) (int, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	l, err := config.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	return l.Addr().(*net.TCPAddr).Port, l.Close()
}

func (r redisDatabase) Replace(ctx context.Context, load Load, nameFormer func() (string, error)) error {
	return r.serveDump(ctx, load.Dump, func(ctx context.Context, port int) error {
		err := r.saveFormer(ctx, nameFormer)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
		defer cancel()
		// Replicas that have lost their link are not promoted, so the former data does not return.
		err = r.run(ctx, "CONFIG SET tls-replication no masterauth "+r.Password, fmt.Sprint("REPLICAOF 127.0.0.1 ", port),
			"CLIENT KILL TYPE replica")
		if err == nil {
			err = await(ctx, func(ctx context.Context) error { return r.checkReplicated(ctx, port) })
		}
		if err != nil {
			return err
		}
		return r.Thaw(ctx)
	})
}

// checkReplicated also waits for the new append-only file. Until then, a restart would bring the former content back.
func (r redisDatabase) checkReplicated(ctx context.Context, port int) error {
	info, err := r.readInfo(ctx)
	isLinked := info["master_link_status"] == "up" && info["master_port"] == strconv.Itoa(port)
	if !isLinked || info["aof_rewrite_in_progress"]+info["aof_rewrite_scheduled"] != "00" ||
		info["aof_last_bgrewrite_status"] != "ok" {
		return cmp.Or(err, fmt.Errorf("the instance has not stored the dump; see: journalctl -u %s", r.Unit()))
	}
	return nil
}

func (r redisDatabase) saveFormer(ctx context.Context, nameFormer func() (string, error)) error {
	err := r.Freeze(ctx)
	if err != nil {
		return err
	}
	info, err := r.readInfo(ctx)
	if !info.HasKeys() && info["loading"] != "1" {
		return err
	}
	former, err := nameFormer()
	if err != nil {
		return err
	}
	return r.saveAs(ctx, former)
}

func (r redisDatabase) saveAs(ctx context.Context, former string) error {
	return WriteFile(CopyPath(r.folder, r.Database, former), func(to io.Writer) error { return r.Dump(ctx, "", to) })
}

func (r redisDatabase) Freeze(ctx context.Context) error {
	err := r.refuseStandby(ctx)
	if err != nil {
		return err
	}
	return r.run(ctx, "CONFIG SET min-replicas-to-write "+frozenReplicas)
}

func (r redisDatabase) refuseStandby(ctx context.Context) error {
	info, err := r.readInfo(ctx)
	if r.isStandby(info) {
		return errors.New("its primary has changed; repeat the command")
	}
	return err
}

func (r redisDatabase) Thaw(ctx context.Context) error {
	err := r.refuseStandby(ctx)
	if err == nil && r.isReplicated() {
		err = r.run(ctx, "CONFIG SET tls-replication yes")
	}
	if err != nil {
		return err
	}
	return r.run(ctx, "REPLICAOF NO ONE", "CONFIG SET min-replicas-to-write 0", "CONFIG REWRITE")
}

// Retire leaves the instance as the replica of nothing, until setup removes it. Its service then ends the clients' connections.
func (r redisDatabase) Retire(ctx context.Context, former string) error {
	err := r.saveAs(ctx, former)
	if err != nil {
		return err
	}
	return r.run(ctx, "REPLICAOF 127.0.0.1 1")
}

// SetLimits does nothing, because each project has an instance of its own.
func (r redisDatabase) SetLimits(context.Context, Limits) error { return nil }

func (r redisDatabase) AddExtension(context.Context, string) error {
	return errors.New("only PostgreSQL has extensions")
}

func (r redisDatabase) ListExtensions(context.Context) ([]string, error) { return nil, nil }

// ResetPassword does nothing, because the node has no other login.
func (r redisDatabase) ResetPassword(context.Context) error { return nil }

// Drop leaves the instance to setup, which has the right to remove it.
func (r redisDatabase) Drop(_ context.Context, former string) error {
	if former == "" {
		return nil
	}
	return os.RemoveAll(CopyPath(r.folder, r.Database, former))
}
