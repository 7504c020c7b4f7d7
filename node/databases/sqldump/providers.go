package sqldump

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Hosted services put objects of their own into a database, and these often need extensions that only they have.
var (
	providerExtensionRE = regexp.MustCompile(`^(?:pg_graphql|supabase_vault|pgsodium|pg_net|pgjwt|supautils|wrappers|index_advisor|` +
		`neon\w*|aws_\w+|rds_tools|aiven_extras|google_\w+|azure\w*|pgaadauth)$`)
	providerSchemaRE = regexp.MustCompile(`^(?:_heroku|heroku_ext|neon|neon_migration|aiven_extras|aws_commons|aws_s3)$`)
	supabaseSchemaRE = regexp.MustCompile(`^(?:auth|storage|_?realtime|vault|graphql(?:_public)?|pgsodium(?:_masks)?|extensions|` +
		`supabase_\w+|net|pgbouncer)$`)
	supabaseRE = regexp.MustCompile(`^CREATE SCHEMA "?graphql_public|^CREATE EXTENSION .*supabase_vault|OWNER TO "?supabase_\w+"?;$`)
	// userKeyRE matches a foreign key to Supabase's users, whom a dump of only the app's schemas lacks.
	userKeyRE      = regexp.MustCompile(`^ALTER TABLE .*\s+ADD CONSTRAINT .* REFERENCES "?auth"?\."?users"?\(`)
	providerRoleRE = regexp.MustCompile(`^(?:anon|authenticated|authenticator|service_role|dashboard_user|supabase_\w+)$`)
	// providerLoginRE matches the policies for Supabase's own API, whose users never were the app's role.
	providerLoginRE = regexp.MustCompile(`\bauth"?\."?(?:uid|jwt|role|email)"?\(`)

	qualifiedRE = regexp.MustCompile(`(` + name + `)\.` + name)
	triggerRE   = regexp.MustCompile(`(?s)^CREATE (?:OR REPLACE )?TRIGGER .* EXECUTE (?:FUNCTION|PROCEDURE) (.*)`)
	policyRE    = regexp.MustCompile(`^(CREATE POLICY (` + name + `) ON (` + name + `(?:\.` + name + `)?)(?: AS (\w+))?(?: FOR \w+)?)` +
		`(?: TO (` + name + `(?:, ` + name + `)*))?`)
)

// ShowsSupabase reports whether only a dump from Supabase has this statement.
func (s Statement) ShowsSupabase() bool {
	return s.Rows == nil && supabaseRE.MatchString(s.SQL[:min(len(s.SQL), 300)])
}

// BelongsToProvider reports whether the statement is about a provider's object. Supabase's schemas have names that any app may use.
func (s Statement) BelongsToProvider(isSupabase bool) bool {
	if s.FindExtension() != "" {
		return providerExtensionRE.MatchString(s.FindExtension())
	}
	firstLine, _, _ := strings.Cut(s.SQL, "\n")
	if s.AddsRows() { // its values may look like names
		firstLine = subjectRE.FindString(s.SQL)
	}
	for _, text := range []string{strings.ReplaceAll(firstLine, "pg_catalog.", ""), findGroup(triggerRE, s.SQL, 1)} {
		schema := unquote(findGroup(qualifiedRE, text, 1))
		if providerSchemaRE.MatchString(schema) || (isSupabase && supabaseSchemaRE.MatchString(schema)) {
			return true
		}
	}
	return false
}

// RefersToProviderUsers reports whether the statement adds a foreign key to the table of Supabase's users.
func (s Statement) RefersToProviderUsers() bool { return userKeyRE.MatchString(s.SQL) }

// Policy is a statement of the kind CreatePolicy.
type Policy struct {
	SQL, Name, Table string
	roles            []string // empty for all
	isRestrictive    bool
}

// ParsePolicy is for a statement of the kind CreatePolicy.
func (s Statement) ParsePolicy() Policy {
	match := policyRE.FindStringSubmatch(s.SQL)
	p := Policy{SQL: s.SQL, Name: match[2], Table: match[3], isRestrictive: match[4] == "RESTRICTIVE"}
	for role := range strings.SplitSeq(match[5], ", ") {
		if role != "" && !strings.EqualFold(role, "public") {
			p.roles = append(p.roles, unquote(role))
		}
	}
	return p
}

// Describe names the policy.
func (p Policy) Describe() string {
	return fmt.Sprintf("the policy %.65s on %.130s for %.130s", p.Name, p.Table, cmp.Or(strings.Join(p.roles, ", "), "all roles"))
}

// IsDispensable reports whether the policy needs the provider's objects, and the app would see no more rows without it.
func (p Policy) IsDispensable(isSupabase bool, guarded []string) bool {
	needsProvider := providerLoginRE.MatchString(p.SQL) || Statement{SQL: p.SQL}.BelongsToProvider(isSupabase)
	return needsProvider && (!p.isRestrictive || !slices.Contains(guarded, p.Table))
}

// AdaptPolicies turns another server's policies into ones for the single role of a project, so that it sees no more than any one role did.
// guarded are the tables whose policies may have been meant for the app. Unless isSupabase, a function like auth.uid() is the app's own.
func AdaptPolicies(all []Policy, isSupabase bool) (kept, leftOut []Policy, guarded []string) {
	roles := make(map[string]bool)
	isOpen := make(map[string]bool)
	for _, p := range all {
		for _, role := range slices.DeleteFunc(slices.Clone(p.roles), providerRoleRE.MatchString) {
			roles[role] = true
		}
		if len(p.roles) == 0 && !p.isRestrictive {
			isOpen[p.Table] = true
		}
	}
	for _, p := range all {
		hasAppRole := slices.ContainsFunc(p.roles, func(role string) bool { return roles[role] })
		isForProvider := isSupabase && providerLoginRE.MatchString(p.SQL)
		mayBeForApp := hasAppRole || (len(p.roles) == 0 && !isForProvider)
		if mayBeForApp && !slices.Contains(guarded, p.Table) {
			guarded = append(guarded, p.Table)
		}
		revealsNoMore := p.isRestrictive || (len(roles) == 1 && !isOpen[p.Table])
		switch {
		case len(p.roles) == 0:
			kept = append(kept, p)
		case hasAppRole && revealsNoMore:
			p.SQL = policyRE.ReplaceAllString(p.SQL, "${1}")
			kept = append(kept, p)
		default:
			leftOut = append(leftOut, p)
		}
	}
	return kept, leftOut, slices.DeleteFunc(guarded, func(table string) bool { return isReadByAll(table, all) })
}

// isReadByAll reports whether the policies of a table hide no row. Forcing them would only stop the app's writes.
func isReadByAll(table string, all []Policy) (isOpen bool) {
	for _, p := range all {
		if p.Table != table {
			continue
		}
		if p.isRestrictive {
			return false
		}
		if len(p.roles) == 0 && strings.HasSuffix(p.SQL, " FOR SELECT USING (true);") {
			isOpen = true
		}
	}
	return isOpen
}
