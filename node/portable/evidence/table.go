package evidence

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// Kinds of clues. They are stored with apps.
const (
	sessions     = "sessions"
	rooms        = "rooms"
	database     = "database"
	uploads      = "uploads"
	files        = "files"
	uploadFolder = "upload-folder" // empty so far
	dataFolder   = "data-folder"   // likewise
	timers       = "timers"
	bot          = "bot"
	subscriber   = "subscriber"
	noPort       = "no-port"
	limits       = "limits"
	protocol     = "protocol"
	ownPages     = "own-pages" // a revalidation of Next.js reaches only one worker

	// These hold no app back, but change what other clues mean.
	networkStore = "store"
	queue        = "queue"
	formerFiles  = "former-files"
	cache        = "cache"
	revalidation = "revalidation" // the preload shares it between workers
	cured        = "cured"        // its source is a kind, a package of that kind, and the listed package that needs a broker to cure it
	sharedRooms  = "shared-rooms" // its workers pass messages through a database server
	ownCode      = "own-code"     // no framework or database server explains its timers
	accepted     = "accepted"     // the operator takes the risk that its source names
	guarded      = "guarded"      // the operator has named no number of workers, so new state refuses a release
	decided      = "decided"      // the operator has named one
	held         = "held"         // why the app has not spread to a new server
	unused       = "unused"       // the running worker has disproved the clue from this package
)

// Lists of packages are separated by spaces, and may have the patterns of path.Match.
const (
	// These use SQLite's own locks, so the processes of one server can share a file.
	sqlitePackages = "sqlite3 better-sqlite3 sqlite better-sqlite3-multiple-ciphers @*/sqlite3 @*/sqlite @*/better-sqlite* " +
		"@prisma/adapter-better-sqlite3 libsql @libsql/client"
	// These hold a whole database in memory.
	embeddedSQL     = "sql.js @electric-sql/pglite"
	postgresDrivers = "pg pg-promise postgres @neondatabase/serverless @vercel/postgres @mikro-orm/postgresql"
	databaseDrivers = postgresDrivers + " mysql mysql2 mariadb mongodb mongoose mssql tedious oracledb @planetscale/database " +
		"@supabase/supabase-js @mikro-orm/mysql"
	objectStores = "@aws-sdk/client-s3 aws-sdk multer-s3 minio @google-cloud/storage @azure/storage-blob cloudinary @vercel/blob " +
		"multer-gridfs-storage @tus/s3-store imagekit"
	sharedSessionFiles = "connect-sqlite3 better-sqlite3-session-store session-file-store"
	privateSessionDBs  = "connect-loki session-pouchdb-store nedb-session-store"
	sessionStores      = "connect-redis connect-mongo* connect-pg-simple connect-session-* connect-typeorm connect-dynamodb " +
		"connect-memcached express-mysql-session @quixo3/prisma-session-store @google-cloud/connect-firestore " +
		"fastify-session-redis-store koa-redis " + sharedSessionFiles + " " + privateSessionDBs
	socketAdapters = "@socket.io/postgres-adapter @socket.io/mongo-adapter @socket.io/redis-* socket.io-redis"
	brokers        = "pg-listen redis ioredis iovalkey @fastify/redis nats @hocuspocus/extension-redis graphql-redis-subscriptions"
	// These are clients too.
	webSocketPackages = "ws websocket"
	// An app that has loaded one of these from node_modules is not bundled.
	serverFrameworks = "express fastify koa @hapi/hapi @nestjs/core restify polka"
)

// Sources of clues that are no packages.
const (
	prismaSQLite      = "Prisma with SQLite"
	memoryStoreSource = "its log warns of MemoryStore"
	noSubscription    = "has subscribed to nothing"
	ignoredSuffix     = " in .gitignore"
	sqlitePrefix      = "SQLite in "
	postgreSQL        = "PostgreSQL"
	otherServer       = "a database server"
)

const createRedis, createPostgres = " (meshnode db create redis)", " (meshnode db create postgres)"

// rule says what one kind of clue means.
type rule struct {
	kind        string
	spread      spec.Spread // the most that the app can take; empty for no limit
	isOnDisk    bool
	mayOverlap  bool   // a second process does no harm during a deploy
	fact, guess string // complete "because it"
	remedy      string // completes "to scale it,"
	packages    []packageRule
}

// packageRule matches a project that has one of anyOf, and none of unless. Its remedy, if any, replaces the rule's.
type packageRule struct{ anyOf, unless, remedy string }

func listRules() []rule { return slices.Concat(listMemoryRules(), listDiskRules(), listProcessRules()) }

