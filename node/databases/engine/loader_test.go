package engine

import (
	"fmt"
	"strings"
	"testing"
)

// pretendExtension makes pg_dump write an extension that only a provider has.
func pretendExtension(name, schema string) string {
	return fmt.Sprintf(`insert into pg_extension
		select max(oid)::int + 100000, '%s', 10, '%s'::regnamespace, false, '1' from pg_extension;`, name, schema)
}

const (
	orders = "create table public.orders (id int primary key, buyer uuid); insert into public.orders values (1), (2);"
	heroku = orders + `create schema _heroku; create schema heroku_ext;
		create extension pg_stat_statements schema heroku_ext; create extension citext schema heroku_ext;
		alter table orders add mail heroku_ext.citext;
		create function _heroku.validate_extension() returns event_trigger language plpgsql security definer as 'begin end';
		create event trigger validate_extension on ddl_command_end execute function _heroku.validate_extension();
		alter table orders owner to u8f3k; grant usage on schema heroku_ext to u8f3k`
	supabase = orders + `create schema auth authorization supabase_admin; create schema storage; create schema extensions;
		create schema graphql; create schema graphql_public; create schema vault; create extension "uuid-ossp" schema extensions;
		create table auth.users (id uuid primary key default extensions.uuid_generate_v4()); insert into auth.users default values;
		create function auth.uid() returns uuid stable return nullif(current_setting('request.jwt.claim.sub', true), '')::uuid;
		create table storage.objects (owner uuid); alter table storage.objects enable row level security;
		create policy "Own files" on storage.objects to authenticated using (owner = auth.uid());
		alter table orders add foreign key (buyer) references auth.users, enable row level security;
		create policy "Buyers see their orders" on orders for select using (buyer = auth.uid());
		create publication supabase_realtime for table orders; grant all on orders to anon, authenticated;
		alter default privileges in schema public grant all on tables to anon;
		create table vault.secrets (secret text); insert into vault.secrets values ('hush');
		create view vault.names as select secret from vault.secrets;`
	vault = `alter extension supabase_vault add table vault.secrets;
		update pg_extension set extconfig = array['vault.secrets'::regclass], extcondition = '{""}' where extname = 'supabase_vault'`
)

func TestImportsFromProviders(t *testing.T) {
	t.Parallel()
	server := startInstance(t)
	must(t, server.run(t.Context(), `create role u8f3k; create role supabase_admin; create role anon; create role authenticated;
		create role neon_superuser; create role rdsadmin`))
	formats := []string{"--format=plain", "--format=custom"}
	for name, c := range map[string]struct {
		schema, query   string
		options, listed []string
	}{
		"Heroku": {heroku, "select 'a'::heroku_ext.citext operator(heroku_ext.=) 'A'", append(formats, "--clean --create --compress=1"),
			[]string{"EVENT TRIGGER validate_extension", "the grants to u8f3k"}},
		"Supabase": {supabase + pretendExtension("pg_graphql", "graphql") + pretendExtension("supabase_vault", "vault") + vault,
			"select count(*) = 1 from auth.users", append(formats, "--inserts"),
			[]string{"EXTENSION pg_graphql", "EXTENSION supabase_vault", "the rows of vault.secrets", "VIEW vault.names",
				"PUBLICATION supabase_realtime", "the grants to anon", `"Own files"`, "with row security: public.orders"}},
		"Supabase without its schemas": {supabase, "select extensions.uuid_generate_v4() is not null",
			[]string{"--quote-all-identifiers -N auth -N storage -N extensions -N vault -N graphql*", "-Fc -n public -e uuid-ossp"},
			[]string{"orders_buyer_fkey", `"Buyers see their orders"`, "with row security: public.orders"}},
		"Neon and RDS": {orders + "create schema neon;" + pretendExtension("neon", "neon") + pretendExtension("aws_s3", "public") +
			`alter default privileges for role rdsadmin in schema public grant all on tables to neon_superuser with grant option;
			alter schema public owner to rdsadmin`, "select has_schema_privilege('public', 'create')", formats,
			[]string{"EXTENSION neon", "EXTENSION aws_s3", "the grants to neon_superuser"}},
	} {
		t.Run(name, func(t *testing.T) {
			source := server.create(t, "select")
			source.administer(c.schema)
			for _, options := range c.options {
				t.Run(options, func(t *testing.T) {
					p := server.openNew(t)
					notes := p.restore(source.export(options), false)
					expectParts(t, notes, c.listed...)
					if strings.Contains(notes, "hush") {
						t.Error("the notes show a value: ", notes)
					}
					p.expect("insert into orders values (3); select count(*) from orders;"+c.query, "3\nt")
				})
			}
		})
	}
}

