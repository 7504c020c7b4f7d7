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

// Operation is an API endpoint with request type In and response type Out. The tables below are the only definition of each endpoint's
// method, path, required role and audit name. Clients call it with Ask; servers bind a handler with Handle.
type Operation[In, Out any] struct {
	pattern string // method and path, such as "POST /v1/apps/{app}/scale"
	role    string // minimum role of a remote caller, or roleServer or rolePeer
	action  string // audit log name; "" = read-only, not recorded; "{x}" = path parameter x; see also ifRefused
}

// LineOperation is an endpoint that responds with a stream of log lines.
type LineOperation struct{ pattern, role string }

// Roles that no remote operator can have: roleServer admits only a server's local users, and rolePeer only other nodes.
const (
	roleServer = "server"
	rolePeer   = "peer"
)

// ifRefused prefixes the audit action of an operation that only prepares a change. Such an operation is audited only if it fails.
const ifRefused = "?"

func isChange(action string) bool { return action != "" && !strings.HasPrefix(action, ifRefused) }

// Operator endpoints for apps. A change returns once it is committed; the nodes apply it asynchronously. An Order is a one-off action on
// workers, such as a signal. OpPreflight checks whether an app could start, and returns one result (Look) per server.
var (
	OpWorkers  = Operation[WorkersQuery, []WorkerStatus]{"GET /v1/workers", RoleViewer, ""}
	OpApps     = Operation[Scope, Apps]{"GET /v1/apps", RoleViewer, ""}
	OpDescribe = Operation[None, Description]{"GET /v1/apps/{app}", RoleViewer, ""}
	// OpProgress never reports a change as done on a node that is behind the responding node's Raft index. A deleted app is done on a node
	// once all its workers there have exited.
	OpProgress        = Operation[ProgressQuery, Progress]{"GET /v1/apps/{app}/progress", RoleViewer, ""}
	OpAssets          = Operation[None, AssetReport]{"GET /v1/apps/{app}/assets", RoleViewer, ""}
	OpReleases        = Operation[None, []Release]{"GET /v1/apps/{app}/releases", RoleViewer, ""}
	OpExplain         = Operation[ExplainQuery, Explanation]{"GET /v1/apps/{app}/explain", RoleViewer, ""}
	OpCheckData       = Operation[None, []Warning]{"GET /v1/apps/{app}/data", RoleViewer, ""}
	OpLogs            = LineOperation{"GET /v1/logs", RoleViewer}
	OpStart           = Operation[StartRequest, Change]{"POST /v1/apps", RoleAdmin, "start"}
	OpReload          = Operation[ReloadRequest, Change]{"POST /v1/apps/{app}/reload", RoleAdmin, "reload"}
	OpScale           = Operation[ScaleRequest, Change]{"POST /v1/apps/{app}/scale", RoleAdmin, "scale"}
	OpStop            = Operation[None, Change]{"POST /v1/apps/{app}/stop", RoleAdmin, "stop"}
	OpDelete          = Operation[None, Change]{"DELETE /v1/apps/{app}", RoleAdmin, "delete"}
	OpRollback        = Operation[RollbackRequest, Change]{"POST /v1/apps/{app}/rollback", RoleAdmin, "rollback"}
	OpSendOrder       = Operation[Order, []OrderAnswer]{"POST /v1/orders/{order}", RoleAdmin, "{order}"}
	OpPromote         = Operation[None, Change]{"POST /v1/apps/{app}/promote", RoleAdmin, "promote"}
	OpDeploy          = Operation[DeployRequest, Deployment]{"POST /v1/deployments", RoleAdmin, "deploy"}
	OpDeployment      = Operation[None, Deployment]{"GET /v1/deployments/{id}", RoleViewer, ""}
	OpRollbackProject = Operation[ProjectRollbackRequest, Deployment]{"POST /v1/projects/{project}/rollback", RoleAdmin, "rollback"}
	OpProjects        = Operation[None, Projects]{"GET /v1/projects", RoleViewer, ""}
	// OpMissingChunks and OpUploadChunks upload a release's files before a deploy. They are audited only if they fail.
	OpMissingChunks = Operation[ChunkNames, ChunkNames]{"POST /v1/chunks/missing", RoleAdmin, ifRefused + "deploy"}
	OpUploadChunks  = Operation[Blob, None]{"POST /v1/chunks", RoleAdmin, ifRefused + "deploy"}
	OpPreflight     = Operation[LookRequest, []Look]{"POST /v1/look", RoleAdmin, ""}
	// OpMatchSecrets compares values with stored secrets, which an admin could make the app print anyway. POST keeps them out of URLs.
	OpMatchSecrets = Operation[KeptRequest, KeptAnswer]{"POST /v1/apps/{app}/secrets", RoleAdmin, ""}
	// OpMatchProduction is for a stage's build on the operator's machine, whose variables no server sees.
	OpMatchProduction = Operation[ProductionQuery, KeptAnswer]{"POST /v1/production/credentials", RoleAdmin, ""}
	// OpPurge deletes an app like OpDelete, and also its secrets. The app may be deleted already.
	OpPurge = Operation[None, Change]{"POST /v1/apps/{app}/purge", RoleAdmin, "delete"}
	// OpActionsKey is for a build on the operator's machine. An admin could read the key in the release anyway.
	OpActionsKey = Operation[None, ActionsKey]{"GET /v1/apps/{app}/actions-key", RoleAdmin, ""}
	// OpPurgeCache drops an app's stored pages on all servers.
	OpPurgeCache = Operation[PurgeRequest, PurgeResult]{"POST /v1/apps/{app}/cache/purge", RoleAdmin, "purge"}
	// OpReportRefusal audits a command that failed before it requested its change; see Attempt.
	OpReportRefusal = Operation[RefusalReport, None]{"POST /v1/refusals", RoleViewer, ifRefused + "change"}
)

