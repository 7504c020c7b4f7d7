package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"meshnode/node/databases/sqldump"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Codes of PostgreSQL's errors (its manual, appendix A).
const (
	notSupported          = "0A000"
	checkViolation        = "23514"
	undefinedSchema       = "3F000"
	insufficientPrivilege = "42501"
	undefinedFunction     = "42883"
	undefinedObject       = "42704"
	undefinedTable        = "42P01"
)

const (
	maxListed        = 30
	maxNewRoles      = 1000
	maxDeferredBytes = 64 << 20
)

// loader runs the statements of one dump as the project's role.
type loader struct {
	postgresDatabase
	Load
	database string
	conn     *pgconn.PgConn

	owner      string // of the dumped database, as SQL
	isMarked   bool   // meshnode has made the dump, though it may have been a file since
	isSupabase bool
	hasRows    bool
	// deferred wait for the end, because they would hinder the load or the sessions that finish it.
	deferred      []sqldump.Statement
	deferredBytes int
	newRoles      int
	checks        [][][]byte // rows of volatileChecks, dropped until the end
	leftOut       []string
	isLeftOut     map[string]bool
	lostRows      []string // are listed in full
}

func (p postgresDatabase) runScript(ctx context.Context, database string, script io.Reader, load Load) error {
	err := p.createAs(ctx, database)
	if err != nil {
		return err
	}
	// The limit of an app's session may be too low to build its indexes.
	alter := "alter role " + p.Name + " in database " + database
	err = p.run(ctx, alter+" set temp_file_limit = -1")
	if err != nil {
		return err
	}
	conn, err := p.connect(ctx, p.Name, database)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	l := &loader{postgresDatabase: p, Load: load, database: database, conn: conn, isLeftOut: make(map[string]bool)}
	err = cmp.Or(p.run(ctx, alter+" reset temp_file_limit"),
		l.exec(ctx, "set synchronous_commit = off")) // the switch flushes all that came before it
	if err != nil {
		return err
	}
	err = sqldump.Read(script, func(s sqldump.Statement) error { return l.take(ctx, s) })
	if conn.TxStatus() != 'I' { // an open transaction would be rolled back
		return cmp.Or(err, sqldump.ErrTruncated)
	}
	if err != nil {
		return err
	}
	return l.finish(ctx)
}

func (l *loader) exec(ctx context.Context, text string) error { return l.conn.Exec(ctx, text).Close() }

func findCode(err error) string {
	refusal, isRefused := errors.AsType[*pgconn.PgError](err)
	if !isRefused {
		return ""
	}
	return refusal.Code
}

// keepsRoles reports whether the dump's roles mean the same here.
func (l *loader) keepsRoles() bool { return l.IsOwn || l.isMarked || l.owner == l.Name }

func (l *loader) take(ctx context.Context, s sqldump.Statement) error {
	l.isSupabase = l.isSupabase || s.ShowsSupabase()
	switch s.Kind {
	case sqldump.Owner:
		l.owner = cmp.Or(l.owner, s.FindDatabaseOwner())
		return nil
	case sqldump.Foreign:
		l.leaveOut(s.Describe())
		return nil
	case sqldump.Plain:
		return l.runPlain(ctx, s)
	default:
		setting := s.FindSetting()
		l.isMarked = l.isMarked || setting.Name == `"`+roleSettingsMark+`"`
		if setting.Name == "search_path" && (setting.Role == "" || setting.Role == l.owner) {
			// The functions of indexes and materialized views may rely on it. A refusal is listed at the end.
			_ = l.exec(ctx, "set search_path to "+setting.Value)
		}
		l.deferred, l.deferredBytes = append(l.deferred, s), l.deferredBytes+len(s.SQL)
	}
	if l.deferredBytes > maxDeferredBytes {
		return errors.New("the dump has too many grants and policies; make it with pg_dump --no-acl")
	}
	return nil
}

// grantExtensionTables lets a dump fill the tables of an extension, such as PostGIS's spatial_ref_sys.
const grantExtensionTables = `set search_path = ''; do $$ declare t regclass; begin
	for t in select unnest(extconfig) from pg_extension loop execute format('grant all on %%s to %s', t); end loop; end $$`

func (l *loader) runPlain(ctx context.Context, s sqldump.Statement) (err error) {
	if s.AddsRows() && !l.hasRows {
		l.hasRows, err = true, l.dropVolatileChecks(ctx)
	}
	switch {
	case err != nil:
	case s.Rows != nil:
		_, err = l.conn.CopyFrom(ctx, s.Rows, s.SQL)
	default:
		err = l.execWithPaths(ctx, s.SQL)
	}
	extension := s.FindExtension()
	if findCode(err) == undefinedSchema && s.FindExtensionSchema() != "" { // providers leave out the schema that they have made for it
		err = l.exec(ctx, "create schema "+s.FindExtensionSchema())
		err = cmp.Or(err, l.exec(ctx, s.SQL))
	}
	if findCode(err) == insufficientPrivilege && extension != "" {
		_, err = l.query(ctx, l.database, s.SQL, fmt.Sprintf(grantExtensionTables, l.Name))
	}
	switch {
	case err == nil:
		l.reportPreload(ctx, extension)
		return nil
	case l.isDispensable(s, findCode(err)) && s.AddsRows():
		if !slices.Contains(l.lostRows, s.Describe()) {
			l.lostRows = append(l.lostRows, s.Describe())
		}
		return s.SkipRows()
	case l.isDispensable(s, findCode(err)):
		l.leaveOut(s.Describe())
		return nil
	case findCode(err) == notSupported && extension != "":
		return fmt.Errorf("the dump needs the extension %s, from the package %s; first run: %s -extension %[1]s", extension,
			spec.FindExtensionPackage(extension, cutMinor(l.conn.ParameterStatus("server_version"))),
			api.FormatDatabaseCommand("create", l.DatabaseID))
	}
	return fmt.Errorf("%.80q: %w", s.SQL, err)
}

