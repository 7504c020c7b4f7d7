// Package databases creates, backs up, restores and watches the databases of projects.
//
// Read manager.go, actions.go, surroundings.go, record.go and service.go. Then one part: for instances create.go, restore.go, monitor.go,
// shares.go, diskguard.go and updates.go; for backups rounds.go, backup.go, retention.go, offsite.go, rivals.go and backupstate.go; for the
// archive archiver.go, archivestream.go, archiveresume.go, archivebase.go, moments.go and archiverounds.go; for
// replicas replicamonitor.go, replicachecks.go, replicaset.go and switchover.go, and for those of Redis redisset.go,
// redismember.go and redisswitchover.go.
//
// Concurrency: a Manager is safe for concurrent use. A server changes one database at a time, and tries one backup at a time.
package databases