// Endpoints for the domains of sites. {app} may also name a project.
var (
	OpHosts       = Operation[HostsQuery, []Host]{"GET /v1/hosts", RoleViewer, ""}
	OpAddHosts    = Operation[HostsRequest, []Host]{"POST /v1/apps/{app}/hosts", RoleHosts, "host add"}
	OpRemoveHosts = Operation[HostsRequest, RemovedHosts]{"POST /v1/apps/{app}/hosts/remove", RoleHosts, "host remove"}
)

// Endpoints that run a process for an operator.
var (
	OpExec      = SessionOperation[ExecRequest, ExecResult]{"POST /v1/apps/{app}/exec", RoleAdmin, "exec"}
	OpLocalExec = SessionOperation[ExecRequest, ExecResult]{"POST /peer/v1/apps/{app}/exec", rolePeer, ""}
	OpBuilder   = Operation[None, Builder]{"GET /v1/builder", RoleAdmin, ""}
	OpBuild     = SessionOperation[BuildRequest, BuildResult]{"POST /v1/builds", RoleAdmin, "build"}

	OpChooseNode = Operation[NodeQuery, NodeChoice]{"POST /v1/builder/nodejs", RoleAdmin, ifRefused + "deploy"}
	OpBuildOffer = Operation[BuildRequest, BuildOffer]{"POST /peer/v1/builder", rolePeer, ""}
	OpLocalBuild = SessionOperation[BuildRequest, BuildResult]{"POST /peer/v1/builds", rolePeer, ""}
)

// Endpoints that name the files which both a project's apps and a new release have changed.
var (
	OpContested      = Operation[spec.Bundle, []string]{"POST /v1/apps/{app}/contested", RoleAdmin, ifRefused + "deploy"}
	OpLocalContested = Operation[spec.Bundle, []string]{"POST /peer/v1/contested", rolePeer, ""}
)

// Endpoints that try a detected site for a deploy.
var (
	OpFindFiles      = Operation[FilesQuery, []string]{"POST /v1/files", RoleAdmin, ifRefused + "deploy"}
	OpTryFiles       = Operation[FilesTrial, TrialResult]{"POST /v1/trials", RoleAdmin, ifRefused + "deploy"}
	OpTryWorker      = Operation[WorkerTrial, TrialResult]{"POST /v1/apps/{app}/trial", RoleAdmin, ifRefused + "deploy"}
	OpLocalOwnUser   = Operation[OwnUserQuery, OwnUserAnswer]{"POST /peer/v1/own-user", rolePeer, ""}
	OpLocalTryWorker = Operation[WorkerTrial, TrialResult]{"POST /peer/v1/apps/{app}/trial", rolePeer, ""}
)

