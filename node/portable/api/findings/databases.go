package findings

// Findings about the databases of "meshnode db".
var (
	DatabaseDown = Kind{"database_down", critical, "the database {app} on {nodes} is down: {why}",
		"start its server, or run there: systemctl start {unit}; if its data is lost: {restore}"}
	DatabaseLost = Kind{"database_down", critical, "the database {app} is down: its server {server} is not in the cluster",
		"if that server still has its disk, add it again: meshnode server add LOGIN; else put its newest copy on another server: {restore}"}
	DatabaseStopped = Kind{"database_stopped", note, "the database {app} is stopped, so no app reaches it", "meshnode start {app}"}
	DatabaseFolder  = Kind{"database_folder", critical, "the data folder of {app} is missing on {nodes}: {folder}",
		"mount its disk, and the database starts; if that disk is lost: {restore} -force"}
	DatabaseDisk = Kind{"database_disk", warning,
		"the disk of {app} on {nodes} has {free} left, and {largest} uses most; a full disk stops the database",
		"enlarge it, delete former databases (meshnode db list), or move: {restore} -on-node NAME"}
	DatabaseReadOnly = Kind{"database_read_only", critical,
		"{app} takes no writes, because it has filled the disk that it shares on {nodes}",
		"enlarge that disk, or delete a database (meshnode db list), or tables after: set default_transaction_read_only = off; " +
			"it writes again once {needed} are free"}
	DatabaseConnections = Kind{"database_connections", warning,
		"{used} of the {limit} connections that {app} may have are in use, and {largest} uses most",
		"make the apps' pools smaller, or restart it with a higher limit: {create} -connections {more}"}
	DatabaseOutdated = Kind{"database_outdated", warning, "the program of {app} on {nodes} was updated, and the former one still runs",
		"run there: systemctl restart {unit}"}
	DatabaseMemory = Kind{"database_memory", warning, "{app} uses {used} of its {limit}, and refuses writes beyond that",
		"let old keys and finished jobs expire, or raise maxmemory in {folder}/redis.conf on {nodes} and run: systemctl restart {unit}"}

	DatabaseNoPrimary = Kind{"database_down", critical, "the database {app} is down: none of {nodes} serves as its primary",
		"a failover takes up to 45 s, and needs two of these servers; " +
			"if two are lost for good: meshnode db replicate postgres -undo -force -on-node NAME"}
	DatabaseUnprotected = Kind{"database_unprotected", warning, "PostgreSQL would not survive one more failure: {why}",
		"a member that returns catches up by itself; to repair or replace one: meshnode db replicate"}
	ReplicasCutOff = DatabaseUnprotected.newVariant("",
		"open the TCP ports 25432 to 25435 between these servers, in their firewalls and in the provider's")
	RedisNoPrimary = DatabaseNoPrimary.newVariant("", "a failover takes up to 15 s, and needs two of these servers; "+
		"if the primary's server and another are lost for good: {replicate} -undo -force -on-node NAME")
	RedisUnprotected = Kind{"database_unprotected", warning, "{app} would not survive one more failure: {why}", DatabaseUnprotected.Remedy}
	RedisCutOff      = RedisUnprotected.newVariant("", "open that TCP port between these servers, in their firewalls and in the provider's")
	ReplicaDisk      = Kind{"database_disk", warning, "the disk of PostgreSQL on {subject} has {free} left; a full disk stops that member",
		"enlarge it, or delete former databases (meshnode db list); if only the primary lacks room: meshnode drain {subject}"}
	DatabaseRestarting = Kind{"database_restarting", note, "the database {app} restarts, as planned", "wait a few seconds"}
	DatabaseFailover   = Kind{"database_failover", warning, "{event}", "see: meshnode db list"}

	BackupFailed   = Kind{"backup_failed", warning, "the backup of {app} has failed: {why}", backUpNow}
	BackupUnproven = Kind{"backup_unproven", warning, "the last backup of {app} is kept, but has passed no trial restore: {why}",
		"correct that, then: meshnode db backup"}
	BackupShrunk = Kind{"backup_shrunk", warning, "the backup of {app} has shrunk from {before} to {after}",
		"if data was lost, go back: {restore} {name}; if it was meant: meshnode db backup"}
	BackupOld     = Kind{"backup_old", warning, "{app} has had no backup since {time}", backUpNow}
	BackupDamaged = Kind{"backup_damaged", warning, "the last backup of {app} is missing or damaged on {nodes}", backUpNow}
	BackupBeside  = Kind{"backup_beside", warning, "the last backup of {app} is on the database's own server",
		"start another server, or free space on one; then: meshnode db backup"}
	ArchiveBehind = Kind{"archive_behind", warning, "the archive of PostgreSQL on {nodes} has not reached {place} since {time}: {why}",
		"correct that, and it goes on by itself; to see what can be restored: meshnode db list"}
	ArchiveBeside = Kind{"archive_beside", warning, "the archive of PostgreSQL on {nodes} is on the same server: {why}",
		"start another server, or free space on one"}
	ArchiveGap = Kind{"archive_gap", note, "{app} cannot be restored to a moment from {from} to {until}",
		"nothing brings those moments back; to see the others: meshnode db list"}
	ArchiveUnproven = Kind{"archive_unproven", warning, "a trial could not restore {app} to a moment: {why}",
		"correct that, then: meshnode db backup"}
	OffSiteFailed = Kind{"off_site_failed", warning, "the off-site backup has failed: {why}",
		"correct that, or the bucket: meshnode set backup_bucket=URL; then: meshnode db backup"}
	CopyFailed = Kind{"copy_failed", warning, "the hourly copy of {subject}'s files from {nodes} to {place} fails since {time}: {why}",
		"correct that, and it goes on by itself; to see the copies: meshnode data list {subject}"}
	NoSecondCopy = Kind{"no_second_copy", note, "the files that {subject} has written have no second copy, and are lost with this disk",
		"add a server, or: meshnode set backup_bucket=https://KEY:SECRET@HOST/BUCKET"}
	NoOffSite = Kind{"no_off_site", note, "no backup is off-site, so all data is lost if all servers are",
		"meshnode set backup_bucket=https://KEY:SECRET@HOST/BUCKET"}
)

const backUpNow = "see what is left: meshnode db list; to try again now: meshnode db backup"
