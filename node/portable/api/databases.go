package api

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"slices"
	"time"

	"meshnode/store/spec"
)

// DatabaseAction is what an operator asks for with OpDatabase.
type DatabaseAction string

// Actions of OpDatabase.
const (
	DatabasePrepare       DatabaseAction = "prepare" // records the database if it is new, and chooses a server
	DatabaseCreate        DatabaseAction = "create"
	DatabaseURL           DatabaseAction = "url"
	DatabaseUse           DatabaseAction = "use" // gives the apps a database that a file's URL has kept from them
	DatabaseDump          DatabaseAction = "dump"
	DatabaseBackUp        DatabaseAction = "backup"
	DatabaseRestore       DatabaseAction = "restore"
	DatabaseMove          DatabaseAction = "move"
	DatabaseDelete        DatabaseAction = "delete"
	DatabaseBackUpProject DatabaseAction = "backup-project"
	DatabaseChoose        DatabaseAction = "choose-server" // like DatabasePrepare, but it records nothing
	DatabaseTry           DatabaseAction = "try"
	DatabaseExtend        DatabaseAction = "add-extension"
	DatabaseAdmitReader   DatabaseAction = "admit-reader" // like DatabaseURL, for a login that only reads
	DatabaseFindMoment    DatabaseAction = "find-moment"  // checks DatabaseRequest.At, or finds the last moment
	BucketList            DatabaseAction = "list-sets"
	ReplicasGet           DatabaseAction = "get-replicas"
	ReplicasSet           DatabaseAction = "replicate"
	RedisReplicasGet      DatabaseAction = "get-redis-replicas"
	RedisReplicasSet      DatabaseAction = "replicate-redis"
	BucketSet             DatabaseAction = "set-bucket"
	BucketFetch           DatabaseAction = "fetch-snapshot"
)

// Database is a project's database.
type Database struct {
	spec.DatabaseID
	Name     string         `json:"name"`               // of the database and its role
	App      string         `json:"app"`                // the service that offers it on every server
	Port     int            `json:"port"`               // on 127.0.0.1 of every server
	Node     string         `json:"node"`               // the server with its data, or the last primary
	State    string         `json:"state"`              // `up`, `down`, `incomplete` until `db create` ends, or `lost` with its server
	Bytes    uint64         `json:"bytes"`              // its size, if it is up
	Backups  []DatabaseCopy `json:"backups"`            // proven by a trial restore; newest first
	Unproven []DatabaseCopy `json:"unproven,omitempty"` // whole dumps without a passed trial; newest first
	Former   []DatabaseCopy `json:"former"`             // what restores and moves have replaced
	Stage    string         `json:"stage,omitempty"`    // unless it is production's
	Preview  string         `json:"preview,omitempty"`  // the ID of the preview with which it ends
	// OwnURLFile is the file from which the apps take another URL. While it is set, they do not get this database.
	OwnURLFile string `json:"own_url_file,omitempty"`
	// IsForeign is true if its record has come from the snapshot of another cluster, and its data has not yet.
	IsForeign   bool         `json:"foreign,omitempty"`
	Replication *Replication `json:"replication,omitempty"` // after `db replicate`
	Archive     *Archive     `json:"archive,omitempty"`     // of a PostgreSQL, in `db list`
}

// Archive says to which moments a database can be restored.
type Archive struct {
	Spans  []Span    `json:"spans"`            // oldest first; between two there is a gap
	Places []string  `json:"places"`           // the servers that have the last span, and `the bucket`
	Proven time.Time `json:"proven,omitzero"`  // when a trial has last restored a moment
	Unread string    `json:"unread,omitempty"` // why a server or the bucket, which may have more, could not be read
}

// Span is a stretch of time, both ends included.
type Span struct {
	From  time.Time `json:"from"`  // the first second
	Until time.Time `json:"until"` // the last
}

// ArchiveCopy stands for the name of a backup if a request means a moment of the archive.
const ArchiveCopy = "archive"

// Values of Database.State.
const (
	DatabaseUp         = "up"
	DatabaseDown       = "down"
	DatabaseIncomplete = "incomplete"
	DatabaseLost       = "lost"
)

