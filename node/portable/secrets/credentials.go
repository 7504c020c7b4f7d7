package secrets

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const storeNames = `DATABASE|DB|PG|POSTGRES(QL)?|MYSQL|MARIADB|MSSQL|SQL|MONGO(DB)?|REDIS|VALKEY|KV|AMQP|RABBITMQ|NATS|KAFKA|BROKER|` +
	`QUEUE|ELASTIC(SEARCH)?|OPENSEARCH|MEILI(SEARCH)?|CLICKHOUSE|COUCH(DB)?|INFLUX(DB)?|NEO4J|SUPABASE|TURSO`

var (
	publicNameRE = regexp.MustCompile(`^(VITE|REACT_APP|VUE_APP|GATSBY)_|(^|_)PUBLIC_`)
	// secretNameRE matches JWT_SECRET and SECRET_KEY_BASE, and settingNameRE then excuses TOKEN_TTL and KEY_PREFIX.
	secretNameRE  = regexp.MustCompile(`PASSWORD|PASSWD|PASSPHRASE|SECRET|TOKEN|APIKEY|CREDENTIAL|(^|_)(PASS|KEYS?|SALT)(_|$)|_PWD$`)
	settingNameRE = regexp.MustCompile(`PUBLISHABLE|(SITE|PARTITION|SORT|PRIMARY|CACHE|ROUTING)_KEY|EXPIR|` +
		`_(TTL|AGE|TIME|LIFETIME|DURATION|LENGTH|ROUNDS|NAME|HEADER|PREFIX|TYPE|ALGORITHM|ISSUER|AUDIENCE|URL|URI|ENDPOINT)$`)
	storeNameRE = regexp.MustCompile(`(^|_)(` + storeNames + `)(_|$)|WEBHOOK`)
	storeHostRE = regexp.MustCompile(`^((?:.*_)?(?:` + storeNames + `)_?)HOST(NAME)?$`)
	storeURLRE  = regexp.MustCompile(`\b(postgres(ql)?|mysql2?|mariadb|mssql|sqlserver|mongodb(\+srv)?|rediss?|valkeys?|amqps?|nats|` +
		`kafka|libsql|clickhouse|neo4j(\+s)?|bolt|prisma(\+postgres)?)(\+\w+)?://[^\s"'<>\\]+`)
	settingValueRE = regexp.MustCompile(`(?i)^(|true|false|yes|no|on|off|none|null|\d{1,5}[a-z]{0,2}|production|development|staging)$`)
)

// minUniqueLen is the length from which two equal values are one credential, whatever their names.
const minUniqueLen = 12

// These begin the identity of a database.
const storePrefix, filePrefix = "store at ", "file at "

// IsPublic reports whether bundlers put a variable of this name into the code that visitors get.
func IsPublic(name string) bool { return publicNameRE.MatchString(name) }

// ListCredentials returns what among some variables opens a database or an account: addresses of databases and queues, and passwords,
// tokens and keys. The variables that secret names are credentials whatever they are called.
func ListCredentials(variables map[string]string, secret []string) (found []api.Credential) {
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		for _, text := range listIdentities(name, variables, slices.Contains(secret, name)) {
			c := newCredential(name, text)
			c.IsGuess = !slices.Contains(secret, name) && !strings.HasPrefix(text, storePrefix) && !strings.HasPrefix(text, filePrefix)
			found = append(found, c)
		}
	}
	return found
}

// ListRemoteURLs returns the credentials of the database URLs in a text that has no variables. A URL on loopback is a developer's.
func ListRemoteURLs(name, text string) (found []api.Credential) {
	for _, raw := range storeURLRE.FindAllString(text, -1) {
		u, err := url.Parse(raw)
		if err == nil && strings.Contains(normalizeHost(u.Hostname()), ".") && !strings.Contains(raw, "${") {
			found = append(found, newCredential(name, identifyURL(u)))
		}
	}
	return found
}

