package services

import (
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"
)

// pgbenchRoute is a network path from the client's server to PostgreSQL on another server.
type pgbenchRoute struct {
	name, target string
	proxyCPU     func() time.Duration
	rates, costs []float64 // per round: queries a second, and proxy CPU microseconds per query
}

func (r *pgbenchRoute) measure(b *testing.B, d *debianLab) {
	b.Helper()
	before := r.proxyCPU()
	out := d.sh(2, "pgbench -n -S -c 4 -T 1 'user=postgres dbname=shop "+r.target+"'")
	cpu := r.proxyCPU() - before
	m := regexp.MustCompile(`(?s)actually processed: (\d+).*tps = (\d+)`).FindStringSubmatch(out)
	if m == nil {
		b.Fatal(out)
	}
	queries, _ := strconv.ParseFloat(m[1], 64)
	rate, _ := strconv.ParseFloat(m[2], 64)
	r.rates, r.costs = append(r.rates, rate), append(r.costs, float64(cpu.Microseconds())/queries)
}

// startTCPProxy starts HAProxy on a server, and returns a function for its CPU time.
func startTCPProxy(b *testing.B, d *debianLab, host int, name, lines string) func() time.Duration {
	b.Helper()
	d.write(host, name+".cfg", "global\n maxconn 100\nlisten db\n mode tcp\n"+lines)
	d.sh(host, "haproxy -D -f "+name+".cfg -p "+name+".pid")
	return func() time.Duration {
		ticks, err := strconv.Atoi(d.sh(host, `awk '{print $14 + $15}' /proc/$(cat `+name+`.pid)/stat`))
		if err != nil {
			b.Fatal(err)
		}
		return time.Duration(ticks) * 10 * time.Millisecond
	}
}

// BenchmarkPostgres runs pgbench -S over each route in turn. One iteration is one round.
func BenchmarkPostgres(b *testing.B) {
	d := newDebianLab(b, 2, "haproxy")
	db := d.Host(1).IP
	d.startDebianPostgres(1)
	d.sh(1, `echo 'host all all samenet scram-sha-256' >>/etc/postgresql/15/main/pg_hba.conf
		pg_conftool 15 main set listen_addresses '*'
		pg_ctlcluster 15 main restart
		pgbench -q -i -s 5 -h 127.0.0.1 -U postgres shop
		meshnode start -n db -connect 127.0.0.1:5432 -on-node h1 -port 127.0.0.1:5432`)
	d.sh(1, "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -keyout db.pem.key -out db.pem")
	haproxy := startTCPProxy(b, d, 2, "plain", "bind 127.0.0.1:5000\nserver db "+db+":5432")
	far := startTCPProxy(b, d, 1, "far", "bind :5002 ssl crt db.pem\nserver db 127.0.0.1:5432")
	near := startTCPProxy(b, d, 2, "near", "bind 127.0.0.1:5001\nserver db "+db+":5002 ssl verify none ciphersuites TLS_AES_128_GCM_SHA256")
	none := func() time.Duration { return 0 }
	nodes := func() time.Duration { return d.nodes[0].CPU() + d.nodes[1].CPU() }
	routes := []*pgbenchRoute{
		{name: "direct", target: "sslmode=disable host=" + db, proxyCPU: none},
		{name: "direct with TLS", target: "sslmode=require host=" + db, proxyCPU: none},
		{name: "HAProxy", target: "sslmode=disable host=127.0.0.1 port=5000", proxyCPU: haproxy},
		{name: "two HAProxy, TLS", target: "sslmode=disable host=127.0.0.1 port=5001", proxyCPU: func() time.Duration { return near() + far() }},
		{name: "meshnode", target: "sslmode=disable host=127.0.0.1", proxyCPU: nodes},
	}
	for b.Loop() {
		for _, r := range routes {
			r.measure(b, d)
		}
	}
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	for _, r := range routes {
		b.Logf("%-16s %6.0f queries/s (%.0f to %.0f), %.2f of direct; proxy CPU %.1f us a query",
			r.name, median(r.rates), slices.Min(r.rates), slices.Max(r.rates), median(r.rates)/median(routes[0].rates), median(r.costs))
	}
	b.Log("load average: " + d.sh(1, "cat /proc/loadavg"))
}