func listMemoryRules() []rule {
	const ownHosts = "give each group of rooms an app and a host of its own"
	return []rule{
		{kind: sessions, spread: spec.Affinity, mayOverlap: true, fact: "keeps sessions in memory", guess: "may keep sessions in memory",
			remedy: "keep sessions in Redis with connect-redis" + createRedis, packages: []packageRule{
				{"express-session @fastify/session fastify-session next-session memorystore", sessionStores, ""},
				{"koa-generic-session", sessionStores, "keep sessions in Redis with koa-redis" + createRedis}}},
		{kind: rooms, spread: spec.OneWorker, mayOverlap: true, fact: "keeps its connected clients in memory",
			guess: "may keep connected clients in memory", remedy: "pass messages through Redis with ioredis" + createRedis,
			packages: []packageRule{
				{"socket.io @nestjs/platform-socket.io fastify-socket.io @feathersjs/socketio", socketAdapters,
					"pass messages through Redis with @socket.io/redis-adapter" + createRedis},
				{"graphql-subscriptions", brokers, "pass messages through Redis with graphql-redis-subscriptions" + createRedis},
				{webSocketPackages + " express-ws koa-websocket @fastify/websocket @hono/node-ws @nestjs/platform-ws uWebSockets.js " +
					"sockjs primus engine.io faye better-sse express-sse @hocuspocus/server sharedb aedes",
					brokers + " " + socketAdapters, ""},
				// Their clients must reach the process that holds a room, which Redis does not change.
				{"colyseus y-websocket @colyseus/core @y/websocket-server y-socket.io peer boardgame.io", "", ownHosts}}},
		{kind: limits, spread: spec.Affinity, mayOverlap: true, fact: "counts requests in memory", guess: "may count requests in memory",
			remedy: "keep the counts in Redis with rate-limit-redis" + createRedis, packages: []packageRule{
				{"express-rate-limit express-slow-down",
					"rate-limit-redis rate-limit-memcached rate-limit-mongo @acpr/rate-limit-postgresql", ""},
				{"@fastify/rate-limit @nestjs/throttler koa-ratelimit rate-limiter-flexible hono-rate-limiter", brokers,
					"keep the counts in Redis with ioredis" + createRedis}}},
		{kind: protocol, spread: spec.Affinity, mayOverlap: true, guess: "has no host, and may have sessions that span connections",
			remedy:   "give it a host",
			packages: []packageRule{{anyOf: "socket.io @modelcontextprotocol/sdk @nestjs/platform-socket.io fastmcp"}}},
		{kind: ownPages, spread: spec.OneWorker, mayOverlap: true, fact: "revalidates the pages of only one worker",
			guess:  "may revalidate the pages of only one worker",
			remedy: "run Next.js 15 or 16 on Node.js, without -no-preload (docs/nextjs.md)"},
		{kind: cache, packages: []packageRule{{anyOf: "node-cache memory-cache apicache @isaacs/ttlcache prom-client passport-saml " +
			"@node-saml/passport-saml"}}},
	}
}

func listDiskRules() []rule {
	const toObjects = "put uploads into object storage with @aws-sdk/client-s3"
	const toEither = "keep that data in object storage, or in PostgreSQL with pg" + createPostgres
	return []rule{
		{kind: database, spread: spec.OneWorker, isOnDisk: true, fact: "has a database on its disk",
			guess: "may have a database on its disk", remedy: "keep that data in PostgreSQL with pg" + createPostgres,
			packages: []packageRule{ // but see findRule, and Project.usesDatabaseServer
				{anyOf: "lowdb json-server nedb nedb-promises @seald-io/nedb lokijs level classic-level leveldown rocksdb lmdb pouchdb " +
					"pouchdb-node node-json-db simple-json-db node-persist quick.db enmap keyv-file duckdb @duckdb/node-api node-red " +
					privateSessionDBs},
				{anyOf: embeddedSQL},
				{anyOf: sqlitePackages},
				{anyOf: sharedSessionFiles, remedy: "keep sessions in Redis with connect-redis" + createRedis}}},
		{kind: uploads, spread: spec.OneServer, isOnDisk: true, mayOverlap: true, fact: "keeps uploads on its disk",
			guess: "may keep uploads on its disk", remedy: toObjects, packages: []packageRule{
				{"multer @koa/multer koa-multer fastify-multer formidable express-formidable express-fileupload busboy connect-busboy " +
					"multiparty connect-multiparty @fastify/multipart @tus/file-store", objectStores, ""}}},
		{kind: uploadFolder, spread: spec.OneServer, isOnDisk: true, mayOverlap: true, fact: "has made a folder for uploads",
			remedy: toObjects},
		{kind: files, spread: spec.OneWorker, isOnDisk: true, fact: "writes files", guess: "may write files", remedy: toEither},
		{kind: dataFolder, spread: spec.OneWorker, isOnDisk: true, fact: "has made a folder for data", remedy: toEither},
		{kind: networkStore, packages: []packageRule{{anyOf: databaseDrivers}, {anyOf: objectStores}}},
	}
}

