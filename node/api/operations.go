package api

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"strings"

	"meshnode/balancer/stats"

	"meshnode/store/spec"
)

// Operation is one thing that a node can be asked for. Its row below is the only place that says by which method and path, who may, and what the audit log
// calls it; the client asks with it, and whoever answers binds a handler to it.
type Operation[In, Out any] struct {
	pattern string // method and path, such as "POST /v1/apps/{app}/scale"
	role    string // least role that gets it from elsewhere; roleServer: only users of the servers themselves; rolePeer: only other servers
	word    string // in the audit log; "" = it changes nothing and is not recorded; in braces: that part of the path; see ifRefused
}

// LineOperation is one whose answer are log lines.
type LineOperation struct{ pattern, role string }

// Roles that no operator's certificate has.
const (
	roleServer = "server"
	rolePeer   = "peer"
)

// ifRefused begins the word of an operation that changes nothing itself, but belongs to a change. It is recorded only if it fails.
const ifRefused = "?"

// isChange reports whether an operation with this word changes something.
func isChange(word string) bool { return word != "" && !strings.HasPrefix(word, ifRefused) }

// What operators ask for: apps. A change is answered once it is committed; the nodes follow on their own.
var (
	OpWorkers  = Operation[WorkersQuery, []WorkerStatus]{"GET /v1/workers", RoleViewer, ""}
	OpApps     = Operation[Scope, Apps]{"GET /v1/apps", RoleViewer, ""}
	OpDescribe = Operation[None, Description]{"GET /v1/apps/{app}", RoleViewer, ""}
	// OpProgress never calls a change done on a node that has not applied the index of the asked one. An app that does not exist any more
	// is done where none of its workers is left.
	OpProgress = Operation[ProgressQuery, Progress]{"GET /v1/apps/{app}/progress", RoleViewer, ""}
	OpAssets   = Operation[None, AssetReport]{"GET /v1/apps/{app}/assets", RoleViewer, ""}
	OpReleases = Operation[None, []Release]{"GET /v1/apps/{app}/releases", RoleViewer, ""}
	OpExplain  = Operation[ExplainQuery, Explanation]{"GET /v1/apps/{app}/explain", RoleViewer, ""}
	OpData     = Operation[None, []Warning]{"GET /v1/apps/{app}/data", RoleViewer, ""}
	OpLogs     = LineOperation{"GET /v1/logs", RoleViewer}
	OpStart    = Operation[StartRequest, Change]{"POST /v1/apps", RoleAdmin, "start"}
	OpReload   = Operation[ReloadRequest, Change]{"POST /v1/apps/{app}/reload", RoleAdmin, "reload"}
	OpScale    = Operation[ScaleRequest, Change]{"POST /v1/apps/{app}/scale", RoleAdmin, "scale"}
	OpStop     = Operation[None, Change]{"POST /v1/apps/{app}/stop", RoleAdmin, "stop"}
	OpDelete   = Operation[None, Change]{"DELETE /v1/apps/{app}", RoleAdmin, "delete"}
	OpRollback = Operation[RollbackRequest, Change]{"POST /v1/apps/{app}/rollback", RoleAdmin, "rollback"}
	OpTend     = Operation[Order, []OrderAnswer]{"POST /v1/orders/{order}", RoleAdmin, "{order}"}
	OpPromote  = Operation[None, Change]{"POST /v1/apps/{app}/promote", RoleAdmin, "promote"}
	// OpDeploy proposes a deployment, which OpDeployment follows.
	OpDeploy          = Operation[DeployRequest, Deployment]{"POST /v1/deployments", RoleAdmin, "deploy"}
	OpDeployment      = Operation[None, Deployment]{"GET /v1/deployments/{id}", RoleViewer, ""}
	OpRollbackProject = Operation[ProjectRollbackRequest, Deployment]{"POST /v1/projects/{project}/rollback", RoleAdmin, "rollback"}
	OpProjects        = Operation[None, Projects]{"GET /v1/projects", RoleViewer, ""}
	// OpMissingChunks and OpKeepChunks bring the files of a release to the node before anything of it is changed: what is recorded is its start.
	OpMissingChunks = Operation[ChunkNames, ChunkNames]{"POST /v1/chunks/missing", RoleAdmin, ifRefused + "deploy"}
	OpKeepChunks    = Operation[Blob, None]{"POST /v1/chunks", RoleAdmin, ifRefused + "deploy"}
	OpLook          = Operation[LookRequest, []Look]{"POST /v1/look", RoleAdmin, ""}
	// OpKept changes nothing, though it is a POST: values must not stand in a path. An admin, who may ask, may also have the app print them.
	OpKept = Operation[KeptRequest, KeptAnswer]{"POST /v1/apps/{app}/secrets", RoleAdmin, ""}
	// OpReportRefusal records a verb that was refused before it asked for its change: see Attempt.
	OpReportRefusal = Operation[RefusalReport, None]{"POST /v1/refusals", RoleViewer, ifRefused + "change"}
)

