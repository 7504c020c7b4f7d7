package spec

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func numbered(format string, n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprintf(format, i+1))
	}
	return out
}

func keyed[V any](keys []string, v V) map[string]V {
	out := make(map[string]V)
	for _, k := range keys {
		out[k] = v
	}
	return out
}

func validSite() App {
	a := valid()
	a.Web.Hosts, a.Bundle = []string{"a.test", "*.b.test"}, Bundle{Name: strings.Repeat("a", 64), Project: "p"}
	return a
}

func TestNumberLimits(t *testing.T) {
	for limit, paths := range map[int]string{
		86400: "Timeouts.Listen Timeouts.Drain Timeouts.Kill Timeouts.Watch- Restart.MinUptime Restart.Delay Restart.Backoff " +
			"Restart.WatchDelay Health.Interval Health.Timeout Health.Hang- Balance.QueueTimeout Balance.SlowStart Web.ResponseTimeout-",
		1000:    "Health.Fall Health.Rise Logs.Keep Balance.Margin- Balance.ZoneMargin-",
		1 << 20: "Balance.Concurrency Balance.MaxConnections Balance.SoftLimit Wave.Workers",
		1 << 30: "Restart.Max Clients.Connections Clients.PerClient", 1 << 50: "Web.MaxBody", 65536: "Balance.Queue-", 64: "Balance.Draws",
		100: "Wave.Percent", 1024: "Placement.Total", 4096: "Process.Limits.CPU", 90 * 86400: "Web.Assets.Keep-",
	} {
		for path := range strings.FieldsSeq(paths) {
			path, mayBeNegative := strings.CutSuffix(path, "-")
			for n, want := range map[int]bool{-1: mayBeNegative, 0: true, limit: true, limit + 1: false} {
				a := validSite()
				v := reflect.ValueOf(&a).Elem()
				for name := range strings.SplitSeq(path, ".") {
					v = v.FieldByName(name)
				}
				fill(v, n)
				equal(t, fmt.Sprint(path, " accepts ", n), a.Validate() == nil, want)
			}
		}
	}
}

func TestSizeLimits(t *testing.T) {
	x := func(n int) string { return strings.Repeat("x", n) }
	at := func(a *App, l Location) { a.Web.Locations = map[string]Location{"/a": l} }
	for i, tt := range []struct {
		limit int
		set   func(*App, int)
	}{
		{16, func(a *App, n int) { a.Listen = numbered(":%d", n) }},
		{256, func(a *App, n int) { a.Web.Hosts = numbered("h%d", n) }},
		{256, func(a *App, n int) { a.Web.Paths = numbered("/%d", n) }},
		{63, func(a *App, n int) { a.Web.Hosts = []string{x(n) + ".test"} }},
		{253, func(a *App, n int) { a.Web.Hosts = []string{strings.Repeat("a.", 120) + x(n-240)} }},
		{256, func(a *App, n int) { a.Web.Locations = keyed(numbered("/%d", n), Location{}) }},
		{32, func(a *App, n int) { a.Web.Locations = keyed(numbered("*.%d", n), Location{}) }},
		{16, func(a *App, n int) { a.Web.Assets.Folders = keyed(numbered("/%d", n), "/d") }},
		{100, func(a *App, n int) { a.Web.Rules.Headers = numbered("A: %d", n) }},
		{8192, func(a *App, n int) { a.Web.Rules.RequestHeaders = []string{"A:" + x(n-2)} }},
		{1024, func(a *App, n int) { a.Web.Rules.Allow = numbered("fd00::%d", n) }},
		{1024, func(a *App, n int) { a.Web.Rules.Deny = numbered("fd00::%d", n) }},
		{1024, func(a *App, n int) { a.Web.Rules.Users = keyed(numbered("u%d", n), "p") }},
		{253, func(a *App, n int) { a.Web.Rules.Users = map[string]string{"u": x(n)} }},
		{64, func(a *App, n int) { a.Web.Rules.ErrorPages = keyed(numbered("4%02d", n), "/p") }},
		{2048, func(a *App, n int) { a.Web.Redirects = []Redirect{{"/a", "/" + x(n-1), 301}} }},
		{65535, func(a *App, n int) { at(a, Location{Port: n}) }},
		{1 << 50, func(a *App, n int) { at(a, Location{MaxBody: int64(n), ResponseTimeout: -1}) }},
		{86400, func(a *App, n int) { at(a, Location{ResponseTimeout: float64(n)}) }},
		{86400, func(a *App, n int) { at(a, Location{RateLimit: Rate{1, float64(n)}}) }},
		{1 << 20, func(a *App, n int) { a.Web.RateLimit = Rate{n, 0.001} }},
		{64, func(a *App, n int) { a.Bundle.SharedPaths = numbered("d%d", n) }},
		{256, func(a *App, n int) { a.Placement.Nodes = numbered("h%d", n) }},
		{256, func(a *App, n int) { a.Placement.Tags = keyed(numbered("t%d", n), "") }},
		{256, func(a *App, n int) { a.Restart.IgnoreWatch = numbered("%d", n) }},
		{256, func(a *App, n int) { a.Restart.StopExitCodes = make([]int, n) }},
		{64, func(a *App, n int) { a.Process.Group = x(n) }},
		{128, func(a *App, n int) { a.Process.Environment = x(n) }},
		{5, func(a *App, n int) { a.Balance = Balance{MaxConnections: 5, SoftLimit: n} }},
		{1 << 30, func(a *App, n int) { a.Logs.FileBytes = uint64(n) }},
		{0, func(a *App, n int) { a.Logs.FileBytes = uint64(64<<10 - n) }},
		{15, func(a *App, n int) {
			a.Mode, a.Service.Serves = ModePort, "redis-sentinel m "+strings.Join(numbered("h%d", n), " ")
		}},
	} {
		for _, n := range []int{tt.limit, tt.limit + 1} {
			a := validSite()
			tt.set(&a, n)
			if err := a.Validate(); (err == nil) != (n == tt.limit) {
				t.Errorf("case %d with %d, limit %d: got %v", i, n, tt.limit, err)
			}
		}
	}
}

