const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL })
pool.query('create table if not exists orders (id bigint)').then(() => pool.end())
