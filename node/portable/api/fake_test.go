package api

import (
	"context"
	"net"
	"path/filepath"
	"testing"
	"time"

	"meshnode/balancer/stats"
)

// fake answers every backend method with what a test put into it, and keeps what it was asked.
type fake struct {
	apps        Apps
	identity    Identity
	status      Status
	workers     []WorkerStatus
	description Description
	progress    Progress
	local       LocalStatus
	hello       Hello
	lines       []LogLine
	err         error
	asked       chan any // buffered: what each call carried
	block       bool     // wait for the end of the context before answering
}

func newFake() *fake { return &fake{asked: make(chan any, 64)} }

func (f *fake) note(ctx context.Context, what any) error {
	f.asked <- what
	if f.block {
		<-ctx.Done()
		return ctx.Err()
	}
	return f.err
}

// question is what a handler was asked: its operation, the open parts of the path, and what came with it.
type question struct {
	Pattern, App, Part string
	In                 any
}

// by has an operation answered by f with out.
func by[In, Out any](f *fake, o Operation[In, Out], out Out) Route {
	return o.Handle(func(ctx context.Context, r Request, in In) (Out, error) {
		return out, f.note(ctx, question{o.pattern, r.App, r.Param("node") + r.Param("operator") + r.Param("id") + r.Param("host"), in})
	})
}

func (f *fake) logs(ctx context.Context, q LogQuery, emit func(LogLine) error) error {
	f.asked <- q
	for _, line := range f.lines {
		if err := emit(line); err != nil {
			return err
		}
	}
	if q.Follow && f.err == nil {
		<-ctx.Done()
		return ctx.Err()
	}
	return f.err
}

// changed is the answer of f to every change of the configuration.
func changed() Change { return Change{App: "api", Index: 7, Release: 3} }

// operators are all operations of operators, answered by f as it is now.
func (f *fake) operators() []Route {
	return []Route{
		by(f, OpDatabases, []Database{}), OpDatabase.Handle(nil), by(f, OpArchives, map[string]Archive{}),
		by(f, OpPreviews, []Preview{}), by(f, OpOpenPreview, Preview{}), by(f, OpDeletePreview, Preview{}),
		by(f, OpPreviewSettings, PreviewSettings{}),
		by(f, OpFileCopies, FileCopies{}),
		OpExec.Handle(acceptEcho), by(f, OpBuilder, Builder{}), OpBuild.Handle(nil), by(f, OpChooseNode, NodeChoice{}),
		by(f, OpAssets, AssetReport{}), by(f, OpEvents, []Event{}), by(f, OpHistory, []Point{}),
		by(f, OpRoutes, []SiteRoute{}), by(f, OpTestNotify, WebhookResponse{}),
		by(f, OpStatus, f.status), by(f, OpApps, f.apps), by(f, OpCheckData, []Warning{}), by(f, OpWorkers, f.workers),
		by(f, OpTryFiles, TrialResult{}), by(f, OpTryWorker, TrialResult{}),
		by(f, OpDescribe, f.description), by(f, OpProgress, f.progress), by(f, OpExplain, Explanation{App: "api"}),
		by(f, OpReleases, []Release{{Release: 3, State: ReleaseServing}}), OpLogs.Handle(f.logs), by(f, OpStart, changed()),
		by(f, OpReload, changed()), by(f, OpScale, changed()),
		by(f, OpDeploy, Deployment{}), by(f, OpDeployment, Deployment{}), by(f, OpRollbackProject, Deployment{}),
		by(f, OpStop, changed()), by(f, OpDelete, changed()), by(f, OpRollback, changed()),
		by(f, OpSendOrder, []OrderAnswer{{Node: "a", Error: "disk"}}), by(f, OpMatchSecrets, KeptAnswer{Names: []string{"TOKEN"}}),
		by(f, OpPurgeCache, PurgeResult{}), by(f, OpActionsKey, ActionsKey{}),
		by(f, OpHosts, []Host{}), by(f, OpAddHosts, []Host{}), by(f, OpRemoveHosts, RemovedHosts{}),
		by(f, OpPurge, changed()), by(f, OpFindFiles, nil), by(f, OpContested, nil), by(f, OpMatchProduction, KeptAnswer{}), RefusalRoute(),
		by(f, OpPromote, changed()), by(f, OpPreflight, []Look{{Node: "a"}}), by(f, OpMissingChunks, ChunkNames{Names: []string{"00"}}),
		by(f, OpUploadChunks, None{}),
		by(f, OpDoctor, Diagnosis{}), by(f, OpTryUser, Check{}),
		by(f, OpUpgradeStatus, Upgrade{}), by(f, OpWhoAmI, Caller{Via: ViaSocket}), by(f, OpAudit, Audit{}),
		by(f, OpOperators, nil), by(f, OpSet, changed()), by(f, OpUpgrade, Upgrade{Path: "/x"}), by(f, OpLeave, None{}),
		by(f, OpCertificates, nil), by(f, OpImportCertificate, Certificate{Name: "a"}), by(f, OpDeleteCertificate, Certificate{Name: "a"}),
		by(f, OpKill, None{}), by(f, OpForceLeave, None{}), by(f, OpRevokeOperator, Change{Index: 9}),
		by(f, OpCreateOperator, Operator{Name: "alice", Bundle: "the private key"}),
		by(f, OpAdmissions, nil), by(f, OpAdmit, Admission{Node: "d"}), by(f, OpTokens, nil), by(f, OpCreateToken, NewToken{Token: Token{ID: "1"}, Text: "mt1-x"}),
		by(f, OpRevokeToken, None{}), by(f, OpRotateKey, Rotation{Key: "k"}), by(f, OpSnapshot, Snapshot{Index: 7, State: []byte{0, 255}}),
		by(f, OpRecoveryStatus, Recovery{Node: "a", Running: true}), by(f, OpRecover, Recovery{Node: "a", Voters: 3}),
		OpMoveData.Handle(f.echo), by(f, OpIdentify, f.identity), by(f, OpForgetData, None{}),
		OpBackup.Handle(f.echo), OpRestoreShared.Handle(f.echo), by(f, OpRestoreRecords, None{}), by(f, OpDrain, changed()),
		by(f, OpLeaveMember, None{}), by(f, OpProjects, Projects{}), by(f, OpReseal, nil),
		by(f, OpSealSnapshotKey, SealedSnapshotKey{}), by(f, OpOpenSnapshotKey, SnapshotKey{}),
	}
}