// Endpoints for the databases of projects. Dumps travel as a session's input and output, and progress as its error stream.
var (
	OpDatabases     = Operation[None, []Database]{"GET /v1/databases", RoleViewer, ""}
	OpArchives      = Operation[None, map[string]Archive]{"GET /v1/archives", RoleViewer, ""} // by the database's service
	OpDatabase      = SessionOperation[DatabaseRequest, DatabaseResult]{"POST /v1/databases/{action}", RoleAdmin, "db {action}"}
	OpLocalDatabase = SessionOperation[DatabaseRequest, DatabaseResult]{"POST /peer/v1/databases/{action}", rolePeer, ""}
)

// Endpoints for previews. The response of OpDeletePreview is empty if there was no such preview.
var (
	OpPreviews        = Operation[None, []Preview]{"GET /v1/previews", RoleViewer, ""}
	OpOpenPreview     = Operation[PreviewRequest, Preview]{"POST /v1/previews", RoleAdmin, "preview open"}
	OpDeletePreview   = Operation[PreviewRequest, Preview]{"POST /v1/previews/delete", RoleAdmin, "preview delete"}
	OpPreviewSettings = Operation[PreviewSettingsRequest, PreviewSettings]{"POST /v1/previews/settings", RoleAdmin, "preview set"}
)

// Monitoring endpoints.
var (
	OpHistory      = Operation[HistoryQuery, []Point]{"GET /v1/history", RoleViewer, ""}
	OpEvents       = Operation[EventQuery, []Event]{"GET /v1/events", RoleViewer, ""}
	OpRoutes       = Operation[RoutesQuery, []SiteRoute]{"GET /v1/routes", RoleViewer, ""}
	OpTestNotify   = Operation[None, WebhookResponse]{"POST /v1/notify/test", RoleAdmin, ifRefused + "set"}
	OpLocalRoutes  = Operation[RouteNames, map[string][]stats.Route]{"POST /peer/v1/routes", rolePeer, ""}
	OpLocalHistory = Operation[HistoryQuery, []LocalStep]{"GET /peer/v1/history", rolePeer, ""}
	OpLocalEvents  = Operation[EventQuery, []Event]{"GET /peer/v1/events", rolePeer, ""}
	OpCopyEvents   = Operation[EventBatch, None]{"POST /peer/v1/events", rolePeer, ""}
	OpShareHarm    = Operation[HarmReports, None]{"POST /peer/v1/harm", rolePeer, ""}
	OpInspect      = Operation[InspectRequest, Evidence]{"POST /peer/v1/inspect", rolePeer, ""}
)

// Operator endpoints for servers and the cluster. An Admission is a request to join; OpReseal re-encrypts a snapshot's secrets. Endpoints
// that create or reveal something that outlives an admin's certificate (other certificates, the cluster key) require roleServer.
var (
	OpStatus            = Operation[None, Status]{"GET /v1/status", RoleViewer, ""}
	OpDoctor            = Operation[None, Diagnosis]{"GET /v1/doctor", RoleViewer, ""}
	OpTryUser           = Operation[None, Check]{"GET /v1/doctor/user", RoleViewer, ""}
	OpUpgradeStatus     = Operation[None, Upgrade]{"GET /v1/upgrade", RoleViewer, ""}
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
	OpMoveData          = TransferOperation{"POST /v1/members/{node}/data/{step}", RoleAdmin, "data {step}"}
	OpRestoreShared     = TransferOperation{"POST /v1/members/{node}/shared", RoleAdmin, "snapshot restore"}
	OpIdentify          = Operation[None, Identity]{"GET /v1/identity", RoleViewer, ""}
	OpFileCopies        = Operation[FileCopiesQuery, FileCopies]{"POST /v1/file-copies", RoleAdmin, ifRefused + "data list"}
	OpForgetData        = Operation[spec.MissingData, None]{"POST /v1/missing-data", RoleAdmin, "data forget"}
	OpRestoreRecords    = Operation[RestoredRecords, None]{"POST /v1/restore", RoleAdmin, "snapshot restore"}
	OpReseal            = Operation[ResealRequest, []SealedText]{"POST /v1/restore/secrets", RoleAdmin, ifRefused + "snapshot restore"}
	OpDrain             = Operation[DrainRequest, Change]{"POST /v1/members/{node}/drain", RoleAdmin, "drain"}
	OpRecoveryStatus    = Operation[None, Recovery]{"GET /v1/recover", roleServer, ""}
	OpRecover           = Operation[RecoverRequest, Recovery]{"POST /v1/recover", roleServer, "recover"}
)

