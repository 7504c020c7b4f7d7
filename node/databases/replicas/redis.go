package replicas

import (
	"path/filepath"

	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/redisinfo"
)

// ListSharedSettings returns those that a replica of Redis takes from its primary, because apps rely on them.
func ListSharedSettings() []string {
	return []string{"maxmemory", "maxmemory-policy", "maxclients", "notify-keyspace-events", "appendfsync"}
}

// HasLostFiles reports whether a Redis on this server would start without the data that it has now.
func HasLostFiles(d api.Database, info redisinfo.Info) bool {
	hasLostLog := info["aof_enabled"] == "1" && !stat.MayExist(filepath.Join(d.Folder(), "appendonlydir"))
	return hasLostLog || !stat.MayExist(d.SettingsFile())
}
