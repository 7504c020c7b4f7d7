package secrets

import (
	"slices"
	"strings"
	"testing"
)

func parseWords(line string) map[string]string { return ParseEnviron(strings.Fields(line)) }

func TestCommonCredentialsAreFound(t *testing.T) {
	for _, c := range []struct{ production, stage, want string }{
		{"DATABASE_URL=postgres://a:pw@db.example.com/shop", "DATABASE_URL=postgres://a:pw@db.example.com/shop", "DATABASE_URL"},
		{"DATABASE_URL=postgres://a:pw@db.example.com/shop", "PG=postgresql://b:other@DB.example.com:5432/shop?ssl=true", "PG"},
		{"DATABASE_URL=postgres://a@db.example.com/shop", "DB_HOST=db.example.com DB_NAME=shop", "DB_HOST"},
		{"REDIS_URL=redis://localhost", "CACHE=redis://127.0.0.1:6379/0", "CACHE"},
		{"DATABASE_URL=file:/srv/shop.db", "DB_PATH=/srv/shop.db", "DB_PATH"},
		{"STRIPE_KEY=sk_live_0123456789", "PAYMENT_TOKEN=sk_live_0123456789", "PAYMENT_TOKEN"},
		{"DB_PASSWORD=short1", "DB_PASSWORD=short1", "DB_PASSWORD"},
		{"DATABASE_PUBLIC_URL=postgres://db.example.com/a", "DATABASE_PUBLIC_URL=postgres://db.example.com/a", "DATABASE_PUBLIC_URL"},

		{"DATABASE_URL=postgres://a@db.example.com/shop", "DATABASE_URL=postgres://a@db.example.com/staging", ""},
		{"DATABASE_URL=postgres://a@db.example.com/shop", "DATABASE_URL=postgres://a@db.example.com/shop?schema=staging", ""},
		{"REDIS_URL=redis://localhost", "REDIS_URL=redis://localhost/1", ""},
		{"DATABASE_URL=file:./shop.db", "DATABASE_URL=file:./shop.db", ""},
		{"MAX_TOKENS=128000 PARTITION_KEY=tenant", "MAX_TOKENS=128000 PARTITION_KEY=tenant", ""},
		{"DB=${DATABASE_URL}", "DB=${DATABASE_URL}", ""},
		{"DB_PASSWORD=short1", "API_KEY=short1", ""},
		{"TOKEN_TTL=seven-days KEY_PREFIX=shop-cache-x", "TOKEN_TTL=seven-days KEY_PREFIX=shop-cache-x", ""},
		{"NEXT_PUBLIC_MAPS_KEY=0123456789abcdef", "NEXT_PUBLIC_MAPS_KEY=0123456789abcdef", ""},
		{"API=https://api.example.com SENTRY_DSN=https://0123456789ab@o1.example.com/2",
			"API=https://api.example.com SENTRY_DSN=https://0123456789ab@o1.example.com/2", ""},
	} {
		got := FindCommon(ListCredentials(parseWords(c.stage), nil), ListCredentials(parseWords(c.production), nil))
		if !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%s beside %s: got %q, want %q", c.stage, c.production, got, c.want)
		}
	}
}

func TestSecretVariableIsACredentialUnderAnyName(t *testing.T) {
	variables := parseWords("LICENCE=0123456789abcdef")
	if len(ListCredentials(variables, nil)) != 0 || len(ListCredentials(variables, []string{"LICENCE"})) != 1 {
		t.Error("only the secret variable should count")
	}
}

func TestRemoteURLsInAFile(t *testing.T) {
	found := ListRemoteURLs("config.json", `{"dev": "mongodb://localhost/shop", "live": "mongodb+srv://a:pw@c0.example.com/shop"}`)
	production := ListCredentials(parseWords("MONGO=mongodb+srv://c0.example.com/shop LOCAL=mongodb://localhost/shop"), nil)
	if len(found) != 1 || len(FindCommon(found, production)) != 1 {
		t.Errorf("got %v", found)
	}
}