// What runs a process for an operator.
var (
	OpExec      = SessionOperation[ExecRequest, ExecResult]{"POST /v1/apps/{app}/exec", RoleAdmin, "exec"}
	OpLocalExec = SessionOperation[ExecRequest, ExecResult]{"POST /peer/v1/apps/{app}/exec", rolePeer, ""}
	OpBuilder   = Operation[None, Builder]{"GET /v1/builder", RoleAdmin, ""}
	OpBuild     = SessionOperation[BuildRequest, BuildResult]{"POST /v1/builds", RoleAdmin, "build"}
)

// What happens, and how it goes.
var (
	OpHistory      = Operation[HistoryQuery, []Point]{"GET /v1/history", RoleViewer, ""}
	OpEvents       = Operation[EventQuery, []Event]{"GET /v1/events", RoleViewer, ""}
	OpRoutes       = Operation[RoutesQuery, []SiteRoute]{"GET /v1/routes", RoleViewer, ""}
	OpTestNotify   = Operation[None, WebhookResponse]{"POST /v1/notify/test", RoleAdmin, ifRefused + "set"}
	OpLocalRoutes  = Operation[RouteNames, map[string][]stats.Route]{"POST /peer/v1/routes", rolePeer, ""}
	OpLocalHistory = Operation[HistoryQuery, []LocalStep]{"GET /peer/v1/history", rolePeer, ""}
	OpLocalEvents  = Operation[EventQuery, []Event]{"GET /peer/v1/events", rolePeer, ""}
	OpCopyEvents   = Operation[EventBatch, None]{"POST /peer/v1/events", rolePeer, ""}
	OpInspect      = Operation[InspectRequest, Evidence]{"POST /peer/v1/inspect", rolePeer, ""}
)