// reportPreload names the command that makes a dump's extension work. That restarts the instance, so a restore does not do it.
func (l *loader) reportPreload(ctx context.Context, extension string) {
	if !spec.NeedsPreload(extension) || l.socket != spec.PostgresSocketFolder {
		return
	}
	row, err := l.query(ctx, superuser, "show shared_preload_libraries")
	if err == nil && !strings.Contains(string(row[0]), extension) {
		l.Report(fmt.Sprintf("%s does not work on this server yet; to restart PostgreSQL with it: %s -extension %[1]s", extension,
			api.FormatDatabaseCommand("create", l.DatabaseID)))
	}
}

// isDispensable reports whether an import goes on without a statement that has failed with this code.
func (l *loader) isDispensable(s sqldump.Statement, code string) bool {
	if code == "" || l.keepsRoles() || l.conn.TxStatus() != 'I' {
		return false
	}
	lacksTable := code == undefinedTable || code == undefinedSchema
	if s.AddsRows() && !lacksTable {
		return false
	}
	return s.BelongsToProvider(l.isSupabase) || (lacksTable && s.RefersToProviderUsers())
}

func cutMinor(version string) string {
	major, _, _ := strings.Cut(version, ".")
	return major
}

func (l *loader) leaveOut(what string) {
	if what != "" && !l.isLeftOut[what] {
		l.leftOut, l.isLeftOut[what] = append(l.leftOut, what), true
	}
}

func (l *loader) reportLeftOut() {
	listed := slices.Concat(l.lostRows, l.leftOut[:min(len(l.leftOut), maxListed)])
	if len(l.leftOut) > maxListed {
		listed = append(listed, fmt.Sprint("and ", len(l.leftOut)-maxListed, " more"))
	}
	if len(listed) > 0 {
		l.Report("left out, as they need the old server or its superuser: " + strings.Join(listed, "; "))
	}
}

// volatileChecks finds constraints like CHECK (ends > now()), which rows may no longer meet. It returns how to drop and to add each.
const volatileChecks = `select format('alter %s %s drop constraint %I', o.type, o.identity, conname),
	format('alter %s %s add constraint %I %s', o.type, o.identity, conname, pg_get_constraintdef(c.oid)),
	format('comment on constraint %I on %s %s is %L', conname, nullif(o.type, 'table'), o.identity,
		obj_description(c.oid, 'pg_constraint')), conname
	from pg_constraint c join (
		select oid, relowner owner, 'table' type, format('%s.%I', relnamespace::regnamespace, relname) identity from pg_class union all
		select oid, typowner, 'domain', format('%s.%I', typnamespace::regnamespace, typname) from pg_type
		) o on o.oid = case o.type when 'table' then conrelid else contypid end
	where contype = 'c' and convalidated and coninhcount = 0 and pg_get_userbyid(o.owner) = current_user
	and (conbin::text like '%SQLVALUEFUNCTION%' or exists (
		select from regexp_matches(conbin::text, 'funcid (\d+)', 'g') m join pg_proc p on p.oid = m[1]::oid where provolatile <> 'i'))`

func (l *loader) dropVolatileChecks(ctx context.Context) error {
	result := l.conn.ExecParams(ctx, volatileChecks, nil, nil, nil, nil).Read()
	l.checks = result.Rows
	for _, check := range l.checks {
		result.Err = cmp.Or(result.Err, l.exec(ctx, string(check[0])))
	}
	return result.Err
}

func (l *loader) restoreChecks(ctx context.Context) error {
	for _, check := range l.checks {
		add, comment, name := string(check[1]), string(check[2]), string(check[3])
		err := l.exec(ctx, add)
		if findCode(err) == checkViolation {
			l.Report(fmt.Sprintf("older rows no longer meet the check %.80q, so it holds only for new ones", name))
		}
		if findCode(err) == checkViolation || findCode(err) == notSupported { // a domain within an array cannot be validated
			err = l.exec(ctx, add+" not valid")
		}
		if err != nil {
			return fmt.Errorf("%.80q: %w", add, err)
		}
		_ = l.exec(ctx, comment) // a comment is no reason to refuse the data
	}
	return nil
}

func (l *loader) finish(ctx context.Context) error {
	err := l.restoreChecks(ctx)
	if err != nil {
		return err
	}
	err = l.applyRowSecurity(ctx)
	if err != nil {
		return err
	}
	err = l.execWithPaths(ctx, "analyze") // without statistics, the first queries would be slow
	if err != nil {
		return err
	}
	if l.isSupabase && !l.keepsRoles() { // its roles have this setting, which no dump carries
		err = l.exec(ctx, "alter database "+l.database+` set search_path = "$user", public, extensions`)
	}
	if err != nil {
		return err
	}
	for _, s := range l.deferred {
		switch s.Kind {
		case sqldump.Grant:
			err = l.applyGrant(ctx, s)
		case sqldump.Setting:
			err = l.applySetting(ctx, s)
		default:
		}
		if err != nil {
			return err
		}
	}
	l.reportLeftOut()
	return nil
}
