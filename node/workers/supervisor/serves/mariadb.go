package serves

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/go-sql-driver/mysql"
)

type mariaDBSession struct{ conn driver.Conn }

func connectMariaDB(ctx context.Context, addr string, getenv func(string) string) (session, error) {
	config := mysql.NewConfig()
	config.Net, config.Addr, config.DialFunc, config.Logger = "tcp", addr, dialContext, &mysql.NopLogger{}
	config.User, config.Passwd, config.TLSConfig = cmp.Or(getenv("MYSQL_USER"), "root"), getenv("MYSQL_PWD"), "preferred"
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	conn, err := connector.Connect(ctx)
	return mariaDBSession{conn}, err
}

func (s mariaDBSession) queryRole(ctx context.Context) (instanceInfo, error) {
	conn, ok := s.conn.(driver.QueryerContext)
	if !ok {
		return instanceInfo{}, errors.New("the driver cannot run a query")
	}
	rows, err := conn.QueryContext(ctx, "select concat(@@global.read_only)", nil)
	if err != nil {
		return instanceInfo{}, err
	}
	row := make([]driver.Value, 1)
	err = errors.Join(rows.Next(row), rows.Close())
	if err != nil {
		return instanceInfo{}, err
	}
	// The variable is a number up to MariaDB 11 and in MySQL, and a word from MariaDB 12 on.
	if value := fmt.Sprintf("%s", row[0]); value != "0" && value != "OFF" {
		return instanceInfo{replica: true, readOnlyReason: "it is read-only", replication: queryMariaDBReplica(ctx, conn)}, nil
	}
	return instanceInfo{}, nil
}

// queryMariaDBReplica needs a privilege that the check's user may lack. MySQL and MariaDB name the columns differently.
func queryMariaDBReplica(ctx context.Context, conn driver.QueryerContext) (r replication) {
	rows, err := conn.QueryContext(ctx, "show replica status", nil)
	if err != nil {
		return r
	}
	defer rows.Close()
	row := make([]driver.Value, len(rows.Columns()))
	if rows.Next(row) != nil { // it may replicate by other means, such as Galera
		return r
	}
	for i, name := range rows.Columns() {
		var value sql.NullString
		_ = value.Scan(row[i]) // every value of a driver can become a string
		switch name {
		case "Slave_IO_Running", "Replica_IO_Running":
			r.isDetached = value.String != "Yes"
		case "Slave_SQL_Running", "Replica_SQL_Running":
			r.hasBacklog = value.String != "Yes"
		case "Seconds_Behind_Master", "Seconds_Behind_Source":
			r.lag, _ = time.ParseDuration(value.String + "s") // NULL while it is stopped
		}
	}
	return r
}

func (s mariaDBSession) close() { _ = s.conn.Close() }
