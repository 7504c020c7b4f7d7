package cli

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// optionLines holds valid and invalid app flags, with cases separated by "|" or a newline. Each case starts server.js, unless it names
// "binary" or "eco.json".
const optionLines = `
-name api|-n api|-name -x|-name all
-i 3|-i max|-i MAX|-i 0|-i 2000|-i many|-instances 2
-port 80|-port 80 -port 10.0.0.1:81|-port 53/udp|-port 0|-port x
-mode port|-mode cluster|-mode PORT|-mode clutser
-env A=1 -env B=x=y -env A=2|-env A=|-env production|-env A|-env =x
-secret-env A=1 -secret-env HOME|-secret-env NOWHERE|-secret-env =x
-cwd sub|-cwd nowhere|-cwd sub -watch|-cwd sub -o x.log
-interpreter prog|-interpreter none|-interpreter nowhere|-interpreter ./sub/bin
-node-args --inspect|-interpreter-args --a|-node-args '|-node-args --x binary
-order stop-first|-order start-first|-order stop_first|-order sto-first
-wait-ready|-wait-ready=false|-wait-ready=maybe
-watch-time 5s|-watch-time 0|-watch-time false|-watch-time -1
-listen-timeout 3000|-listen-timeout 0|-listen-timeout 2d
-drain-timeout 1m|-drain-timeout 0s
-kill-timeout 1h|-k 1500|-k soon|-kill-timeout 0
-namespace shop|-namespace -x
-user www|-uid 33|-u www -user app|-user a/b|-manages-cluster
-group www|-gid 33|-group a/b
-execute-command|-x -i 1|-x -i 1 -order start-first|-x -mode port -i 1|-x -mode cluster|-x -i 1 binary
-stop-signal int|-stop-signal SIGHUP|-stop-signal kill
-shutdown-with-message|-no-treekill|-no-treekill=false
-instance-var SLOT|-instance-var 1x|-increment-var PORT|-increment-var a-b
-filter-env AWS_* -filter-env HOME|-filter-env *
-max-memory-restart 300M|-max-memory-restart 0|-max-memory-restart much
-cron-restart @daily|-cron @hourly|-c @weekly|-cron 0|-cron never|-cron 1
-cron @daily -no-autorestart|-cron @daily -no-autorestart -i 1|-cron @daily -no-autorestart -mode port|-cron @daily -no-autorestart binary
-watch|-watch=false|-ignore-watch tmp -watch|-ignore-watch '
-watch-delay 4|-watch-delay 4s|-watch-delay 0|-watch-delay 0s|-watch-delay x
-no-retry|-no-confine|-move-streams|-move-streams=false|-no-autostart|-no-autorestart|-no-autorestart=x
-source-map-support|-source-map-support -node-args --x|-source-map-support=false|-source-map-support -interpreter prog|-source-map-support binary
-stop-exit-codes 0,42|-stop-exit-codes ,7|-stop-exit-codes -1|-stop-exit-codes x
-max-restarts 3|-max-restarts 0|-max-restarts 1.0
-no-autorestart -timeout 30m|-timeout 30m|-timeout 3600|-overlap replace|-overlap queue
-min-uptime 5000|-min-uptime 0|-restart-delay 100|-restart-delay 0|-restart-delay x
-exp-backoff-restart-delay 200ms|-exp-backoff-restart-delay x
-health /ok|-health tcp|-health ok
-merge-logs|-disable-logs
-output a.log|-o /var/a.log|-o ~/a.log|-error b.log|-e b.log|-log c.log|-l /dev/null|-o /dev/null|-o null
-time|-log-date-format YYYY|-time -log-date-format YYYY|-log-date-format YYYY -time|-log-date-format false
-log-type json|-log-type raw|-log-type jsno
-policy round_robin|-policy Least-Connections|-policy roundRobin|-policy hsah|-policy best
-concurrency 4|-concurrency 0|-max-connections 9|-max-connections 4.0|-soft-limit 3|-soft-limit 3 -max-connections 2
-queue 10|-queue 0|-queue -1|-queue-timeout 2s|-queue-timeout 0|-slow-start 30s|-slow-start 0
-limit-connections 9|-limit-connections 0|-limit-per-client 2|-limit-per-client x
-proxy-protocol|-proxy-protocol -port 80 -trusted-proxy 10.0.0.0/8 -trusted-proxy ::1|-trusted-proxy 10.0.0.0/8
-send-proxy v2|-send-proxy V1|-send-proxy 2|-send-proxy 3|-send-proxy false|-send-proxy v2 -mode cluster
-total 1|-total 1 -i 1|-total 1 -mode port|-total 0|-total 3 -pinned|-pinned
-on-node a,b -on-node c|-on-zone z|-on-tag disk=ssd -on-tag x=|-on-tag disk
-env production -env A=1|-secret-env HOME=|-on-node ,|-on-tag a=1 -on-tag a=2|-port 80 -port 80|-port 53/udp -proxy-protocol|-proxy-protocol=false|-total 5000
-health /a -health tcp|-health tcp -health /a|-stop-exit-codes 1 -stop-exit-codes 2|-ignore-watch a -ignore-watch b|-log-date-format YYYY -time=false
-kill-timeout NaN|-watch-delay Inf|-watch-delay NaN|-interpreter node -x binary|-interpreter node -source-map-support binary|-x -mode port binary
-x -no-autostart -i 1 -total 1|-merge-logs -o a-1.log|-cwd sub -interpreter ./sub/bin|-queue 100000
-host shop.example.com -host *.Example.com|-host https://a.b/|-host Bücher.example|-host a..b|-path /api/ -path /b|-path api|-protocol http|-protocol tcp -host a.b|-protocol ftp
-tls off -host a.b|-tls none|-sticky cookie -path /|-sticky yes|-root public -host a.b|-root public|-max-body 10M -host a.b|-max-body much|-max-body 10M
-tls passthrough -host a.b|-tls passthrough|-tls passthrough -host a.b -path /a|-access-log -host a.b|-access-log|-compress -protocol http|-compress|-spa|-response-timeout 10m -host a.b|-response-timeout 0 -host a.b
-rate-limit 100/m -host a.b|-rate-limit 50/10s -host a.b|-rate-limit 10r/s -host a.b|-rate-limit 100 -host a.b|-rate-limit 5/m
-serves true -mode port -port 80|-serves true -port 80|-connect 5433 -port 80
-one-primary -serves true -mode port -port 80 -total 1|-one-primary -port 80|-serves redis-primary -mode port -port 80 -i 2
-no-own-port -host a.b|-no-own-port|-own-port -host a.b|-no-own-port -own-port -host a.b
-cache -host a.b|-cache
-caller blog -caller wiki -host a.b
-assets /assets/=dist/assets -assets /=out -host a.b|-assets /a=b|-assets dist -host a.b|-assets a=b -host a.b|-assets /a= -host a.b
-assets /a=b -assets /a/=c -host a.b|-assets /a/../b=c -host a.b
-keep-assets 7d|-keep-assets 0|-keep-assets 91d|-keep-assets long|-keep-assets 7|-keep-assets off
-wave 1|-wave 25%|-wave 0|-wave 101%
-maintenance-page down.html -host a.b|-client-ca none.pem -host a.b|-trusted-proxy 10.0.0.0/8 -host a.b
-header X-Frame-Options:DENY -header X-Powered-By: -host a.b|-header X -host a.b|-header X:y|-request-header X-A:b -host a.b|-request-header Host: -host a.b|-strip-path -host a.b -path /api
-allow 10.0.0.0/8,::1 -allow all -host a.b|-allow home -host a.b|-deny 10.0.0.1 -host a.b|-deny 10.0.0.1|-basic-auth ann:secret -basic-auth bob:x -host a.b|-basic-auth none -host a.b
-redirect /old=/new -redirect /blog/*=https://b.c/* -host a.b|-redirect /old -host a.b|-redirect /old=/old -host a.b
eco.json -env production|eco.json -env staging|eco.json -namespace -x|eco.json -watch -ignore-watch a|eco.json -user a/b
eco.json -log-type x|eco.json -stop-exit-codes x|eco.json -node-args '|eco.json -i many|eco.json -max-restarts x|eco.json -cwd nowhere|eco.json -k soon`