func listProcessRules() []rule {
	const one = spec.OneWorker
	return []rule{
		{kind: timers, spread: one, fact: "runs timers that each worker would repeat",
			guess:  "may run timers that each worker would repeat",
			remedy: "move the timers to an app with total: 1", packages: []packageRule{
				{anyOf: "node-cron cron node-schedule croner toad-scheduler bree @nestjs/schedule @fastify/schedule fastify-cron"}}},
		{kind: bot, spread: one, guess: "may be a bot that would answer once for each worker",
			remedy: "move the bot to an app with total: 1", packages: []packageRule{
				{anyOf: "discord.js eris telegraf grammy node-telegram-bot-api telebot @slack/bolt @slack/socket-mode @slack/rtm-api " +
					"tmi.js whatsapp-web.js baileys @whiskeysockets/baileys matrix-bot-sdk mineflayer irc irc-framework"}}},
		{kind: subscriber, spread: one, guess: "may subscribe to messages that each worker would handle",
			remedy: "move the subscription to an app with total: 1", packages: []packageRule{{anyOf: "mqtt async-mqtt"}}},
		{kind: noPort, spread: one, fact: "listens on no port", remedy: "let it take its work from a queue with bullmq" + createRedis},
		{kind: queue, packages: []packageRule{
			{anyOf: "bull bullmq bee-queue pg-boss graphile-worker agenda amqplib kafkajs sqs-consumer"}}},
	}
}

// sqliteRule replaces the rule for a database that is known to be SQLite.
func sqliteRule() rule {
	r := findKind(database)
	r.spread, r.mayOverlap = spec.OneServer, true
	r.remedy = "move its rows to PostgreSQL with pgloader (docs/scaling.md#from-sqlite-to-postgresql)"
	return r
}

// findKind returns the zero rule for a kind of a later version.
func findKind(kind string) rule {
	for _, r := range listRules() {
		if r.kind == kind {
			return r
		}
	}
	return rule{}
}

func findRule(c spec.Clue) rule {
	isSQLitePackage := !c.IsSeen && isListed(c.Source, sqlitePackages+" "+sharedSessionFiles)
	isSQLite := c.Source == prismaSQLite || strings.HasPrefix(c.Source, sqlitePrefix) || isSQLitePackage
	if c.Kind == database && isSQLite {
		return sqliteRule()
	}
	return findKind(c.Kind)
}

// findPackageRule returns the zero value for a clue that does not come from a package.
func findPackageRule(c spec.Clue) packageRule {
	for _, match := range findKind(c.Kind).packages {
		if !c.IsSeen && isListed(c.Source, match.anyOf) {
			return match
		}
	}
	return packageRule{}
}

func isListed(name, patterns string) bool { return findPackage([]string{name}, patterns) != "" }

func findPackage(names []string, patterns string) string {
	for pattern := range strings.FieldsSeq(patterns) {
		for _, name := range names {
			matches, _ := path.Match(pattern, name) // the table's patterns are valid
			if matches {
				return name
			}
		}
	}
	return ""
}

func hasKind(clues []spec.Clue, kind string) bool {
	return slices.ContainsFunc(clues, func(c spec.Clue) bool { return c.Kind == kind })
}

func filter(clues []spec.Clue, keep func(spec.Clue) bool) []spec.Clue {
	return slices.DeleteFunc(slices.Clone(clues), func(c spec.Clue) bool { return !keep(c) })
}

func isOnDisk(c spec.Clue) bool { return findKind(c.Kind).isOnDisk }

// rankSpread orders the steps, from one worker up.
func rankSpread(spread spec.Spread) int {
	return slices.Index([]spec.Spread{spec.OneWorker, spec.OneServer, spec.Affinity, spec.EveryCore}, cmp.Or(spread, spec.EveryCore))
}

// Judge returns the most that an app with these clues can take, and all clues that hold it back, the strictest first.
func Judge(clues []spec.Clue) (spec.Spread, []spec.Clue) {
	limiting := filter(clues, func(c spec.Clue) bool {
		isDisproved := !c.IsSeen && !isOnDisk(c) && slices.Contains(clues, spec.Clue{Kind: unused, Source: c.Source, IsSeen: true})
		return findKind(c.Kind).spread != "" && !isDisproved
	})
	if len(limiting) == 0 {
		return spec.EveryCore, nil
	}
	slices.SortStableFunc(limiting, func(a, b spec.Clue) int { return rankSpread(findRule(a).spread) - rankSpread(findRule(b).spread) })
	return findRule(limiting[0]).spread, limiting
}
