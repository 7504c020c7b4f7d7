package web

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"meshnode/balancer"
)

// topology says where the workers of a test run: on the server that accepts the client, or on a peer.
type topology string

const (
	local  topology = "local"
	remote topology = "remote"
)

// siteTests must give the same results in both topologies.
var siteTests = map[string]func(*testing.T, topology){
	"AnswerBeforeTheBodyIsRead":           testAnswerBeforeTheBodyIsRead,
	"AnswerIsReadBehindTheBody":           testAnswerIsReadBehindTheBody,
	"AnswersInPieces":                     testAnswersInPieces,
	"AnswersWithoutCR":                    testAnswersWithoutCR,
	"ChallengesReachOnlyFiles":            testChallengesReachOnlyFiles,
	"ClientCertificates":                  testClientCertificates,
	"ClientsShareNoWorkerConnection":      testClientsShareNoWorkerConnection,
	"ClientsThatLeave":                    testClientsThatLeave,
	"ClosedWebSocketFreesItsPlace":        testClosedWebSocketFreesItsPlace,
	"Compress":                            testCompress,
	"ConnectionReuse":                     testConnectionReuse,
	"CookieFollowsTheClient":              testCookieFollowsTheClient,
	"Cookies":                             testCookies,
	"CookiesOfSeveralApps":                testCookiesOfSeveralApps,
	"CutAnswerEndsWithAReset":             testCutAnswerEndsWithAReset,
	"CutWorkerRepeatsOnlyWhatIsSafe":      testCutWorkerRepeatsOnlyWhatIsSafe,
	"EndedEventStreamFails":               testEndedEventStreamFails,
	"EndedWebSocketLosesNoMessage":        testEndedWebSocketLosesNoMessage,
	"SleepingClientKeepsNoWorker":         testSleepingClientKeepsNoWorker,
	"SilentAnswerToAPostBecomesAStream":   testSilentAnswerToAPostBecomesAStream,
	"EnvelopesInBodies":                   testEnvelopesInBodies,
	"EnvelopesInHeaders":                  testEnvelopesInHeaders,
	"EarlyHintsNeedHTTP2":                 testEarlyHintsNeedHTTP2,
	"FailedCallsMakeASuspect":             testFailedCallsMakeASuspect,
	"FailuresOfASuspectAreHidden":         testFailuresOfASuspectAreHidden,
	"RequestsWaitForABusyWorker":          testRequestsWaitForABusyWorker,
	"GRPCStreams":                         testGRPCStreams,
	"GRPCWorkerWithFewStreams":            testGRPCWorkerWithFewStreams,
	"GuardIsSlowOnce":                     testGuardIsSlowOnce,
	"GuardsHoldForStrippedPaths":          testGuardsHoldForStrippedPaths,
	"GuardsHoldOnEveryWayToAPath":         testGuardsHoldOnEveryWayToAPath,
	"GuardsOfPagesHoldWithoutTheirEnding": testGuardsOfPagesHoldWithoutTheirEnding,
	"HashedFileComesFromMemory":           testHashedFileComesFromMemory,
	"OnlyWhatStrangersGetIsKept":          testOnlyWhatStrangersGetIsKept,
	"PageComesFromMemory":                 testPageComesFromMemory,
	"OnlySharedPagesAreStored":            testOnlySharedPagesAreStored,
	"PagesVary":                           testPagesVary,
	"PurgeEndsAPage":                      testPurgeEndsAPage,
	"RequestsWaitForOneRendering":         testRequestsWaitForOneRendering,
	"StalePageIsRefreshed":                testStalePageIsRefreshed,
	"GuardsRunBeforeTheStore":             testGuardsRunBeforeTheStore,
	"ResponsesCarryTheRequestID":          testResponsesCarryTheRequestID,
	"LargeBodies":                         testLargeBodies,
	"LargeMetadataAffectsOnlyItsCall":     testLargeMetadataAffectsOnlyItsCall,
	"LargestHeadsAreServed":               testLargestHeadsAreServed,
	"Limit":                               testLimit,
	"RedirectToTheWorkersOwnAddress":      testRedirectToTheWorkersOwnAddress,
	"LocationsBehindAStrippedPath":        testLocationsBehindAStrippedPath,
	"LogHasTheStatusOfACall":              testLogHasTheStatusOfACall,
	"Maintenance":                         testMaintenance,
	"NoPathPassesAGuard":                  testNoPathPassesAGuard,
	"OtherPortOfAGRPCAppSpeaksHTTP1":      testOtherPortOfAGRPCAppSpeaksHTTP1,
	"OwnErrorsGetTheSitesPage":            testOwnErrorsGetTheSitesPage,
	"PasswordOnAKeptConnection":           testPasswordOnAKeptConnection,
	"PathsInAnyForm":                      testPathsInAnyForm,
	"RefusedUploadMayFinish":              testRefusedUploadMayFinish,
	"ReloadEndsOnlyTheWorkersConnection":  testReloadEndsOnlyTheWorkersConnection,
	"Requests":                            testRequests,
	"RequestsThatEndWorkers":              testRequestsThatEndWorkers,
	"Rules":                               testRules,
	"RulesAtAnAppsOwnPort":                testRulesAtAnAppsOwnPort,
	"RulesOfUpgrades":                     testRulesOfUpgrades,
	"SiteAddsFieldsWithUnderscores":       testSiteAddsFieldsWithUnderscores,
	"SloppyAnswersOverHTTP2":              testSloppyAnswersOverHTTP2,
	"SmallAnswersAreWhole":                testSmallAnswersAreWhole,
	"StatusOfACallIsKept":                 testStatusOfACallIsKept,
	"StreamsKeepTheirBytes":               testStreamsKeepTheirBytes,
	"TrailersCannotForgeFields":           testTrailersCannotForgeFields,
	"TrustedProxies":                      testTrustedProxies,
	"UnusualPathsAreServed":               testUnusualPathsAreServed,
	"Upgrade":                             testUpgrade,
	"UpgradesCarryNoRequests":             testUpgradesCarryNoRequests,
	"VaryIsNamedOnce":                     testVaryIsNamedOnce,
	"WebSocketOnAStream":                  testWebSocketOnAStream,
	"WorkerThatHasClosedAWebSocketIsFree": testWorkerThatHasClosedAWebSocketIsFree,
	"WorkersGetAProxyHeader":              testWorkersGetAProxyHeader,
	"WorkersReadTheSame":                  testWorkersReadTheSame,
	"WorkersThatEnd":                      testWorkersThatEnd,
	"WorkersThatTakeNothing":              testWorkersThatTakeNothing,
	"WrongProtocolIsNamed":                testWrongProtocolIsNamed,
}

