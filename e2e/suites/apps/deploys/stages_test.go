package deploys

import (
	"strings"
	"testing"

	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
)

const (
	liveURL    = "postgres://shop:pw@db.example.com/shop"
	stagingURL = "postgres://shop:pw@db.example.com/staging"
)

// recordURL makes the step record the database that it would migrate. It reads .env as a shell does, above the variables.
func recordURL(p *project.Project) {
	p.Write("migrate.sh", `[ ! -e .env ] || . ./.env; echo "${DATABASE_URL##*/}" >>`+p.Notes+"/runs")
}

func TestStageGetsNothingOfProduction(t *testing.T) {
	const step = "name: shop, script: migrate.sh, autorestart: false"
	for name, giveURL := range map[string]func(p *project.Project){
		"env file": func(p *project.Project) {
			p.Write(".env", "DATABASE_URL="+liveURL+"\n")
			commitAll(p)
		},
		"app file": func(p *project.Project) { p.Apps(step + ", env: { DATABASE_URL: '" + liveURL + "' }") },
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := newProject(t, 1, step)
			recordURL(p)
			giveURL(p)
			p.Release("1", 0, "-settle", "0")
			project.ExpectText(t, p.Release("2", 2, "-stage", "qa"), "would get production's DATABASE_URL", "-secret-env", "-shared-env")
			otherSpelling := strings.Replace(liveURL, ".com", ".com:5432", 1) + "?sslmode=require"
			project.ExpectText(t, p.Release("2", 2, "-stage", "qa", "-secret-env", "DATABASE_URL="+otherSpelling),
				"production's DATABASE_URL")
			p.ExpectRuns("shop")

			p.Release("2", 0, "-stage", "qa", "-settle", "0", "-secret-env", "DATABASE_URL="+stagingURL)
			p.Release("3", 0, "-stage", "qa", "-settle", "0")
			p.ExpectRuns("shop staging staging")

			p.Release("4", 0, "-stage", "demo", "-settle", "0", "-shared-env", "DATABASE_URL")
			p.Release("5", 0, "-stage", "demo", "-settle", "0")
			p.Release("6", 2, "-stage", "demo", "-shared-env", "DATABASE_URL-")
			p.ExpectRuns("shop staging staging shop shop")
		})
	}
}

func TestStageReadsItsOwnEnvFile(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, script: migrate.sh, autorestart: false")
	recordURL(p)
	p.Write(".env", "DATABASE_URL="+liveURL+"\n")
	p.Write(".env.qa", "DATABASE_URL="+stagingURL+"\n")
	p.Release("1", 0, "-settle", "0")
	p.Release("1", 0, "-stage", "qa", "-settle", "0")
	p.Release("2", 0, "-settle", "0")
	p.ExpectRuns("shop staging shop")
}

func TestLaterChangesKeepAStageApart(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, script: server.js, hosts: [shop.test], tls: off, rollout: { watch: 100ms }")
	p.Release("1", 0, "-settle", "0", "-secret-env", "DATABASE_URL="+liveURL)
	p.Release("1", 0, "-stage", "qa", "-settle", "0", "-secret-env", "DATABASE_URL="+stagingURL)
	project.ExpectText(t, p.N.Run("change", "shop-qa", "-env", "OTHER="+liveURL), "would get production's OTHER")
	project.ExpectText(t, p.N.Run("change", "shop", "-env", "OTHER="+stagingURL), "would get the DATABASE_URL of the stage's shop-qa")
	p.N.Must("change", "shop-qa", "-shared-env", "OTHER", "-env", "OTHER="+liveURL)

	t.Log("a stopped stage")
	p.N.Must("stop", "shop-qa")
	p.N.Must("change", "shop-qa", "-env", "THIRD="+liveURL)
	project.ExpectText(t, p.N.Run("start", "shop-qa"), "would get production's THIRD")
	project.ExpectText(t, p.N.Run("reload", "shop-qa"), "would get production's THIRD")
	p.N.Must("change", "shop-qa", "-env", "THIRD-")

	t.Log("a build on this machine")
	p.Write("prisma/.env", "DATABASE_URL="+liveURL+"\n")
	build := `echo "build:${DATABASE_URL-unset}" >>` + p.Notes + "/runs"
	p.Release("2", 0, "-stage", "qa", "-settle", "0", "-build-on", "here", "-build", build)
	p.ExpectRuns("build:")
}

func TestStageOfAProjectWithAnotherName(t *testing.T) {
	p, _ := newProject(t, 1)
	fixture.RunShell(t, p.Dir, "rm meshnode.yaml")
	p.Write("package.json", `{"name": "web", "scripts": {"start": "node server.js"}}`)
	p.Write(".env", "DATABASE_URL="+liveURL+"\n")
	commitAll(p)
	p.Release("1", 0, "-project", "shop", "-host", "shop.test", "-tls", "off", "-settle", "0")
	project.ExpectText(t, p.Release("2", 2, "-stage", "qa"), "would get production's DATABASE_URL")
}

func TestStageFollowsTheHostOfAFlag(t *testing.T) {
	p, _ := newProject(t, 1, "name: shop, script: server.js, instances: 1, rollout: { watch: 0 }")
	p.Release("1", 0, "-settle", "0", "-host", "shop.test")
	for _, version := range []string{"2", "3"} {
		p.Release(version, 0, "-settle", "0", "-stage", "qa")
		expectSite(p, "qa.shop.test", "/", version)
	}
}