func TestAcceptedWords(t *testing.T) {
	for _, tt := range []struct {
		good, bad string // words separated by commas
		set       func(*App, string)
	}{
		{"a_b.test,*.c.test", "A.test,a..b,-a,a.*.b,a.test", func(a *App, s string) { a.Web.Hosts = append(a.Web.Hosts, s) }},
		{"/,/a*,=/a", "a,/a?,/a#,/%41,/a b,//,/a/..,/./a,/z", func(a *App, s string) { a.Web.Paths = []string{"/z", s} }},
		{"/,/a*,=/a,*.css *.js,.git", "/a/,/a*b,/a?,admin,*,a/b.c,*.a  *.b", func(a *App, s string) {
			a.Web.Locations = map[string]Location{s: {Off: LocationOffKeys()}}
		}},
		{"deny", "port", func(a *App, s string) { a.Web.Locations = map[string]Location{"/a": {Off: []string{s}}} }},
		{"all,::1", "x,fe80::1%a", func(a *App, s string) {
			a.Web.Locations = map[string]Location{"/a": {Rules: Rules{Deny: []string{s}}}}
		}},
		{"400,599,4xx,5xx", "399,600,3xx", func(a *App, s string) { a.Web.Rules.ErrorPages = map[string]string{s: "/p"} }},
		{"/p", "p", func(a *App, s string) { a.Web.Rules.ErrorPages = map[string]string{"404": s} }},
		{"ann", ",a:b", func(a *App, s string) { a.Web.Rules.Users = map[string]string{s: "p"} }},
		{"Host: a", "Host:,+Host: a,Host: a/b,TE: x,Meshnode-A: b,A: $host", func(a *App, s string) {
			a.Web.Rules.RequestHeaders, a.Web.Rules.Headers = []string{s}, []string{"Host:"}
		}},
		{"/a /b,/a/* /ab,/a /a/b,a.test/* https://x.b.test/*,/* https://c.test/*,x.b.test/a /b",
			"/z /b,/a /a?x,/a /a#x,/a/* /a/b,/* https://A.test:1/*,/ http://a.test,c.test/a /b,/a* /b,/a b,/a //b,/a https://,/a/../c /b",
			func(a *App, s string) {
				from, to, _ := strings.Cut(s, " ")
				a.Web.Redirects = []Redirect{{"/z", "/y", 308}, {from, to, 303}}
			}},
		{"/r", "r", func(a *App, s string) { a.Web.Root = s }},
		{"/r", "r", func(a *App, s string) { a.Web.MaintenancePage = s }},
		{"/r", "r", func(a *App, s string) { a.Logs.Err = s }},
		{"/r", "r", func(a *App, s string) { a.Logs.Both = s }},
		{"/r", "r", func(a *App, s string) { a.Web.Assets.Folders = map[string]string{"/a": s} }},
		{"/a,/a/", "a,/a*,/a//b", func(a *App, s string) { a.Web.Assets.Folders = map[string]string{s: "/d"} }},
		{"auto,manual,off,passthrough", "on", func(a *App, s string) { a.Web.TLS = TLSMode(s) }},
		{"none,address,cookie", "ip", func(a *App, s string) { a.Web.Sticky = Sticky(s) }},
		{"least_load,round_robin,least_connections,random,hash", "x", func(a *App, s string) { a.Balance.Policy = Policy(s) }},
		{"up,a/bc,..a", ",.,..,../a,/a,c/,a,a/b,a/b/c", func(a *App, s string) { a.Bundle.SharedPaths = []string{"a/b", s} }},
		{"/@releases", "/@release,/@release/a", func(a *App, s string) { a.Dir, a.Bundle = s, Bundle{} }},
		{"auto", "off", func(a *App, s string) {
			a.Web.TLS, a.Web.ClientCA = TLSMode(s), "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n"
		}},
		{"redis-primary,redis-sentinel m ::1 h:1,http://h:$PORT/a,curl http://h,U=x://h c",
			" ,redis-primary x,redis-sentinel m,redis-sentinel m h h,redis-sentinel m h/,tcp://h",
			func(a *App, s string) { a.Mode, a.Workers, a.Service.Serves = ModeSocket, 1, s }},
	} {
		for want, words := range map[bool]string{true: tt.good, false: tt.bad} {
			for word := range strings.SplitSeq(words, ",") {
				a := validSite()
				tt.set(&a, word)
				if err := a.Validate(); (err == nil) != want {
					t.Errorf("%q of %q: got %v, want accepted = %v", word, words, err, want)
				}
			}
		}
	}
}

