package databases

import (
	"context"

	"meshnode/node/portable/api"
)

// peerAction is what one server asks of another, or of itself. Its value is on the wire, so servers of other versions rely on it.
// Where an operator's action has the same name, that one finds the server, and this one does the work there.
type peerAction string

const (
	peerCreate           peerAction = "create"
	peerCreateForPreview peerAction = "create-for-preview"
	peerRestore          peerAction = "restore"
	peerMove             peerAction = "move"
	peerLoad             peerAction = "load"
	peerRetire           peerAction = "retire"
	peerDelete           peerAction = "delete"
	peerExtend           peerAction = "add-extension"
	peerAdmitReader      peerAction = "admit-reader"
	peerInspect          peerAction = "inspect"
	peerCheckRoom        peerAction = "check-room"

	peerDump       peerAction = "dump"
	peerDumpMoment peerAction = "dump-moment"
	peerTry        peerAction = "try"
	peerStore      peerAction = "store"
	peerCopy       peerAction = "copy"
	peerProve      peerAction = "prove"
	peerRead       peerAction = "read"
	peerPrune      peerAction = "prune"
	peerListFiles  peerAction = "list-files"
	peerSync       peerAction = "sync-archive"

	peerAdopt      peerAction = "adopt"
	peerAdoptRedis peerAction = "adopt-redis"
)

// findAction returns the handler of an operator's action, or nil if this version does not know it.
func (m *Manager) findAction(name api.DatabaseAction) action {
	r, in, b := m.records, m.instances, m.backups
	switch name {
	case api.DatabaseChoose:
		return in.choose
	case api.DatabasePrepare:
		return in.prepare
	case api.DatabaseCreate:
		return r.withRecord(in.create)
	case api.DatabaseURL:
		return r.withRecord(func(context.Context, job, record) error { return nil })
	case api.DatabaseUse:
		return r.withRecord(in.use)
	case api.DatabaseTry:
		return in.tryAtServer
	case api.DatabaseRestore:
		return r.withRecord(in.restore)
	case api.DatabaseDelete:
		return r.withRecord(in.delete)
	case api.DatabaseMove:
		return r.atDatabase(peerMove)
	case api.DatabaseExtend:
		return r.atDatabase(peerExtend)
	case api.DatabaseAdmitReader:
		return r.atDatabase(peerAdmitReader)
	case api.DatabaseDump:
		return r.withRecord(b.dump)
	case api.DatabaseBackUp:
		return b.backUpOnRequest
	case api.DatabaseBackUpProject:
		return b.backUpProject
	case api.DatabaseFindMoment:
		return b.findMoment
	case api.BucketSet:
		return b.setBucket
	case api.BucketFetch:
		return b.fetchSnapshot
	case api.BucketList:
		return b.listBucket
	case api.ReplicasGet:
		return m.replicator.getReplicaSet
	case api.ReplicasSet:
		return m.replicator.saveReplicaSet
	case api.RedisReplicasGet:
		return m.replicator.getRedisSet
	case api.RedisReplicasSet:
		return m.replicator.saveRedisSet
	}
	return nil
}

// findPeerAction returns the handler of a server's action, or nil if this version does not know it.
func (m *Manager) findPeerAction(name peerAction) action {
	r, in, b := m.records, m.instances, m.backups
	switch name {
	case peerCreate:
		return in.withLock(in.archiver.around(in.createHere))
	case peerCreateForPreview:
		return in.withLock(in.createForPreviewHere)
	case peerRestore:
		return in.withLock(in.archiver.around(in.restoreHere))
	case peerMove:
		return in.withLock(in.archiver.around(in.moveAway))
	case peerLoad:
		return in.withLock(in.archiver.around(in.loadMoved))
	case peerRetire:
		return in.withLock(in.retireHere)
	case peerDelete:
		return in.withLock(in.dropHere)
	case peerExtend:
		return in.withLock(in.extendHere)
	case peerAdmitReader:
		return r.withRecord(in.admitReaderHere)
	case peerInspect:
		return in.inspectHere
	case peerCheckRoom:
		return in.checkRoomHere
	case peerDump:
		return r.withRecord(b.dumpHere)
	case peerDumpMoment:
		return b.dumpMomentHere
	case peerTry:
		return b.tryHere
	case peerStore:
		return b.withLock(b.storeBackup)
	case peerCopy:
		return b.withLock(b.copyBackup)
	case peerProve:
		return b.withLock(b.proveBackup)
	case peerRead:
		return r.withRecord(b.readBackup)
	case peerPrune:
		return r.withRecord(b.pruneBackup)
	case peerListFiles:
		return b.listFiles
	case peerSync:
		return in.archiver.syncHere
	case peerAdopt:
		return m.replicator.adoptHere
	case peerAdoptRedis:
		return r.withRecord(m.replicator.adoptRedisHere)
	}
	return nil
}
