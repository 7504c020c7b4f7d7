package findings

// Findings about the databases of "meshnode db".
var (
	DatabaseDown = Kind{"database_down", critical, "the database {app} on {nodes} is down: {why}",
		"start its server, or run there: systemctl start {unit}; if its data is lost: {restore}"}
	DatabaseLost = Kind{"database_down", critical, "the database {app} is down: its server {server} is not in the cluster",
		"put its last backup on another server: {restore}"}
	DatabaseStopped = Kind{"database_stopped", note, "the database {app} is stopped, so no app reaches it", "meshnode start {app}"}
	DatabaseFolder  = Kind{"database_folder", critical, "the data folder of {app} is missing on {nodes}: {folder}",
		"mount its disk, and the database starts; if that disk is lost: {restore} -force"}
	DatabaseDisk = Kind{"database_disk", warning, "the disk of {app} on {nodes} has {free} left; a full disk stops the database",
		"enlarge it, delete former databases (meshnode db list), or move: {restore} -on-node NAME"}
	DatabaseConnections = Kind{"database_connections", warning, "{used} of the {limit} connections of {app} are in use",
		"make the apps' pools smaller, or restart it with a higher limit: {create} -connections {more}"}
	DatabaseMemory = Kind{"database_memory", warning, "{app} uses {used} of its {limit}, and refuses writes beyond that",
		"let old keys and finished jobs expire, or raise maxmemory in {folder}/redis.conf on {nodes} and run: systemctl restart {unit}"}

	DatabaseNoPrimary = Kind{"database_down", critical, "the database {app} is down: none of {nodes} serves as its primary",
		"a failover takes up to 45 s, and needs two of these servers; " +
			"if two are lost for good: meshnode db replicate -undo -force -on-node NAME"}
	DatabaseUnprotected = Kind{"database_unprotected", warning, "PostgreSQL would not survive one more failure: {why}",
		"a member that returns catches up by itself; to repair or replace one: meshnode db replicate"}
	DatabaseFailover = Kind{"database_failover", warning, "{event}", "see: meshnode db list"}

	BackupFailed  = Kind{"backup_failed", warning, "the backup of {app} has failed: {why}", backUpNow}
	BackupOld     = Kind{"backup_old", warning, "{app} has had no backup since {time}", backUpNow}
	BackupDamaged = Kind{"backup_damaged", warning, "the last backup of {app} is missing or damaged on {nodes}", backUpNow}
	BackupBeside  = Kind{"backup_beside", warning, "the last backup of {app} is on the database's own server",
		"prepare another server for backups: {create}"}
	OffSiteFailed = Kind{"off_site_failed", warning, "the off-site backup has failed: {why}",
		"correct that, or the bucket: meshnode set backup_bucket=URL; then: meshnode db backup"}
	NoOffSite = Kind{"no_off_site", note, "no backup is off-site, so all data is lost if all servers are",
		"meshnode set backup_bucket=https://KEY:SECRET@HOST/BUCKET"}
)

const backUpNow = "earlier backups are kept; to try again now: meshnode db backup"