func TestSettingsThatNeedEachOther(t *testing.T) {
	for i, tt := range []struct {
		want string // a part of the error; empty if there is none
		set  func(*App)
	}{
		{"", func(a *App) { a.Service.Serves = "mysql-primary" }},
		{"add serves", func(a *App) { a.Service.OnePrimary = true }},
		{"of its own", func(a *App) { a.Service = Service{Serves: "mysql-primary"} }},
		{"of its own", func(a *App) { a.Service, a.Workers, a.Placement.Total = Service{Serves: "x", OnePrimary: true}, 1, 2 }},
		{"", func(a *App) { a.Service, a.Placement.Total = Service{Serves: "mysql-primary"}, 1 }},
		{"set mode: port", func(a *App) { a.Service, a.Mode = Service{Serves: "x"}, ModeAuto }},
		{"connect: the app has no address", func(a *App) { a.Listen = nil }},
		{"only TCP", func(a *App) { a.Listen = []string{":1/udp"} }},
		{"only TCP", func(a *App) { a.Service.Connect += "/udp" }},
		{"as host:port", func(a *App) { a.Service.Connect = "0.0.0.0:2" }},
		{"runs no program", func(a *App) { a.WaitReady = true }},
		{"runs no program", func(a *App) { a.Mode = ModeSocket }},
		{"runs no program", func(a *App) { a.Command = []string{"node"} }},
		{"use serves", func(a *App) { a.Health.TCP = true }},
		{"use serves", func(a *App) { a.Health.Path = "/" }},
		{"loopback", func(a *App) { a.Web.Hosts, a.Service.Connect = []string{"a"}, "10.0.0.1:2" }},
		{"on.node", func(a *App) { a.Listen = []string{":2"} }},
		{"", func(a *App) { a.Listen, a.Placement.Zone = []string{":2"}, "z" }},
		{"", func(a *App) { a.Listen, a.Placement.Tags = []string{":2"}, map[string]string{"a": "b"} }},
		{"standby", func(a *App) { a.Listen, a.Placement.Nodes, a.Service.Serves = []string{":2"}, []string{"a", "b"}, "x" }},
		{"", func(a *App) { a.Listen, a.Placement.Nodes, a.Service.Serves = []string{":2"}, []string{"a"}, "x" }},
		{"placement.pinned", func(a *App) { a.Placement.Pinned = true }},
		{"web.own_port", func(a *App) { a.Web.OwnPortClosed = true }},
		{"web.tls", func(a *App) { a.Web.TLS = TLSPassthrough }},
		{"protocol tcp", func(a *App) { a.Web = Web{Protocol: ProtocolTCP, Hosts: []string{"a"}} }},
		{"sticky has no effect", func(a *App) { a.Web.Sticky = StickyCookie }},
		{"", func(a *App) { a.Web.Protocol, a.Clients.TrustedProxies = ProtocolHTTP, []string{"::1"} }},
	} {
		a := valid()
		a.Mode, a.Command, a.Listen, a.Service.Connect = ModePort, []string{Self, Placeholder}, []string{":1"}, "127.0.0.1:2"
		tt.set(&a)
		if err := a.Validate(); (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("case %d: got %v, want %q", i, err, tt.want)
		}
	}
}

func TestNormalSettingValues(t *testing.T) {
	// "a>b" means that a is kept as b, and a word alone is refused.
	for key, cases := range map[string]string{
		SettingForward: "tls> plain>plain x", SettingIdle: "0> 1s>1s 60m>1h0m0s 999ms 5", SettingHTTPPort: "80> 443>443 0 65536",
		SettingHTTPSPort: "443> 65535>65535 x", SettingDeployRate: "10> 0>0 011>11 -1 x", SettingTargetLoad: "60%> 10>10 90%>90 9 91",
		SettingEmail: "a@b.c>a@b.c a@b", SettingCA: "https://a.test/d>https://a.test/d http://a.test", "drain/h": "x>x", "other": "x",
	} {
		for c := range strings.FieldsSeq(cases) {
			in, want, ok := strings.Cut(c, ">")
			if got, err := NormalSetting(key, in); got != want || (err == nil) != ok {
				t.Errorf("%s %s: got %q, %v", key, c, got, err)
			}
		}
	}
	for ttl, want := range map[int64]bool{0: false, 1: true, 30 * 86400: true, 30*86400 + 1: false} {
		equal(t, fmt.Sprint("token of seconds ", ttl), Token{Made: 5, Expires: 5 + ttl, Uses: 1000}.Validate() == nil, want)
	}
}
