package sqldump

import (
	"io"
	"slices"
	"strings"
	"testing"
)

const head, foot = "--\n-- PostgreSQL database dump\n--\n\\restrict abc\n", "-- PostgreSQL database dump complete\n"

func collect(dump string) (statements []string, err error) {
	err = Read(strings.NewReader(dump), func(s Statement) (err error) {
		if s.Kind != Plain {
			return nil
		}
		var rows []byte
		if s.Rows != nil {
			rows, err = io.ReadAll(s.Rows)
			s.SQL += "\n" + string(rows) + `\.`
		}
		statements = append(statements, s.SQL)
		return err
	})
	return statements, err
}

func TestContentIsKeptAndOwnersAreNot(t *testing.T) {
	kept := []string{
		"CREATE TABLE \"it's;\n\" (a$b$ text);",
		"INSERT INTO t VALUES ('x;\nGRANT ALL ON t TO u;\n\\connect v\n', 'C:\\');",
		"SELECT E'a''\\';\nREVOKE x;\n';",
		"CREATE FUNCTION f() AS $_$ $$;\nALTER TABLE t OWNER TO u;\n$1 $_$;",
		"CREATE FUNCTION g()\n    BEGIN ATOMIC\n SELECT 1;\n SELECT CASE\n  END;\nEND;",
		"CREATE RULE r AS ON UPDATE TO t DO ( SELECT 1;\n SELECT 2;\n);",
		"SELECT 1 -- it's;\n/* \"; */;",
		"COPY t (a) FROM stdin;\nGRANT '\n" + strings.Repeat("x", 64<<10) + "\\.\n\n\\.",
		"DROP TABLE t;",
	}
	dump := head + "DROP TABLE t;\nCREATE DATABASE old;\n\\connect old\n" +
		strings.Join(kept, "\nALTER TABLE t OWNER TO \"the admin\";\nGRANT ALL ON t TO u;\n") + "\n" + foot
	got, err := collect(dump)
	if err != nil || !slices.Equal(got, kept) {
		t.Errorf("%.90q, %v", got, err)
	}
}

func TestEveryCutIsRefused(t *testing.T) {
	dump := head + "CREATE TABLE t (a text);\nCOPY t (a) FROM stdin;\none\ntwo\n\\.\nCREATE INDEX ON t (a);\n" + foot
	for end := range len(dump) - 1 {
		_, err := collect(dump[:end])
		if err == nil {
			t.Fatalf("%q counts as whole", dump[:end])
		}
	}
}

func TestUnusableDumps(t *testing.T) {
	for dump, want := range map[string]string{
		"\\! id\n": "command of psql",
		"CREATE TABLE a ();\n\\connect b\nCREATE TABLE b ();\n": "several databases",
	} {
		_, err := collect(dump)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", dump, err)
		}
	}
}

func TestStatisticsOfPostgreSQL18AreLeftOut(t *testing.T) {
	const table = "CREATE TABLE t (a text);"
	got, err := collect(head + table + `
SELECT * FROM pg_catalog.pg_restore_relation_stats(
	'version', '180006'::integer,
	'relname', 't'
);
SELECT * FROM pg_catalog.pg_restore_attribute_stats(
	'most_common_vals', '{"a;
);"}'::text
);
` + foot)
	if err != nil || !slices.Equal(got, []string{table}) {
		t.Errorf("%q, %v", got, err)
	}
}
