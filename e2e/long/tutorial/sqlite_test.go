package tutorial

import (
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/support/fixture"
)

func TestRowsOfSQLiteReachPostgreSQL(t *testing.T) {
	const countUsers = `const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL })
require('http').createServer((q, r) => q.url === '/' ? r.end() :
  pool.query('insert into "Users" ("fullName") values ($1) returning id', ['Cy'])
  .then(({ rows }) => r.end('id ' + rows[0].id), (error) => r.end(error.message))).listen(3000)`
	w := machines.Boot(t, machines.DiskWithNode)
	w.UseProgram(lab.Binary(t))
	w.Must("meshnode server add root@web-1")
	w.EnterShop(`require('fs').existsSync('shop.db') || require('fs').copyFileSync('first', 'shop.db')
require('http').createServer((q, r) => r.end()).listen(3000)`)
	fixture.WriteFile(t, w.Dir+"/home/rows.sql", `
create table Users (id integer primary key autoincrement, fullName text not null, createdAt datetime, salt blob);
insert into Users values (1, 'Ann', '2026-01-02 03:04:05', x'00ff'), (2, 'Böb', null, null);`)
	w.Must(`python3 -c "import sqlite3; sqlite3.connect('first').executescript(open('../rows.sql').read())"`)
	w.Show("meshnode deploy -path /", "SQLite in shop.db", "pgloader")
	fixture.WriteFile(t, w.Dir+"/home/shop/server.js", countUsers)
	for _, block := range machines.ReadBlocks(t, "../../../docs/scaling.md") {
		if strings.Contains(block.Code, "pgloader") {
			printed, err := w.RunLines(block.Code)
			t.Log(printed)
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	w.Show("curl -f web-1/new", "^id 3$")
	w.Show(`sql 'select "fullName", "createdAt"::date, salt from "Users" where id < 3'`, `^Ann\|2026-01-02\|\\x00ff$`, `^Böb`)
}
