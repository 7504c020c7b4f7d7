package sqldump

import (
	"slices"
	"strings"
	"testing"
)

func TestStatementsAreClassifiedAndDescribed(t *testing.T) {
	for _, c := range []struct {
		text        string
		kind        Kind
		description string
	}{
		{"CREATE TABLE public.t (a int);", Plain, "TABLE public.t"},
		{`CREATE OR REPLACE TRIGGER "my hook" AFTER INSERT ON t EXECUTE FUNCTION f('secret');`, Plain, `TRIGGER "my hook"`},
		{"INSERT INTO vault.secrets VALUES ('GRANT x OWNER TO y');", Plain, "the rows of vault.secrets"},
		{"ALTER TABLE ONLY public.t\n    ADD CONSTRAINT k FOREIGN KEY (a) REFERENCES auth.users(id);", Plain, "the foreign key k"},
		{"ALTER TABLE public.t ENABLE ROW LEVEL SECURITY;", Plain, ""},
		{`ALTER TABLE public.t OWNER TO "the ""admin""";`, Owner, ""},
		{"ALTER DATABASE d OWNER TO u;", Owner, ""},
		{"ALTER DATABASE d SET \"app.key\" TO 'secret';", Setting, `the setting "app.key"`},
		{"ALTER ROLE u IN DATABASE d SET search_path TO 'a', 'b';", Setting, "the setting search_path"},
		{"ALTER DATABASE d CONNECTION LIMIT = 5;", Foreign, ""},
		{"CREATE ROLE u PASSWORD 'secret';", Foreign, "ROLE u"},
		{"CREATE EVENT TRIGGER w ON sql_drop\n   EXECUTE FUNCTION f();", Foreign, "EVENT TRIGGER w"},
		{"CREATE SUBSCRIPTION s CONNECTION 'password=secret' PUBLICATION p;", Foreign, "SUBSCRIPTION s"},
		{"GRANT ALL ON TABLE t TO anon;", Grant, "the grants to anon"},
		{"ALTER DEFAULT PRIVILEGES FOR ROLE a GRANT ALL ON TABLES TO b WITH GRANT OPTION;", Grant, "the grants to b"},
		{"CREATE PUBLICATION p FOR ALL TABLES;", Grant, "PUBLICATION p"},
		{`CREATE POLICY "a ""b""" ON public.t USING (true);`, CreatePolicy, `POLICY "a ""b"""`},
		{"ALTER TABLE ONLY public.t FORCE ROW LEVEL SECURITY;", RowSecurity, ""},
		{"COMMENT ON POLICY p ON public.t IS 'x';", RowSecurity, ""},
	} {
		s := Statement{SQL: c.text, Kind: classify(c.text)}
		if s.Kind != c.kind || s.Describe() != c.description {
			t.Errorf("%s: kind %d, %q", c.text, s.Kind, s.Describe())
		}
	}
}

func TestWhatBelongsToAProvider(t *testing.T) {
	always, atSupabase, never := [2]bool{true, true}, [2]bool{false, true}, [2]bool{}
	for text, want := range map[string][2]bool{
		"CREATE EXTENSION IF NOT EXISTS pg_graphql WITH SCHEMA graphql;":                            always,
		"CREATE FUNCTION _heroku.f() RETURNS event_trigger\n AS '';":                                always,
		`CREATE TABLE "auth"."users" (`:                                                             atSupabase,
		"SELECT pg_catalog.setval('pgsodium.key_id_seq', 1, false);":                                atSupabase,
		"CREATE OR REPLACE TRIGGER h AFTER INSERT ON public.t EXECUTE FUNCTION supabase_hooks.f();": atSupabase,
		"CREATE EXTENSION IF NOT EXISTS vector WITH SCHEMA extensions;":                             never,
		"CREATE TABLE public.t (\n id uuid DEFAULT auth.uid()\n);":                                  never,
		"CREATE TABLE authors.users ();":                                                            never,
		"INSERT INTO t VALUES ('neon.example');":                                                    never,
	} {
		s := Statement{SQL: text}
		got := [2]bool{s.BelongsToProvider(false), s.BelongsToProvider(true)}
		if got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}

func TestPoliciesAreAdaptedToOneRole(t *testing.T) {
	for _, c := range []struct {
		given, kept, guarded string
		isSupabase           bool
	}{
		{"t USING (a)", "t USING (a)", "t", false},
		{"t FOR SELECT TO web USING (a); u TO web USING (b)", "t FOR SELECT USING (a); u USING (b)", "t u", false},
		{"t TO web USING (a); t TO admin USING (true)", "", "t", false},
		{"t USING (a); t TO admin USING (true)", "t USING (a)", "t", false},
		{"t USING (a); t AS RESTRICTIVE TO web, job USING (b)", "t USING (a); t AS RESTRICTIVE USING (b)", "t", false},
		{"t USING (auth.uid())", "t USING (auth.uid())", "t", false},
		{"t USING (auth.uid())", "t USING (auth.uid())", "", true},
		{"t TO web USING (auth.uid())", "t USING (auth.uid())", "t", true},
		{`t TO "anon", authenticated USING (true)`, "", "", true},
		{"t TO anon USING (true); t TO web USING (a)", "t USING (a)", "t", true},
	} {
		const start = "CREATE POLICY p ON "
		var all []Policy
		for text := range strings.SplitSeq(c.given, "; ") {
			all = append(all, Statement{SQL: start + text}.ParsePolicy())
		}
		kept, leftOut, guarded := AdaptPolicies(all, c.isSupabase)
		var texts []string
		for _, p := range kept {
			texts = append(texts, strings.TrimPrefix(p.SQL, start))
		}
		if strings.Join(texts, "; ") != c.kept || len(kept)+len(leftOut) != len(all) || !slices.Equal(guarded, strings.Fields(c.guarded)) {
			t.Errorf("%s: keeps %q, leaves out %d, and guards %q", c.given, texts, len(leftOut), guarded)
		}
	}
}
