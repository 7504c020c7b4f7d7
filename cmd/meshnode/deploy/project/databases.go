package project

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

// ListDotenvFiles returns the files that frameworks read in production, the one that wins first.
func ListDotenvFiles() []string {
	return []string{".env.production.local", ".env.local", ".env.production", ".env"}
}

// ReadEnvFile returns the variables of a file, which need not exist.
func ReadEnvFile(dir, name string) map[string]string {
	return secrets.ParseEnvFile([]byte(ReadText(dir, name)))
}

// FindDotenvURL returns the file that sets the engine's variable, or "". isRemote is false for what looks like a developer's database.
func FindDotenvURL(dir string, e spec.Engine) (file string, isRemote bool) {
	for _, name := range ListDotenvFiles() {
		if value := ReadEnvFile(dir, name)[e.Variable()]; value != "" {
			u, err := url.Parse(value)
			return name, err == nil && strings.Contains(u.Hostname(), ".") && !strings.HasPrefix(u.Hostname(), "127.")
		}
	}
	return "", false
}

var (
	postgresVariableRE = regexp.MustCompile(`^PG|POSTGRES|DATABASE|(^|_)DB_`)
	redisVariableRE    = regexp.MustCompile(`REDIS|VALKEY|^KV_`)
	prismaPostgresRE   = regexp.MustCompile(`provider\s*=\s*"postgres`)
)

// FindIdleClient returns a package of the app that needs the engine, unless a variable tells it of a database. old is the app as it runs.
func FindIdleClient(root string, app, old spec.App, e spec.Engine) string {
	clients, variableRE := "pg pg-promise postgres slonik pg-boss graphile-worker @mikro-orm/postgresql", postgresVariableRE
	if e == spec.Redis {
		clients, variableRE = "bullmq bull bee-queue connect-redis ioredis iovalkey redis @fastify/redis", redisVariableRE
	}
	variables := maps.Collect(maps.All(app.Env))
	maps.Copy(variables, app.Process.SecretEnv)
	for name, value := range variables {
		isReference := strings.Contains(value, spec.ReferencePrefix(e.Variable()))
		if variableRE.MatchString(name) &&
			!isReference &&
			(value != spec.Masked || old.SetsVariable(name)) {
			return ""
		}
	}
	_, isRemote := FindDotenvURL(app.Dir, e)
	if isRemote || app.IsFileServer() {
		return ""
	}
	p := readSources(root, app)
	for _, client := range strings.Fields(clients) {
		if slices.Contains(p.Packages, client) {
			return client
		}
	}
	if e == spec.Postgres && prismaPostgresRE.MatchString(p.PrismaSchema) {
		return "Prisma"
	}
	return ""
}