func TestSites(t *testing.T) {
	for name, test := range siteTests {
		for _, at := range []topology{local, remote} {
			t.Run(name+"/"+string(at), func(t *testing.T) { test(t, at) })
		}
	}
}

// site returns the server that clients connect to. Its methods start workers in the right place.
func (at topology) site(t *testing.T, routes ...Route) *site {
	t.Helper()
	switch at {
	case local:
		return newSite(t, "a", routes...)
	case upgraded, upgradedPeer:
		return at.upgradedSite(t, routes)
	case remote:
	}
	copies := slices.Clone(routes)
	for i, r := range copies {
		site := *r.Site
		copies[i].Hashed = nil
		copies[i].Site, copies[i].Locations, copies[i].Named = &site, copyParts(r.Locations), copyParts(r.Named)
	}
	back := newSite(t, "b", copies...)
	routes = slices.Clone(routes)
	for i := range routes {
		routes[i].Pages = nil // a server stores only what its own workers send
	}
	front := newSite(t, "a", routes...)
	front.mu.Lock()
	defer front.mu.Unlock()
	front.backend, front.peers["b"] = back, back
	front.bal.SetLink("b", true)
	front.bal.Picker("shop").SetReport("b", balancer.Report{Ready: 1}, time.Now().Add(time.Hour))
	return front
}

func copyParts(parts []Location) (out []Location) {
	for _, p := range parts {
		site := *p.Site
		out = append(out, Location{p.Path, &site, copyParts(p.Named), p.HasOwnGuard})
	}
	return out
}

// workerSide is the server that has the workers.
func (s *site) workerSide() *site { return cmp.Or(s.backend, s) }

func (s *site) setSecrets(keys ...[]byte) {
	s.secrets.Store(&keys)
	s.workerSide().secrets.Store(&keys)
}
