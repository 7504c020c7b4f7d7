package sqldump

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
)

const name = `(?:[\pL\w$]+|(?:"[^"]*")+)`

var (
	// These say nothing about the data. PostgreSQL 17 has added transaction_timeout, and 18 the statistics, which a load
	// collects anew.
	ignored = regexp.MustCompile(`^(?:(?:CREATE|DROP|COMMENT ON) DATABASE |(?:RE)?SET SESSION AUTHORIZATION|COMMENT ON EXTENSION |` +
		`(?:CREATE|COMMENT ON) SCHEMA "?public"?[ ;]|SET (?:transaction_timeout|default_tablespace) |\\(?:un)?restrict |\\encoding |` +
		`SELECT \* FROM pg_catalog\.pg_restore_(?:relation|attribute|extended)_stats\()`)
	// With these, the owner could not build an index whose function names no schema, nor a view of a table with forced row security.
	tooStrict = regexp.MustCompile(`^(?:SET row_security = off|SELECT pg_catalog.set_config\('search_path', '', false\));$`)
	cleanUp   = regexp.MustCompile(`^(?:DROP |ALTER .* DROP |CREATE OR REPLACE VIEW |SELECT pg_catalog.lo_unlink|UPDATE pg_catalog)`)
	copyRows  = regexp.MustCompile(`(?is)^COPY .* FROM stdin;$`)
	heading   = regexp.MustCompile(`^-- PostgreSQL database (?:cluster )?dump( complete)?$`)
)

// outline follows the structure of a dump.
type outline struct {
	open                  int // headings without their closing line
	hasContent            bool
	hasObjects            bool // the part that --clean adds is over
	hasTables, hasChanged bool // hasChanged: to another database, after one with tables
}

// admit reports whether text shall run.
func (o *outline) admit(text string, kind Kind) (bool, error) {
	switch {
	case heading.MatchString(text) && strings.HasSuffix(text, "complete"):
		o.open--
	case heading.MatchString(text):
		o.open++
	case text == "" || strings.HasPrefix(text, "--"):
	case ignored.MatchString(text) || tooStrict.MatchString(text):
	case strings.HasPrefix(text, `\connect `):
		o.hasChanged = o.hasTables
	case text[0] == '\\':
		return false, fmt.Errorf("the dump has a command of psql, %.40q; remove it", text)
	case o.hasChanged && strings.HasPrefix(text, "CREATE TABLE "):
		return false, errors.New("the dump holds several databases; dump one of them with pg_dump")
	case o.open > 0 && !o.hasObjects && cleanUp.MatchString(text):
	case kind != Plain:
		return true, nil
	default:
		o.hasContent = true
		o.hasObjects = o.hasObjects || strings.HasPrefix(text, "CREATE ")
		o.hasTables = o.hasTables || strings.HasPrefix(text, "CREATE TABLE ")
		return true, nil
	}
	return false, nil
}

// Read calls run for each statement, which must read all of its rows.
func Read(dump io.Reader, run func(Statement) error) error {
	in, o := bufio.NewReaderSize(dump, 64<<10), outline{}
	for {
		text, err := readStatement(in)
		switch {
		case err == nil:
		case !errors.Is(err, io.EOF):
			return err
		case o.open > 0:
			return ErrTruncated
		case !o.hasContent:
			return errors.New("the dump is empty")
		default:
			return nil
		}
		s := Statement{SQL: string(text), Kind: classify(string(text)), PrecedesObjects: !o.hasObjects}
		if copyRows.MatchString(s.SQL) {
			s.Rows = &rowReader{in: in}
		}
		isWanted, err := o.admit(s.SQL, s.Kind)
		if isWanted {
			err = run(s)
		}
		if err != nil {
			return err
		}
	}
}