// DatabaseCopy is a backup, or a database that was replaced.
type DatabaseCopy struct {
	Name    string    `json:"name"`
	Time    time.Time `json:"time"`
	Node    string    `json:"node"`
	Bytes   uint64    `json:"bytes,omitempty"`
	SHA256  string    `json:"sha256,omitempty"`
	OffSite string    `json:"off_site,omitempty"` // its object in the bucket
	Others  []string  `json:"others,omitempty"`   // further servers that have it
	IsAway  bool      `json:"away,omitempty"`     // neither a server that is up nor the bucket has it
	Kind    string    `json:"kind,omitempty"`     // `nightly`, `manual`, or `repair` after a restore, a move or `db create`
	Number  uint64    `json:"number,omitempty"`   // orders the backups, whatever the clocks say
	Reason  string    `json:"reason,omitempty"`   // why it is unproven
	// HeldNights is for how many more nights it stays, because the next one was less than half its size.
	HeldNights int    `json:"held_nights,omitempty"`
	ShrunkFrom string `json:"shrunk_from,omitempty"` // the backup before it, if that was more than twice its size
}

// Values of DatabaseCopy.Kind.
const (
	BackupNightly = "nightly"
	BackupManual  = "manual"
	BackupRepair  = "repair"
)

// SetPrefix begins the name of each backup in the bucket.
const SetPrefix = "meshnode-"

// BackupSet is a backup in the bucket.
type BackupSet struct {
	Name       string    `json:"name"`
	Time       time.Time `json:"time"`
	IsComplete bool      `json:"complete"`
}

// ListNodes returns the servers that have a backup.
func (c DatabaseCopy) ListNodes() []string { return append([]string{c.Node}, c.Others...) }

// ListBackups returns the proven and the unproven backups, newest first.
func (d Database) ListBackups() []DatabaseCopy {
	all := slices.Concat(d.Unproven, d.Backups)
	slices.SortStableFunc(all, func(a, b DatabaseCopy) int { return cmp.Compare(b.Number, a.Number) })
	return all
}

// FormatDumpObject returns the name of a database's dump in a backup of the bucket. name is Database.Name.
func FormatDumpObject(set, name string) string { return set + "/" + name + ".dump.age" }

// Instance names the process that holds the database. A server has one PostgreSQL, and one Redis for each project.
func (d Database) Instance() string {
	if d.Engine == spec.Redis {
		return "redis-" + d.Name
	}
	return string(spec.Postgres)
}

// Unit is the instance's service of systemd.
func (d Database) Unit() string { return "meshnode-" + d.Instance() }

// Folder holds the instance's data and settings.
func (d Database) Folder() string { return path.Join(spec.DatabasesFolder, d.Instance()) }

// SettingsFile is in the data folder, so the instance cannot start on a disk that lacks its data.
func (d Database) SettingsFile() string {
	if d.Engine == spec.Redis {
		return path.Join(d.Folder(), "redis.conf")
	}
	return path.Join(d.Folder(), "postgresql.conf")
}

// ShellCommand opens the engine's client with the variables of App.
func (d Database) ShellCommand() []string {
	if d.Engine == spec.Redis {
		return []string{"redis-cli", "-p", fmt.Sprint(d.InstancePort())}
	}
	return []string{"env", "LC_ALL=C.UTF-8", "psql"}
}

// ReaderName is the login that only reads.
func (d Database) ReaderName() string { return d.Name + "_reader" }

// ReaderShellCommand is ShellCommand with that login. It derives the password as AsReader does, so that no command line shows it.
func (d Database) ReaderShellCommand() []string {
	variable, login := "PGPASSWORD", []string{"--username", d.ReaderName()}
	if d.Engine == spec.Redis {
		variable, login = "REDISCLI_AUTH", []string{"--user", d.ReaderName()}
	}
	script := fmt.Sprintf(`%s=$(printf %%s "$%[1]s" | sha256sum | cut -c 1-32); exec "$@"`, variable)
	return slices.Concat([]string{"sh", "-c", script, "sh"}, d.ShellCommand(), login)
}

// InstancePort is where the instance itself listens, on its own server.
func (d Database) InstancePort() int {
	if d.Engine == spec.Redis && d.Preview != "" { // its service runs it, on a port that changes
		return d.Port
	}
	if d.Engine == spec.Redis {
		return d.Port + 1
	}
	return spec.PostgresPort
}

// ReplicationName returns the Replication.App of the database's replica set.
func (d Database) ReplicationName() string {
	if d.Engine == spec.Redis {
		return d.App
	}
	return ""
}

// replicaPortOffset leads from the ports of all databases to as many others.
const replicaPortOffset = 1000