// Endpoints with which a client encrypts and opens a snapshot without having the cluster key.
var (
	OpSealSnapshotKey = Operation[SnapshotKey, SealedSnapshotKey]{"POST /v1/snapshot/seal", RoleAdmin, ifRefused + "snapshot save"}
	OpOpenSnapshotKey = Operation[SealedSnapshotKey, SnapshotKey]{"POST /v1/snapshot/open", RoleAdmin, ifRefused + "snapshot restore"}
)

// Peer endpoints. Unknown fields are ignored, because a newer node may send more during a cluster upgrade. Only the leader handles OpApply,
// OpForget and OpRenewLease; other nodes return CodeNotLeader. After an error that is not an *Error, the outcome is unknown. OpForget
// removes a server, OpStepKey runs one phase of a key rotation, and OpProbe tests connectivity in both directions (Knock, Knocked).
var (
	OpHello              = Operation[Hello, Hello]{"POST /peer/v1/hello", rolePeer, ""}
	OpApply              = Operation[Command, Applied]{"POST /peer/v1/apply", rolePeer, ""}
	OpForget             = Operation[ForgetRequest, None]{"POST /peer/v1/forget", rolePeer, ""}
	OpLocalLeave         = Operation[None, None]{"POST /peer/v1/leave", rolePeer, ""}
	OpClaimZero          = Operation[ZeroRequest, []string]{"POST /peer/v1/zero", rolePeer, ""}
	OpRenewLease         = Operation[LeaseRequest, Applied]{"POST /peer/v1/lease", rolePeer, ""}
	OpLocalStatus        = Operation[Scope, LocalStatus]{"GET /peer/v1/status", rolePeer, ""}
	OpLocalLogs          = LineOperation{"GET /peer/v1/logs", rolePeer} // a KindNow line separates stored from live output
	OpLocalAudit         = Operation[AuditQuery, Audit]{"GET /peer/v1/audit", rolePeer, ""}
	OpCopyAudit          = Operation[AuditEntry, None]{"POST /peer/v1/audit", rolePeer, ""}
	OpChunks             = Operation[ChunkNames, Blob]{"POST /peer/v1/chunks", rolePeer, ""}
	OpLocalMissingChunks = Operation[ChunkNames, ChunkNames]{"POST /peer/v1/chunks/missing", rolePeer, ""}
	OpAssetLedgers       = Operation[[]string, AssetLedgers]{"POST /peer/v1/assets", rolePeer, ""}
	OpSharePurges        = Operation[Purges, Purges]{"POST /peer/v1/purges", rolePeer, ""}
	OpLocalPreflight     = Operation[LookRequest, Look]{"POST /peer/v1/look", rolePeer, ""}
	OpLocalCheckData     = Operation[DataRequest, []Check]{"POST /peer/v1/data", rolePeer, ""}
	OpLocalExplain       = Operation[ExplainQuery, Explanation]{"GET /peer/v1/apps/{app}/explain", rolePeer, ""}
	OpLocalOrder         = Operation[Order, None]{"POST /peer/v1/orders/{order}", rolePeer, ""}
	OpLocalAdmissions    = Operation[None, []Admission]{"GET /peer/v1/admissions", rolePeer, ""}
	OpLocalAdmit         = Operation[AdmitOrder, Admission]{"POST /peer/v1/admissions", rolePeer, ""}
	OpLeadRotation       = Operation[RotateRequest, Rotation]{"POST /peer/v1/key/rotate", rolePeer, ""}
	OpKeyState           = Operation[None, KeyState]{"GET /peer/v1/key", rolePeer, ""}
	OpStepKey            = Operation[KeyStep, None]{"POST /peer/v1/key", rolePeer, ""}
	OpClaimPrimary       = Operation[PrimaryClaim, []PrimaryClaim]{"POST /peer/v1/primaries", rolePeer, ""}
	OpVisitorReport      = Operation[None, VisitorReport]{"GET /peer/v1/visitors", rolePeer, ""}
	OpEcho               = Operation[Echo, Echo]{"POST /peer/v1/echo", rolePeer, ""}
	OpProbe              = Operation[Knock, Knocked]{"POST /peer/v1/knock", rolePeer, ""}
)