// FindCommon returns the sorted names of the credentials that are also among the others.
func FindCommon(own, others []api.Credential) (names []string) {
	for _, c := range own {
		isSame := func(other api.Credential) bool {
			return other.Digest == c.Digest && (c.IsUnique || other.Name == c.Name)
		}
		if slices.ContainsFunc(others, isSame) {
			names = append(names, c.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func newCredential(name, text string) api.Credential {
	sum := sha256.Sum256([]byte(text))
	return api.Credential{Name: name, Digest: hex.EncodeToString(sum[:]), IsUnique: len(text) >= minUniqueLen}
}

// listIdentities returns texts that are equal for two variables which open the same thing, however those are written.
func listIdentities(name string, variables map[string]string, isSecret bool) []string {
	value, upper := strings.TrimSpace(variables[name]), strings.ToUpper(name)
	isReference := strings.Contains(value, "${")                  // each copy of a project fills in its own values
	isPublic := IsPublic(upper) && !storeURLRE.MatchString(value) // DATABASE_PUBLIC_URL is the address for clients from outside
	isNumber := strings.Trim(value, "0123456789") == "" && !strings.Contains(upper, "PASS")
	if ((isReference || isPublic || isNumber) &&
		!isSecret) ||
		value == spec.Masked ||
		settingValueRE.MatchString(value) {
		return nil
	}
	if group := storeHostRE.FindStringSubmatch(upper); group != nil {
		return []string{identifyParts(group[1], value, variables)}
	}
	isStore := storeNameRE.MatchString(upper)
	if file, isFile := cutFileURL(value); isStore && isFile {
		if !path.IsAbs(file) { // each copy of a project has its own folder
			return nil
		}
		return []string{filePrefix + path.Clean(file)}
	}
	u, err := url.Parse(strings.TrimPrefix(value, "jdbc:"))
	isURL := err == nil && u.Host != ""
	switch {
	case isURL && (isStore || storeURLRE.MatchString(value)):
		return append(listURLSecrets(value), identifyURL(u))
	case isSecret, secretNameRE.MatchString(upper) && !settingNameRE.MatchString(upper), storeURLRE.MatchString(value):
		return append(listURLSecrets(value), value)
	case isURL, isStore:
		return listURLSecrets(value)
	}
	return nil
}

// listURLSecrets leaves out a token that stands alone before the host, which is how Sentry writes its public key.
func listURLSecrets(value string) []string {
	return slices.DeleteFunc(listSecretParts(value), func(part string) bool { return strings.Contains(value, "//"+part+"@") })
}

func cutFileURL(value string) (file string, isFile bool) {
	for _, prefix := range []string{"file://", "file:", "sqlite://", "sqlite:"} {
		if file, found := strings.CutPrefix(value, prefix); found {
			return file, true
		}
	}
	return value, path.IsAbs(value) && slices.Contains([]string{".db", ".sqlite", ".sqlite3"}, path.Ext(value))
}

// identifyURL leaves out the user and the options, which do not change which data is reached.
func identifyURL(u *url.URL) string {
	name := strings.Trim(u.Path, "/")
	if strings.HasPrefix(u.Scheme, "postgres") {
		name = cmp.Or(name, u.User.Username())
	}
	return identifyStore(u.Hostname(), u.Port(), name) + strings.TrimPrefix(u.Query().Get("schema"), "public")
}

// identifyParts is for a database that is given as DB_HOST, DB_PORT and DB_NAME.
func identifyParts(prefix, host string, variables map[string]string) string {
	name := cmp.Or(variables[prefix+"NAME"], variables[prefix+"DATABASE"], variables[prefix+"DB"], variables[prefix+"DBNAME"])
	return identifyStore(host, variables[prefix+"PORT"], name)
}

func identifyStore(host, port, name string) string {
	if slices.Contains([]string{"5432", "3306", "1433", "27017", "6379", "5672", "4222"}, port) { // a URL may leave these out
		port = ""
	}
	if name == "0" { // the default of Redis
		name = ""
	}
	return storePrefix + normalizeHost(host) + ":" + port + "/" + name + "?"
}

func normalizeHost(host string) string {
	if host == "127.0.0.1" || host == "::1" {
		return "localhost"
	}
	return strings.ToLower(host)
}