// peers are all operations of peers.
func (f *fake) peers() []Route {
	return []Route{
		OpLocalMoveData.Handle(f.echo), OpLocalSendData.Handle(f.echo),
		OpLocalBackup.Handle(f.echo), OpLocalRestoreShared.Handle(f.echo), by(f, OpCopyAudit, None{}),
		by(f, OpForget, None{}), by(f, OpLocalLeave, None{}),
		by(f, OpClaimZero, []string{}),
		by(f, OpHello, f.hello), by(f, OpApply, Applied{42}), by(f, OpRenewLease, Applied{7}), by(f, OpLocalCheckData, []Check{}),
		by(f, OpLocalStatus, f.local), OpLocalLogs.Handle(f.logs), by(f, OpLocalAudit, Audit{}),
		by(f, OpLocalTryWorker, TrialResult{}), by(f, OpLocalOwnUser, OwnUserAnswer{}), by(f, OpLocalContested, nil),
		by(f, OpLocalExplain, Explanation{App: "api"}), by(f, OpLocalOrder, None{}), by(f, OpLocalAdmissions, []Admission{{Node: "d"}}),
		by(f, OpLocalAdmit, Admission{Node: "d"}),
		by(f, OpLeadRotation, Rotation{Key: "k"}), by(f, OpKeyState, KeyState{Key: "k"}), by(f, OpStepKey, None{}),
		by(f, OpProbe, Knocked{}),
		by(f, OpShareHarm, None{}),
		by(f, OpVisitorReport, VisitorReport{}),
		by(f, OpLocalEvents, []Event{}), by(f, OpCopyEvents, None{}), by(f, OpLocalHistory, []LocalStep{}), by(f, OpInspect, Evidence{}),
		by(f, OpLocalRoutes, map[string][]stats.Route{}),
		OpLocalBuild.Handle(nil), by(f, OpBuildOffer, BuildOffer{}),
		OpLocalDatabase.Handle(nil), OpLocalExec.Handle(acceptEcho), by(f, OpEcho, Echo{}), by(f, OpClaimPrimary, []PrimaryClaim{}),
		OpLocalCopy.Handle(nil),
		by(f, OpLocalPreflight, Look{Node: "a"}), by(f, OpChunks, Blob("\x00\xff")), by(f, OpLocalMissingChunks, ChunkNames{}),
		by(f, OpAssetLedgers, AssetLedgers{}), by(f, OpSharePurges, Purges{}),
	}
}

// serve starts a server of f on a Unix socket and returns it, a client of it, and the socket's path.
func serve(t *testing.T, f *fake, local bool) (*Server, *Client, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Routes: f.peers()}
	if local {
		o = Options{Routes: f.operators(), Access: Access{Caller: SocketCaller}}
	}
	s := NewServer(o)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	client := NewClient(func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", path)
	})
	t.Cleanup(func() {
		client.Close()
		if err := s.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		if err := <-served; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return s, client, path
}

// asked returns the next thing the backend was asked.
func asked(t *testing.T, f *fake) any {
	t.Helper()
	select {
	case what := <-f.asked:
		return what
	case <-time.After(10 * time.Second):
		t.Fatal("the backend was not asked")
		return nil
	}
}