// Peer endpoints that back up and restore one server's shared folders.
var (
	OpLocalMoveData      = TransferOperation{"POST /peer/v1/members/{node}/data/{step}", rolePeer, ""}
	OpLocalSendData      = TransferOperation{"POST /peer/v1/data/send", rolePeer, ""}
	OpLocalCopy          = TransferOperation{"POST /peer/v1/copies/{action}", rolePeer, ""}
	OpLocalBackup        = TransferOperation{"GET /peer/v1/shared", rolePeer, ""}
	OpLocalRestoreShared = TransferOperation{"POST /peer/v1/shared", rolePeer, ""}
)

// Route is an operation bound to its handler.
type Route struct {
	pattern, role, action string
	handler               func(context.Context, Request) (any, error)
	auditOnly             func(Request)                                              // fills in the audit entry without running the request
	lines                 func(context.Context, LogQuery, func(LogLine) error) error // replaces handler
	transfer              func(context.Context, Request, io.Reader, io.Writer) error // replaces handler
	pace                  Pace
	configs               func(context.Context) <-chan *spec.Cluster // signals configuration changes; nil = no long polling
}

// Pace throttles a response. It blocks until some of the remaining bytes may be sent, and returns how many to send immediately.
type Pace func(ctx context.Context, remaining int) (int, error)

// Paced returns the route with its Blob response throttled by p.
func (r Route) Paced(p Pace) Route {
	r.pace = p
	return r
}

// String returns the route's pattern, minimum role and audit action (or "-"), separated by tabs.
func (r Route) String() string { return r.pattern + "\t" + r.role + "\t" + cmp.Or(r.action, "-") }

// Handle binds the operation to f, which must be safe for concurrent use. An *Error from f reaches the client unchanged.
func (o Operation[In, Out]) Handle(f func(ctx context.Context, r Request, in In) (Out, error)) Route {
	return Route{pattern: o.pattern, role: o.role, action: o.action, auditOnly: func(r Request) { _, _ = decodeInput[In](r) },
		handler: func(ctx context.Context, r Request) (any, error) {
			in, err := decodeInput[In](r)
			if err != nil {
				return nil, err
			}
			out, err := callFiltered(ctx, r, in, f)
			return prepareResponse(CallerOf(ctx), r.audit, out), err
		}}
}

// Handle binds the operation to f. f must call emit for each line, never concurrently, and return emit's error unwrapped.
func (o LineOperation) Handle(f func(ctx context.Context, q LogQuery, emit func(LogLine) error) error) Route {
	return Route{pattern: o.pattern, role: o.role, lines: func(ctx context.Context, q LogQuery, emit func(LogLine) error) error {
		q, err := filterLogQuery(ctx, q)
		if err != nil {
			return err
		}
		return f(ctx, q, emit)
	}}
}

// expandPattern splits a pattern into method and path, and replaces its {wildcards} with params, in order.
func expandPattern(pattern string, params []string) (method, path string) {
	method, path, _ = strings.Cut(pattern, " ")
	for _, part := range params {
		start, end := strings.IndexByte(path, '{'), strings.IndexByte(path, '}')
		path = path[:start] + url.PathEscape(part) + path[end+1:]
	}
	return method, path
}
