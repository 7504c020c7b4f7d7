const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL })
pool.query('insert into orders values (-1)').then(() => pool.end())
