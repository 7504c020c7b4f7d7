package spec

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
)

// Exposure is a warning that an app opens a well-known service port on all addresses.
type Exposure struct{ What, Remedy string }

// Exposures lists the service ports that the app opens to the network. bind is the default host. Datagrams strips a "/udp" suffix.
func (a App) Exposures(bind string) []Exposure {
	if a.Stopped {
		return nil
	}
	var out []Exposure
	for _, addr := range a.Addresses() {
		addr, _ = Datagrams(addr)
		host, port, err := net.SplitHostPort(addr)
		if err != nil || !isAnyHost(cmp.Or(host, bind)) || serviceName(port) == "" {
			continue
		}
		e := Exposure{
			What: fmt.Sprintf("%s: port %s (%s) is open to the network on every server, "+
				"and the program may take outside clients for local ones",
				a.Name, port, serviceName(port)),
			Remedy: fmt.Sprintf("set its port to 127.0.0.1:%s, which only the servers of the cluster reach", port),
		}
		if !slices.Contains(out, e) {
			out = append(out, e)
		}
	}
	return out
}

// IsLocalService reports whether the app's TCP addresses (Streams) are all loopback and include a well-known service port.
func (a App) IsLocalService() (known bool) {
	for _, addr := range Streams(a.Listen) {
		host, port, _ := net.SplitHostPort(addr)
		if !isLoopback(host) {
			return false
		}
		known = known || serviceName(port) != ""
	}
	return known
}

// IsServicePort reports whether a port is the default of a well-known service.
func IsServicePort(port uint16) bool { return serviceName(strconv.Itoa(int(port))) != "" }

// serviceName returns the service that uses port by default, or "". Ports that web apps often use are omitted.
func serviceName(port string) string {
	return map[string]string{
		"1433": "SQL Server", "1521": "Oracle", "2181": "ZooKeeper", "2379": "etcd", "3306": "MySQL", "4222": "NATS",
		"5432": "PostgreSQL", "5433": "PostgreSQL", "5672": "RabbitMQ", "5984": "CouchDB", "6379": "Redis", "6432": "PgBouncer",
		"7687": "Neo4j", "7700": "Meilisearch", "9042": "Cassandra", "9092": "Kafka", "9200": "Elasticsearch",
		"11211": "Memcached", "26257": "CockroachDB", "26379": "Redis Sentinel", "27017": "MongoDB",
	}[port]
}