func TestImportNeverDropsRowsInSilence(t *testing.T) {
	t.Parallel()
	server := startInstance(t)
	const mark = "CREATE SCHEMA graphql_public;\nCREATE SCHEMA auth;\n"
	for name, c := range map[string]struct{ dump, want string }{
		"the app's table is missing": {mark + "COPY public.orders (id) FROM stdin;\n1\n\\.\n", "does not exist"},
		"a value looks like a name":  {"INSERT INTO orders VALUES ('neon.example');\n", "does not exist"},
		"a schema only sounds alike": {"CREATE SCHEMA storage;\nCREATE TABLE storage.files (a absent);\n", "does not exist"},
		"a provider's row is bad":    {mark + "CREATE TABLE auth.t (id int);\nCOPY auth.t (id) FROM stdin;\nx\n\\.\n", "invalid input"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := server.openNew(t).replace(c.dump, false)
			expectParts(t, err, c.want)
		})
	}
	t.Run("a long list still names them", func(t *testing.T) {
		dump := mark
		for i := range maxListed + 2 {
			dump += strings.Repeat(fmt.Sprintf("GRANT ALL ON SCHEMA auth TO r%d;\nCREATE ROLE r%[1]d;\n", i), 2)
		}
		dump += "COPY vault.secrets (a) FROM stdin;\n" + strings.Repeat("row\n", 100000) + "\\.\nCREATE TABLE public.last AS SELECT 1;\n"
		p := server.openNew(t)
		expectParts(t, p.restore(dump, false), "the rows of vault.secrets", fmt.Sprint("and ", maxListed+4, " more"))
		p.expect("table last", "1")
	})
}

func TestImportNeverWidensWhatTheAppReads(t *testing.T) {
	t.Parallel()
	server := startInstance(t)
	const notes = `CREATE TABLE public.notes (tenant text);
ALTER TABLE public.notes OWNER TO migrator;
INSERT INTO public.notes VALUES ('a'), ('b'), ('c');
ALTER TABLE public.notes ENABLE ROW LEVEL SECURITY;
CREATE SCHEMA auth;
CREATE FUNCTION auth.uid() RETURNS text RETURN 'a';
`
	const mine, binds = " USING (tenant = 'a');\n", "row security now binds the app"
	for name, c := range map[string]struct{ policies, want, note string }{
		"for all roles":               {"CREATE POLICY p ON public.notes" + mine, "a", binds},
		"for all to read":             {"CREATE POLICY p ON public.notes FOR SELECT USING (true);\n", "abc", "with row security"},
		"for one role":                {"CREATE POLICY p ON public.notes TO web" + mine, "a", binds},
		"with a quoted name":          {`CREATE POLICY "the ""own"" rows" ON public.notes` + mine, "a", binds},
		"with the app's own auth.uid": {"CREATE POLICY p ON public.notes USING (tenant = auth.uid());\n", "a", binds},
		"for two roles": {"CREATE POLICY p ON public.notes TO web" + mine + "CREATE POLICY q ON public.notes TO admin USING (true);\n",
			"", "the policy q on public.notes for admin"},
		"with an exception for an admin": {"CREATE POLICY p ON public.notes" + mine +
			"CREATE POLICY q ON public.notes TO admin USING (true);\n", "a", "the policy q on public.notes for admin"},
		"restrictive": {"CREATE POLICY p ON public.notes USING (true);\nCREATE POLICY q ON public.notes AS RESTRICTIVE TO web, job" + mine,
			"a", binds},
		"without a policy, it is said": {"", "abc", "sees all rows of, these tables with row security: public.notes"},
	} {
		t.Run(name, func(t *testing.T) {
			p := server.openNew(t)
			expectParts(t, p.restore(notes+c.policies, false), c.note)
			p.expect("select string_agg(tenant, '' order by tenant) from notes", c.want)
		})
	}
	t.Run("a restriction that cannot be kept", func(t *testing.T) {
		_, err := server.openNew(t).replace(notes+"CREATE POLICY p ON public.notes USING (true);\n"+
			"CREATE POLICY q ON public.notes AS RESTRICTIVE USING (tenant = auth.email());\n", false)
		expectParts(t, err, "auth.email() does not exist")
	})
}
