package trial

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/secrets/secretfile"
	"meshnode/node/portable/text/plaintext"
)

const (
	maxScannedBytes = 64 << 10
	maxPrivateFiles = 1000
	maxLinkedTrees  = 100
	secretKey       = `(?i)(password|passwd|[_"']pass|secret|(secret|private)[_-]?(access_?)?key)['"]?[ \t]*[:=][ \t]*`
)

var (
	contentNameRE  = regexp.MustCompile(`\.(html?|css|map|md|svg|png|jpe?g|gif|webp|avif|ico|woff2?|ttf|otf|mp[34]|webm|pdf|wasm)$`)
	programNameRE  = regexp.MustCompile(`\.(php\d?|phtml|py|rb|cgi|go|rs|java|kt|cs|exs?|jsp|aspx?)$`)
	databaseNameRE = regexp.MustCompile(`\.(sqlite3?|db3?|sql|dump|rdb|mdb|accdb|duckdb|bson)(-wal|\.gz|\.bak)?$`)
	secretNameRE   = regexp.MustCompile(`(^|/)(secrets?|credentials|passwords)\.(json|ya?ml|toml|ini|txt)$|\.tfstate$`)
	scriptNameRE   = regexp.MustCompile(`\.[cm]?[jt]s$`)
	dataNameRE     = regexp.MustCompile(`\.(json|ya?ml|toml|ini|conf|cfg|properties)$`)
	settingsNameRE = regexp.MustCompile(`^(\w+\.)?(config|(app)?settings|env|secrets?|credentials|users|db|database)[./]`)
	languageDirRE  = regexp.MustCompile(`(^|/)_?(locales?|i18n|lang\w*|translations?)/`)

	executableRE = regexp.MustCompile(`^(\x7fELF|#!.*\b(node|bun|deno|python|ruby|perl|php))`)
	serverCodeRE = regexp.MustCompile(`\b(Bun|Deno)\.serve\(|\bcreate(Secure)?Server\(|\.listen\([\s{+]*` +
		`(\d\d|[\w.]*(?i:port)\b|process\.env)|` +
		`(from|require\()\s*['"](npm:)?(express|fastify|koa|hono|elysia|@hapi/hapi|pg|mysql2?|mongodb|mongoose|nodemailer)['"/]|` +
		`\bexports\.handler\s*=|\bexport (default )?(async )?(function|const) (handler|onRequest\w*)\b[^\n]*\b(req|request|context)\b`)
	quotedSecretRE = regexp.MustCompile(secretKey + `['"][^\s'"]+['"]`)
	// Outside of settings, a plain word after "password" is more likely the label of a form.
	randomSecretRE = regexp.MustCompile(secretKey + `['"]?[a-z][\w+/!@#-]*[\d_-][\w+/!@#=-]*['"]?\s*([,}\n]|$)`)
	databaseURLRE  = regexp.MustCompile(`\b(postgres(ql)?|mysql|mongodb(\+srv)?|rediss?|amqps?|smtps?)://[^\s:/]*:[^\s@/]+@`)
)

// findPrivateFiles lists the programs, databases and secrets that the site would serve, also through symbolic links.
func (s staticSite) findPrivateFiles(files []bundle.File) (faults []api.TrialFault, err error) {
	trees := []string{s.resolveLinks(s.Root)}
	for i := 0; i < min(len(trees), maxLinkedTrees); i++ {
		for _, file := range files {
			name := strings.TrimPrefix(file.Path, trees[i]+"/")
			switch {
			case !contains(trees[i], file.Path) || strings.Contains("/"+name, "/node_modules/") || !secretfile.MayServe(name):
			case file.Link != "":
				target := s.resolveLinks(file.Path)
				if !slices.ContainsFunc(trees, func(tree string) bool { return contains(tree, target) }) {
					trees = append(trees, target)
				}
			case file.Mode.IsRegular() && len(faults) < maxPrivateFiles:
				kind, err := s.classifyFile(strings.ToLower(name), file)
				if err != nil {
					return nil, err
				} else if kind != "" {
					faults = append(faults, api.TrialFault{Kind: kind, Path: file.Path})
				}
			}
		}
	}
	return faults, nil
}

func contains(tree, name string) bool { return tree == "." || isWithin(name, tree) }

// classifyFile returns why a file is private, or "". name is its path within the site, in lower case.
func (s staticSite) classifyFile(name string, file bundle.File) (api.FaultKind, error) {
	isScript, isSettings := scriptNameRE.MatchString(name), settingsNameRE.MatchString(name)
	isSettings = isSettings ||
		(!s.IsBuilt && !isScript && settingsNameRE.MatchString(path.Base(name)))
	// Libraries and a build's chunks often quote or include a server's code without being one.
	isForBrowser := isScript && !strings.Contains(name, "server.") && !strings.HasPrefix(name, "server/") &&
		(strings.HasSuffix(name, ".min.js") ||
			(strings.Contains(name, "/") && (s.IsBuilt || file.Size > maxScannedBytes)))
	switch {
	case isForBrowser || contentNameRE.MatchString(name) || path.Base(name) == "thumbs.db":
		return "", nil
	case programNameRE.MatchString(name):
		return api.FaultProgram, nil
	case databaseNameRE.MatchString(name):
		return api.FaultDatabase, nil
	case secretNameRE.MatchString(name):
		return api.FaultSecret, nil
	}
	text, err := s.read(file.Path, maxScannedBytes)
	if strings.HasPrefix(string(text), "SQLite format 3\x00") {
		return api.FaultDatabase, nil
	}
	// A build's data files are the content of its pages.
	isData := dataNameRE.MatchString(name) &&
		!languageDirRE.MatchString(name) &&
		(isSettings || !s.IsBuilt)
	text = plaintext.ToUTF8(text)
	switch {
	case executableRE.Match(text) || (isScript && serverCodeRE.Match(text)):
		return api.FaultProgram, nil
	case isSettings &&
		(isData || isScript) &&
		quotedSecretRE.Match(text), isData && randomSecretRE.Match(text),
		(isData || (isScript && !s.IsBuilt)) &&
			databaseURLRE.Match(text):
		if !secretfile.IsPrivate(name, text) { // which no site serves
			return api.FaultSecret, nil
		}
	}
	return "", err
}