// A golden file records, for every app flag, the keys it changes or the error it causes, with and without an app file.
func TestOptions(t *testing.T) {
	term, f := cluster(t, none)
	files(t, term)
	var b strings.Builder
	record := func(title, line string, plain spec.App) {
		f.started = nil
		term.run(t, "start "+line)
		b.WriteString(title + "\n")
		for message := range strings.Lines(term.errs.String()) {
			if strings.HasPrefix(message, "meshnode: ") || strings.HasPrefix(message, "warning: ") {
				b.WriteString("  " + message)
			}
		}
		for _, s := range f.started {
			for _, d := range spec.Diff(plain, s.App) {
				fmt.Fprintf(&b, "  %s: %s\n", d.Key, d.To)
			}
		}
	}
	plain := func(word string) spec.App {
		f.started = nil
		term.run(t, "start "+word)
		return f.started[0].App
	}
	script, program, fromFile := plain("server.js"), plain("binary"), plain("eco.json -only mailer")
	lines := strings.FieldsFunc(optionLines, func(r rune) bool { return r == '|' || r == '\n' })
	for _, line := range lines {
		switch {
		case strings.HasPrefix(line, "eco.json "):
			record(line, line+" -only mailer", fromFile)
		case strings.HasSuffix(line, " binary"):
			record(line, line, program)
		default:
			record(line, line+" server.js", script)
		}
	}
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	appfile.NewFlags(fs)
	fs.VisitAll(func(f *flag.Flag) {
		i := slices.IndexFunc(lines, func(line string) bool { return line == "-"+f.Name || strings.HasPrefix(line, "-"+f.Name+" ") })
		if i < 0 {
			t.Errorf("no line begins with -%s", f.Name)
			return
		}
		record("eco.json "+lines[i], "eco.json -only mailer "+lines[i], fromFile)
	})
	golden(t, "options", strings.ReplaceAll(b.String(), term.dir, "/here"))
}
