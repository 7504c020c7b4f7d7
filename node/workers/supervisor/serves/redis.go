package serves

import (
	"context"
	"errors"
	"net"
	"strings"

	"github.com/gomodule/redigo/redis"

	"meshnode/node/portable/config/certfile"
	"meshnode/node/portable/text/redisinfo"
)

type redisSession struct {
	conn     redis.Conn
	isMember bool // of a set that "db replicate" has made
}

// connectRedis connects to Redis or a Sentinel. An unneeded password is not an error, because Sentinels often have none.
func connectRedis(ctx context.Context, dial certfile.DialFunc, addr, user, password string) (redisSession, error) {
	conn, err := redis.DialContext(ctx, "tcp", addr, redis.DialContextFunc(dial))
	if err != nil || password == "" {
		return redisSession{conn: conn}, err
	}
	credentials := redis.Args{}
	if user != "" {
		credentials = credentials.Add(user)
	}
	_, err = redis.DoContext(conn, ctx, "AUTH", credentials.Add(password)...)
	if err != nil && !strings.Contains(err.Error(), "without any password") && !strings.Contains(err.Error(), "no password is set") {
		conn.Close()
		return redisSession{}, err
	}
	return redisSession{conn: conn}, nil
}

func (s redisSession) queryRole(ctx context.Context) (instanceInfo, error) {
	text, err := redis.String(redis.DoContext(s.conn, ctx, "INFO"))
	if err != nil {
		return instanceInfo{}, err
	}
	info := redisinfo.Parse(text)
	out := instanceInfo{runID: info["run_id"], port: info["tcp_port"]}
	switch {
	case info["role"] == "":
		return instanceInfo{}, errors.New("INFO names no role")
	case info["role"] != "master":
		out.replica, out.readOnlyReason = true, "it is a replica"
		out.replication.isDetached = info["master_link_status"] == "down" && info["master_sync_in_progress"] != "1"
	case info["loading"] == "1":
		out.loading = true
	case s.isMember:
		out.announced, err = s.queryAnnounced(ctx)
	}
	return out, err
}

// queryAnnounced returns the address by which the Sentinels know the instance.
func (s redisSession) queryAnnounced(ctx context.Context) (string, error) {
	settings, err := redis.StringMap(redis.DoContext(s.conn, ctx, "CONFIG", "GET", "replica-announce-*"))
	return net.JoinHostPort(settings["replica-announce-ip"], settings["replica-announce-port"]), err
}

func (s redisSession) close() { s.conn.Close() }
