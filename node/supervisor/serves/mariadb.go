package serves

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"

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
	defer rows.Close()
	row := make([]driver.Value, 1)
	if err := rows.Next(row); err != nil {
		return instanceInfo{}, err
	}
	// The variable is a number up to MariaDB 11 and in MySQL, and a word from MariaDB 12 on.
	if value := fmt.Sprintf("%s", row[0]); value != "0" && value != "OFF" {
		return instanceInfo{replica: true, readOnlyReason: "it is read-only"}, nil
	}
	return instanceInfo{}, nil
}

func (s mariaDBSession) close() { _ = s.conn.Close() }
