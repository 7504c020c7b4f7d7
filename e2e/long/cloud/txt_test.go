package cloud

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab/nameserver"

	"golang.org/x/net/dns/dnsmessage"

	"meshnode/e2e/support/fixture"
)

// runTXTHook runs txt.js through the script that the manual shows.
func (c *cloud) runTXTHook(action, name, value string) ([]byte, error) {
	page, err := os.ReadFile("../../../docs/certificates.md")
	script := regexp.MustCompile("#!/bin/sh[^`]+").Find(page)
	if script == nil {
		c.T.Fatalf("the page has no script: %v", err)
	}
	replacer := strings.NewReplacer("hetzner", c.mock.name, "example.com", c.mock.zone, "...", "mock-token", "/opt/cloud", cloudExamples)
	program := filepath.Join(c.T.TempDir(), "txt")
	fixture.WriteExecutable(c.T, program, []byte(replacer.Replace(string(script))), 0o755)
	command := c.Host(1).Command(program, action, name, value)
	command.Env = c.env
	return command.CombinedOutput()
}

func (m *cloudMock) txtValues(name string) string {
	return strings.ReplaceAll(strings.Join(m.values(name, "TXT"), " "), `"`, "")
}

// resolveAliases serves a chain of CNAMEs, a CNAME loop and a wildcard.
func resolveAliases(q dnsmessage.Question) []dnsmessage.ResourceBody {
	target := map[string]string{"_acme-challenge.shop.test.": "step.other.test.", "step.other.test.": "Shop.acme.example.com.",
		"_acme-challenge.loop.test.": "_acme-challenge.loop.test."}[q.Name.String()]
	if strings.HasSuffix(q.Name.String(), ".wild.example.com.") {
		target = "balancer.other.test."
	}
	if target == "" {
		return nil
	}
	return []dnsmessage.ResourceBody{&dnsmessage.CNAMEResource{CNAME: dnsmessage.MustNewName(target)}}
}

func TestCloudTXT(t *testing.T) {
	eachCloud(t, cloudAPIs(), func(c *cloud) {
		const name = "_acme-challenge.example.com"
		c.Host(1).NameServer(c.ClientIP())
		nameserver.Start(c.T, c.Lab, c.ClientIP(), resolveAliases)
		txt := func(action, value string) ([]byte, error) { return c.runTXTHook(action, name, value) }
		for _, step := range [][3]string{{"add", "-a", "-a"}, {"add", "b", "-a b"}, {"add", "b", "-a b"},
			{"remove", "-a", "b"}, {"remove", "-a", "b"}, {"remove", "b", ""}} {
			if out, err := txt(step[0], step[1]); err != nil {
				c.T.Fatalf("%v: %v: %s", step, err, out)
			}
			c.mock.withLock(func() { // the change is complete when the program ends
				if got := c.mock.txtValues(name); got != step[2] || (step[0] == "add" && time.Now().Before(c.mock.inSync)) {
					c.T.Errorf("after %v the provider has %q, and is in sync in %s", step, got, time.Until(c.mock.inSync))
				}
			})
		}
		c.mock.withLock(func() { c.mock.deny = true })
		out, err := txt("add", "c")
		if err == nil || strings.Count(string(out), "\n") != 1 || !strings.Contains(string(out), c.mock.denied.code) {
			c.T.Errorf("with wrong credentials: %v: %s", err, out)
		}
	})
}

func TestCloudTXTFollowsCNAME(t *testing.T) {
	eachCloud(t, cloudAPIs(), func(c *cloud) {
		c.Host(1).NameServer(c.ClientIP())
		nameserver.Start(c.T, c.Lab, c.ClientIP(), resolveAliases)
		c.mock.withLock(func() { c.mock.records = []cloudRecord{{-1, "other.example.com", "TXT", `"v"`}} })
		for name, target := range map[string]string{"_acme-challenge.shop.test": "shop.acme.example.com",
			"_acme-challenge.wild.example.com": "_acme-challenge.wild.example.com"} {
			for _, step := range [][2]string{{"add", "v"}, {"remove", ""}} {
				out, err := c.runTXTHook(step[0], name, "v")
				c.mock.withLock(func() {
					if err != nil || c.mock.txtValues(target) != step[1] || c.mock.txtValues("other.example.com") != "v" {
						c.T.Errorf("%s %s: %v: %s; records: %v", step[0], name, err, out, c.mock.records)
					}
				})
			}
		}
		if out, err := c.runTXTHook("add", "_acme-challenge.loop.test", "v"); err == nil ||
			!strings.Contains(string(out), "remove the loop") {
			c.T.Errorf("with a loop: %v: %s", err, out)
		}
	})
}