// What operators ask for: servers. What makes or shows something that outlives the certificate of an admin is for the servers' own users alone: other
// certificates, the cluster key.
var (
	OpStatus            = Operation[None, Status]{"GET /v1/status", RoleViewer, ""}
	OpDoctor            = Operation[None, Diagnosis]{"GET /v1/doctor", RoleViewer, ""}
	OpUpgraded          = Operation[None, Upgrade]{"GET /v1/upgrade", RoleViewer, ""}
	OpWhoAmI            = Operation[None, Caller]{"GET /v1/whoami", RoleViewer, ""}
	OpAudit             = Operation[AuditQuery, Audit]{"GET /v1/audit", RoleViewer, ""}
	OpOperators         = Operation[None, []Operator]{"GET /v1/operators", RoleViewer, ""}
	OpCertificates      = Operation[None, []Certificate]{"GET /v1/certificates", RoleViewer, ""}
	OpImportCertificate = Operation[CertificateRequest, Certificate]{"POST /v1/certificates", RoleAdmin, "cert import"}
	OpDeleteCertificate = Operation[None, Certificate]{"DELETE /v1/certificates/{host}", RoleAdmin, "cert delete"}
	OpSet               = Operation[SetRequest, Change]{"POST /v1/settings", RoleAdmin, "set"}
	OpUpgrade           = Operation[UpgradeRequest, Upgrade]{"POST /v1/upgrade", RoleAdmin, "upgrade"}
	OpLeave             = Operation[None, None]{"POST /v1/leave", RoleAdmin, "leave"}
	OpLeaveMember       = Operation[None, None]{"DELETE /v1/members/{node}", RoleAdmin, "leave"}
	OpKill              = Operation[None, None]{"POST /v1/kill", roleServer, "kill"}
	OpForceLeave        = Operation[None, None]{"POST /v1/members/{node}/leave", RoleAdmin, "force-leave"}
	OpRevokeOperator    = Operation[None, Change]{"DELETE /v1/operators/{operator}", RoleAdmin, "operator revoke"}
	OpCreateOperator    = Operation[OperatorRequest, Operator]{"POST /v1/operators", roleServer, "operator create"}
	OpAdmissions        = Operation[None, []Admission]{"GET /v1/admissions", roleServer, ""}
	OpAdmit             = Operation[AdmitRequest, Admission]{"POST /v1/admissions", roleServer, "admit"}
	OpTokens            = Operation[None, []Token]{"GET /v1/tokens", roleServer, ""}
	OpCreateToken       = Operation[TokenRequest, NewToken]{"POST /v1/tokens", roleServer, "token create"}
	OpRevokeToken       = Operation[None, None]{"DELETE /v1/tokens/{id}", roleServer, "token revoke"}
	OpRotateKey         = Operation[RotateRequest, Rotation]{"POST /v1/key/rotate", roleServer, "key rotate"}
	OpSnapshot          = Operation[None, Snapshot]{"GET /v1/snapshot", RoleAdmin, ""}
	OpBackup            = TransferOperation{"GET /v1/backup", RoleAdmin, "snapshot save"}
	OpRestoreShared     = TransferOperation{"POST /v1/members/{node}/shared", RoleAdmin, "snapshot restore"}
	OpRestoreRecords    = Operation[RestoredRecords, None]{"POST /v1/restore", RoleAdmin, "snapshot restore"}
	OpReseal            = Operation[ResealRequest, []SealedText]{"POST /v1/restore/secrets", RoleAdmin, ifRefused + "snapshot restore"}
	OpDrain             = Operation[DrainRequest, Change]{"POST /v1/members/{node}/drain", RoleAdmin, "drain"}
	OpRecovered         = Operation[None, Recovery]{"GET /v1/recover", roleServer, ""}
	OpRecover           = Operation[RecoverRequest, Recovery]{"POST /v1/recover", roleServer, "recover"}
)

// What servers ask of each other. Fields that the one asked does not know are passed over: while a cluster is upgraded, the newer one may say more.
// Only the leader answers OpApply, OpForget and OpRenew; the others say CodeNotLeader.
// After an error that is no *Error, the outcome is unknown.
var (
	OpHello           = Operation[Hello, Hello]{"POST /peer/v1/hello", rolePeer, ""}
	OpApply           = Operation[Command, Applied]{"POST /peer/v1/apply", rolePeer, ""}
	OpForget          = Operation[ForgetRequest, None]{"POST /peer/v1/forget", rolePeer, ""}
	OpLocalLeave      = Operation[None, None]{"POST /peer/v1/leave", rolePeer, ""}
	OpRenew           = Operation[LeaseRequest, Applied]{"POST /peer/v1/lease", rolePeer, ""}
	OpLocalStatus     = Operation[Scope, LocalStatus]{"GET /peer/v1/status", rolePeer, ""}
	OpLocalLogs       = LineOperation{"GET /peer/v1/logs", rolePeer} // a KindNow stands between the past and what follows
	OpLocalAudit      = Operation[AuditQuery, Audit]{"GET /peer/v1/audit", rolePeer, ""}
	OpCopyAudit       = Operation[AuditEntry, None]{"POST /peer/v1/audit", rolePeer, ""}
	OpChunks          = Operation[ChunkNames, Blob]{"POST /peer/v1/chunks", rolePeer, ""}
	OpLackedChunks    = Operation[ChunkNames, ChunkNames]{"POST /peer/v1/chunks/missing", rolePeer, ""}
	OpAssetLedgers    = Operation[[]string, AssetLedgers]{"POST /peer/v1/assets", rolePeer, ""}
	OpLocalLook       = Operation[LookRequest, Look]{"POST /peer/v1/look", rolePeer, ""}
	OpLocalData       = Operation[DataRequest, []Check]{"POST /peer/v1/data", rolePeer, ""}
	OpLocalExplain    = Operation[ExplainQuery, Explanation]{"GET /peer/v1/apps/{app}/explain", rolePeer, ""}
	OpLocalTend       = Operation[Order, None]{"POST /peer/v1/orders/{order}", rolePeer, ""}
	OpLocalAdmissions = Operation[None, []Admission]{"GET /peer/v1/admissions", rolePeer, ""}
	OpLocalAdmit      = Operation[AdmitOrder, Admission]{"POST /peer/v1/admissions", rolePeer, ""}
	OpLeadRotation    = Operation[RotateRequest, Rotation]{"POST /peer/v1/key/rotate", rolePeer, ""}
	OpKeyState        = Operation[None, KeyState]{"GET /peer/v1/key", rolePeer, ""}
	OpStepKey         = Operation[KeyStep, None]{"POST /peer/v1/key", rolePeer, ""}
	OpClaimPrimary    = Operation[PrimaryClaim, []PrimaryClaim]{"POST /peer/v1/primaries", rolePeer, ""}
	OpEcho            = Operation[Echo, Echo]{"POST /peer/v1/echo", rolePeer, ""}
	OpKnock           = Operation[Knock, Knocked]{"POST /peer/v1/knock", rolePeer, ""}
)

