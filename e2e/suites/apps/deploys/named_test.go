package deploys

import (
	"testing"

	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// These tests show that no command drops or switches what the user has not named.

func TestSecondHostKeepsTheFirst(t *testing.T) {
	p, _ := newProject(t, 1, shopApp+", hosts: [shop.test], tls: off")
	expectHosts := func(want map[string]bool) {
		t.Helper()
		for host, isServed := range want {
			got, err := traffic.AskSite(t.Context(), p.Lab, p.N.URL(80, "/"), host)
			if (got == "1") != isServed {
				t.Errorf("%s answers %q, %v", host, got, err)
			}
		}
	}
	p.Release("1", 0, "-settle", "0")
	project.ExpectText(t, p.N.Must("change", "shop", "-host", "customer.test"), "also keeps its host shop.test")
	p.Release("1", 0, "-settle", "0")
	expectHosts(map[string]bool{"shop.test": true, "customer.test": true})
	p.N.Must("change", "shop", "-host", "shop.test-")
	expectHosts(map[string]bool{"shop.test": false, "customer.test": true})
	p.N.Must("change", "shop", "-host", "")
	p.Release("1", 0, "-settle", "0")
	expectHosts(map[string]bool{"shop.test": true, "customer.test": false})
}

func TestEnvironmentIsNotSwitchedUnasked(t *testing.T) {
	p, _ := newProject(t, 1, shopApp+", env_production: { GREETING: live }, env_staging: { GREETING: test }")
	p.Release("1", 0, "-env", "production", "-settle", "0")
	project.ExpectText(t, p.Release("2", 2, "-env", "staging"), "runs with -env production", "deploy -stage staging", "-switch-env")
	p.ExpectAnswer(3000, "/", "1live")
	p.Release("2", 0, "-env", "staging", "-switch-env")
	p.ExpectAnswer(3000, "/", "2test")
}

func TestDeletedAppGetsItsSecretsBack(t *testing.T) {
	p, _ := newProject(t, 1, shopApp)
	p.Release("1", 0, "-settle", "0", "-secret-env", "GREETING=key")
	project.ExpectText(t, p.N.Must("delete", "shop"), "GREETING", "delete -secrets shop")
	p.Release("2", 0, "-settle", "0")
	p.Release("3", 0, "-settle", "0")
	awaitAnswer(p, 3000, "3key")

	t.Log("the printed command")
	p.N.Must("delete", "shop")
	p.N.Must("delete", "-secrets", "shop")
	p.Release("4", 0, "-settle", "0")
	awaitAnswer(p, 3000, "4")
}

func TestAppThatLeavesItsFileStops(t *testing.T) {
	p, _ := newProject(t, 1, shopApp, mailerApp)
	p.Release("1", 0, "-settle", "0")
	p.N.Must("change", "shop", "-only", "mailer", "-secret-env", "GREETING=key")
	p.Apps(shopApp)
	project.ExpectText(t, p.Release("2", 0, "-settle", "0"), "mailer: is no longer in the file, and is stopped")
	p.N.Must("start", "all")
	p.N.Must("stop", "shop/*")
	p.N.Must("start", "shop/*")
	awaitAnswer(p, 3000, "2")
	suite.AwaitOutput(t, p.N, "stopped", "list", "mailer")

	t.Log("it returns with its secret")
	p.Apps(shopApp, mailerApp)
	p.Release("3", 0, "-settle", "0")
	awaitAnswer(p, 3001, "3key")
}
