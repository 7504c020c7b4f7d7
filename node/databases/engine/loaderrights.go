package engine

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"meshnode/node/databases/sqldump"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// This file finishes a load with the dump's policies, grants and settings.

var missingRoleRE = regexp.MustCompile(`^role "(.+)" does not exist$`)

// execWithRoles makes the roles that a statement of meshnode's own dump names, if this instance lacks them. They cannot log in.
func (l *loader) execWithRoles(ctx context.Context, text string, exec func(context.Context, string) error) error {
	for ; ; l.newRoles++ {
		err := exec(ctx, text)
		refusal, _ := errors.AsType[*pgconn.PgError](err)
		if l.newRoles == maxNewRoles || findCode(err) != undefinedObject || !missingRoleRE.MatchString(refusal.Message) {
			return err
		}
		role := missingRoleRE.FindStringSubmatch(refusal.Message)[1]
		err = l.run(ctx, `create role "`+strings.ReplaceAll(role, `"`, `""`)+`"`)
		if err != nil {
			return err
		}
		if l.socket == spec.PostgresSocketFolder {
			l.Report(fmt.Sprintf("the role %.80q is new on this server; it has its grants, but no password", role))
		}
	}
}

// renameOwner is for the dump of another database, such as production's in a stage.
func (l *loader) renameOwner(text string) string {
	if l.owner == "" || !l.keepsRoles() {
		return text
	}
	return regexp.MustCompile(`\b((?:TO|FROM|ROLE|,) )`+regexp.QuoteMeta(l.owner)+`\b`).ReplaceAllString(text, "${1}"+l.Name)
}

// skipRefusal lists what PostgreSQL has refused, and returns any other error.
func (l *loader) skipRefusal(s sqldump.Statement, err error) error {
	if findCode(err) == "" {
		return err
	}
	l.leaveOut(s.Describe())
	return nil
}

// applyGrant opens the database itself to other roles only if it is the dumped one.
func (l *loader) applyGrant(ctx context.Context, s sqldump.Statement) error {
	if l.keepsRoles() && s.FindGrantee() == (api.Database{Name: l.owner}).ReaderName() { // each database admits its own
		return nil
	}
	text, isOnDatabase := s.RenameDatabase(l.database)
	opensOtherDatabase := isOnDatabase && !l.IsOwn && l.owner != l.Name
	if !l.keepsRoles() || opensOtherDatabase {
		l.leaveOut(s.Describe())
		return nil
	}
	return l.skipRefusal(s, l.execWithRoles(ctx, l.renameOwner(text), l.exec))
}

func (l *loader) applySetting(ctx context.Context, s sqldump.Statement) error {
	setting := s.FindSetting()
	target := "database " + l.database
	switch {
	case setting.Name == `"`+roleSettingsMark+`"`:
		return l.applyRoleSettings(ctx, strings.Trim(setting.Value, "'"))
	case setting.Role == l.owner && l.owner != "":
		target = "role " + l.Name + " in " + target
	case setting.Role != "":
		target = "role " + setting.Role + " in " + target
	}
	text := fmt.Sprintf("alter %s set %s to %s", target, setting.Name, setting.Value)
	err := l.exec(ctx, text)
	if findCode(err) != "" && l.IsOwn && s.PrecedesObjects { // only a superuser can have set it
		err = l.execWithRoles(ctx, text, l.runOneAsSuperuser)
	}
	return l.skipRefusal(s, err)
}

// runOneAsSuperuser uses the extended protocol, which refuses a second statement.
func (l *loader) runOneAsSuperuser(ctx context.Context, text string) error {
	conn, err := l.connect(ctx, superuser, superuser)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return conn.ExecParams(ctx, text, nil, nil, nil, nil).Read().Err
}

func (l *loader) applyRoleSettings(ctx context.Context, mark string) error {
	var settings []string
	text, _ := hex.DecodeString(mark)
	_ = json.Unmarshal(text, &settings) // the project can have changed the mark
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		literal, err := l.conn.EscapeString(value)
		if err == nil && sqldump.IsSettingName(name) {
			const keep = `select set_config('%s', '%s', true); alter role %s set "%[1]s" from current`
			err = l.exec(ctx, fmt.Sprintf(keep, name, literal, l.Name))
		}
		if err != nil {
			l.leaveOut(fmt.Sprintf("the role's setting %.60q", name))
		}
	}
	return nil
}

