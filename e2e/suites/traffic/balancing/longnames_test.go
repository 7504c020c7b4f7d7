package balancing

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/traffic"
)

// Server h1 forwards to the right app on h2, although the app names are 400 bytes long and differ only in the last character.
func TestLongestNamesCrossServers(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	nodes[0].Must("set", "http_port=8080")
	name := func(last string) string { return strings.Repeat("𠮷", 99) + last }
	onH2 := fixture.AppKeys{"nodes": []string{"h2"}}
	apps := fixture.NewStaticSites(t, 2, fixture.AppKeys{"on": onH2})
	apps[0]["name"], apps[1]["name"], apps[1]["listen"] = name("𠀋"), name("𠂢"), 8081
	delete(apps[1], "hosts")
	delete(apps[1], "tls")
	_, pythonErr := exec.LookPath("python3")
	if pythonErr == nil {
		apps = append(apps,
			fixture.AppKeys{"name": name("𠂤"), "script": lab.App(t, "udp.py"), "instances": 1, "listen": "8125/udp", "on": onH2})
	}
	nodes[0].Must("apply", fixture.WriteAppFile(t, apps))
	for port, host := range map[int]string{8080: "s0.test", 8081: ""} {
		lab.Eventually(t, 15*time.Second, func() error {
			return traffic.CheckAnswer(t, l.Client(true), nodes[0].URL(port, "/no/file"), host, "hello")
		})
	}
	if pythonErr == nil {
		traffic.UDPResponder(t, traffic.DialUDP(t, l, nodes[0], 8125))
	}
}