// The shared folders of one server, as a snapshot.
var (
	OpLocalBackup        = TransferOperation{"GET /peer/v1/shared", rolePeer, ""}
	OpLocalRestoreShared = TransferOperation{"POST /peer/v1/shared", rolePeer, ""}
)

// Route is an operation with what answers it.
type Route struct {
	pattern, role, word string
	answer              func(context.Context, Request) (any, error)
	about               func(Request)                                              // adds to the audit log what is asked for, and does nothing
	lines               func(context.Context, LogQuery, func(LogLine) error) error // in place of answer
	transfer            func(context.Context, Request, io.Reader, io.Writer) error // in place of answer
	pace                Pace
	configs             func(context.Context) <-chan *spec.Cluster // see Watchable
}

// Pace waits until something of an answer may leave, of which so many bytes are left, and returns how many. They leave at once.
type Pace func(ctx context.Context, left int) (int, error)

// Paced is the route with a Blob as its answer that leaves no sooner than p says.
func (r Route) Paced(p Pace) Route {
	r.pace = p
	return r
}

// String is the route's row: method and path, least role, and the word of the audit log or "-".
func (r Route) String() string { return r.pattern + "\t" + r.role + "\t" + cmp.Or(r.word, "-") }

// By returns the operation as answered by f, which is called from many goroutines at once. What f returns as *Error reaches the client as an equal one.
func (o Operation[In, Out]) By(f func(ctx context.Context, r Request, in In) (Out, error)) Route {
	return Route{pattern: o.pattern, role: o.role, word: o.word, about: func(r Request) { _, _ = read[In](r) }, answer: func(ctx context.Context, r Request) (any, error) {
		in, err := read[In](r)
		if err != nil {
			return nil, err
		}
		out, err := f(ctx, r, in)
		return shown(CallerOf(ctx), r.record, out), err
	}}
}

// By returns the operation as answered by f, which calls emit for every line, one call at a time, and returns emit's error as it is.
func (o LineOperation) By(f func(ctx context.Context, q LogQuery, emit func(LogLine) error) error) Route {
	return Route{pattern: o.pattern, role: o.role, lines: f}
}

// pathOf is the method and the path of a pattern, with its open parts filled in, in their order.
func pathOf(pattern string, parts []string) (method, path string) {
	method, path, _ = strings.Cut(pattern, " ")
	for _, part := range parts {
		from, to := strings.IndexByte(path, '{'), strings.IndexByte(path, '}')
		path = path[:from] + url.PathEscape(part) + path[to+1:]
	}
	return method, path
}