// applyRowSecurity comes after the rows and the materialized views, which its policies would hide from the loader.
func (l *loader) applyRowSecurity(ctx context.Context) error {
	var policies []sqldump.Policy
	var others []sqldump.Statement
	for _, s := range l.deferred {
		if s.Kind == sqldump.CreatePolicy {
			policies = append(policies, s.ParsePolicy())
		} else if s.Kind == sqldump.RowSecurity {
			others = append(others, s)
		}
	}
	var guarded []string
	exec := func(text string) error { return l.execWithRoles(ctx, l.renameOwner(text), l.exec) }
	if !l.keepsRoles() {
		var leftOut []sqldump.Policy
		// Without that schema, a policy's auth.uid() can only be Supabase's.
		auth := l.conn.ExecParams(ctx, "select 1 from pg_namespace where nspname = 'auth'", nil, nil, nil, nil).Read()
		if auth.Err != nil {
			return auth.Err
		}
		policies, leftOut, guarded = sqldump.AdaptPolicies(policies, l.isSupabase || len(auth.Rows) == 0)
		exec = func(text string) error { return l.exec(ctx, text) }
		for _, policy := range leftOut {
			l.leaveOut(policy.Describe())
		}
	}
	for _, policy := range policies {
		err := exec(policy.SQL)
		if findCode(err) != "" && !l.keepsRoles() && policy.IsDispensable(l.isSupabase, guarded) {
			l.leaveOut(policy.Describe())
		} else if err != nil {
			return fmt.Errorf("%.80q: %w", policy.SQL, err)
		}
	}
	for _, s := range others {
		err := l.exec(ctx, s.SQL)
		if err != nil && !strings.HasPrefix(s.SQL, "COMMENT") && !s.BelongsToProvider(l.isSupabase) {
			return fmt.Errorf("%.80q: %w", s.SQL, err)
		}
	}
	if l.keepsRoles() {
		return nil
	}
	return cmp.Or(l.forceRowSecurity(ctx, guarded), l.reportOpenTables(ctx))
}

// reportOpenTables names the tables whose row security has no policy for the app, so that forcing it would hide all rows.
func (l *loader) reportOpenTables(ctx context.Context) error {
	result := l.conn.ExecParams(ctx, `select string_agg(format('%s.%I', relnamespace::regnamespace, relname), ', '
		order by relnamespace <> to_regnamespace('public'), relname) from pg_class
		where relrowsecurity and not relforcerowsecurity having count(*) > 0`, nil, nil, nil, nil).Read()
	if len(result.Rows) > 0 {
		l.Report(fmt.Sprintf("the app owns, and so sees all rows of, these tables with row security: %.300s; to bind it: "+
			"alter table NAME force row level security", result.Rows[0][0]))
	}
	return result.Err
}

// forceRowSecurity keeps the policies of these tables in effect. The app now owns them, and an owner would see all rows.
func (l *loader) forceRowSecurity(ctx context.Context, tables []string) error {
	const isLoose = "select 1 from pg_class where oid = to_regclass($1) and relrowsecurity and not relforcerowsecurity"
	var forced []string
	for _, table := range tables {
		result := l.conn.ExecParams(ctx, isLoose, [][]byte{[]byte(table)}, nil, nil, nil).Read()
		if len(result.Rows) > 0 {
			result.Err, forced = l.exec(ctx, "alter table "+table+" force row level security"), append(forced, table)
		}
		if result.Err != nil {
			return result.Err
		}
	}
	if len(forced) > 0 {
		l.Report(fmt.Sprintf("row security now binds the app, although it owns %.300s: it reads and writes only what their "+
			"policies allow; for a table whose policies were not meant for it: alter table NAME no force row level security",
			strings.Join(forced, ", ")))
	}
	return nil
}