// ReplicaPort is where the members of a replicated Redis reach each other, by TLS.
func (d Database) ReplicaPort() uint16 { return uint16(d.Port + replicaPortOffset) }

// SentinelPort is the same for their Sentinels.
func (d Database) SentinelPort() uint16 { return d.ReplicaPort() + 1 }

// MemberFolder has the files that a member of a replicated Redis needs beside its data.
func (d Database) MemberFolder() string { return path.Join(d.Folder(), "replica") }

// IdentityFile has a member's certificate and key. Its name tells whether a running instance still uses those of an earlier set.
func (d Database) IdentityFile(m ReplicaMember) string {
	return path.Join(d.MemberFolder(), m.Name+".pem")
}

// RootFile has the certificate of the set's authority.
func (d Database) RootFile() string { return path.Join(d.MemberFolder(), "ca.crt") }

// FormatDatabaseCommand returns a command about the database that works in any folder.
func FormatDatabaseCommand(action string, id spec.DatabaseID) string {
	return fmt.Sprintf("meshnode db %s %s -project %s", action, id.Engine, ShellQuote(id.Project))
}

// DatabaseRequest holds the arguments of all actions.
type DatabaseRequest struct {
	spec.DatabaseID
	Node string `json:"node,omitempty"` // where the database shall be
	// Copy names a backup, a former database or an off-site set. A restore without it reads the session's input.
	Copy      string       `json:"copy,omitempty"`
	Source    *spec.Source `json:"source,omitempty"` // of a project that has not been deployed yet
	Bucket    string       `json:"bucket,omitempty"` // in place of the cluster's
	Kind      string       `json:"kind,omitempty"`   // of a backup
	Extension string       `json:"extension,omitempty"`
	FormerKey string       `json:"former_key,omitempty"`
	Replicas  ReplicaSet   `json:"replicas,omitzero"` // without members, it deletes the record
	// At is the moment for ArchiveCopy. Of names the project whose archive it is, if that is another.
	At time.Time `json:"at,omitzero"`
	Of string    `json:"of,omitempty"`
}

// BucketAccess names a cluster's copies in a bucket. The zero value means this cluster's, in its own.
type BucketAccess struct {
	URL       string `json:"url,omitempty"`
	FormerKey string `json:"former_key,omitempty"`
	Cluster   string `json:"cluster,omitempty"`
}

// DatabaseResult holds the results of all actions.
type DatabaseResult struct {
	Database
	Password string      `json:"password,omitempty"`
	Target   string      `json:"target,omitempty"` // the server that DatabasePrepare has chosen
	Replicas ReplicaSet  `json:"replicas,omitzero"`
	Sets     []BackupSet `json:"sets,omitempty"`
	// FormerKey is the earlier cluster key that has opened the snapshot of BucketFetch, and that its secrets need too.
	FormerKey string `json:"former_key,omitempty"`
	// Moment is that of DatabaseFindMoment. For BucketFetch it is the time of the set, unless its cluster has written a complete one since.
	Moment time.Time `json:"moment,omitzero"`

	isReader bool
}

// AsReader returns the database with the login that only reads. Its password follows from the owner's, but does not reveal it.
func (r DatabaseResult) AsReader() DatabaseResult {
	sum := sha256.Sum256([]byte(r.Password))
	r.Password, r.isReader = hex.EncodeToString(sum[:16]), true
	return r
}

// User is the name in the URL.
func (r DatabaseResult) User() string {
	switch {
	case r.isReader:
		return r.ReaderName()
	case r.Engine == spec.Redis:
		return "default"
	}
	return r.Name
}

// URL is what the project's apps get.
func (r DatabaseResult) URL() string {
	if r.Engine == spec.Redis {
		return fmt.Sprintf("redis://%s:%s@127.0.0.1:%d", r.User(), r.Password, r.Port)
	}
	return fmt.Sprintf("postgresql://%s:%s@127.0.0.1:%d/%s", r.User(), r.Password, r.Port, r.Name)
}

// CheckLeavesProject refuses to take an app out of a project whose database it may use.
func CheckLeavesProject(app spec.App, project string, engines []spec.Engine) error {
	for _, e := range engines {
		if !app.SetsVariable(e.Variable()) {
			return Errorf(CodeConflict, fmt.Sprintf("first give it a value of its own: meshnode change %s -only %[1]s -secret-env %s=VALUE",
				ShellQuote(app.Name), e.Variable()), "nothing was changed: %s would lose the %s of %s", app.Name, e.Variable(), project)
		}
	}
	return nil
}
