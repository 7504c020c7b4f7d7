package databases

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/node/portable/api"
)

const (
	modelDays = 400
	// The bounds leave room for sets from the future, and for files that were pruned while their server was down.
	maxModelSets, maxModelFiles = 60, 40
)

// model runs a cluster of three servers, of which at most one is away at a time.
type model struct {
	*fakeCluster
	random      *rand.Rand
	day, healAt int
	event       string
	clockError  time.Duration
	promises    map[*fakeDump]int // the last day on which it must be listed
	checkedSets map[string]bool
	moments     []promisedMoment
	momentsRead int
}

func TestBackupsSurviveFourHundredDays(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			m := &model{fakeCluster: newFakeCluster(t, "a", "b", "c"), random: rand.New(rand.NewPCG(seed, 115)),
				promises: map[*fakeDump]int{}, checkedSets: map[string]bool{}}
			m.createShop("a", "")
			m.setBucket()
			m.write()
			hasArchive := seed == 0 && !testing.Short() // it takes most of the time
			for ; m.day < modelDays; m.day++ {
				m.runNight()
				m.check()
				m.runDay()
				m.check()
				if hasArchive {
					m.runArchive()
				}
			}
			m.checkHistory()
			m.require(!hasArchive || m.momentsRead > modelDays, "only %d moments were read", m.momentsRead)
		})
	}
}

func (m *model) require(holds bool, format string, args ...any) {
	if !holds {
		m.t.Helper()
		m.t.Fatalf("day %d, after %s: %s", m.day, m.event, fmt.Sprintf(format, args...))
	}
}

func (m *model) setClock(sinceNight time.Duration) {
	m.now = firstNight().Add(time.Duration(m.day)*day + sinceNight + m.clockError + time.Duration(m.random.IntN(1800))*time.Second)
}

func (m *model) write() { m.findHome().data[""] = fmt.Sprintf("%*d", 2*leastPostgresDump, m.day) }

func (m *model) canDump() bool { return !m.failsDumps && !m.findHome().isDown }

func (m *model) findLastDump() *fakeDump { return m.dumps[len(m.dumps)-1] }

func (m *model) runNight() {
	m.event = "the night"
	m.setClock(0)
	before := len(m.dumps)
	err := m.findLeader().backups.takeDueBackups(m.t.Context())
	isWell := m.canDump() && !m.failsProofs && !m.isBucketDown
	m.require(isWell == (err == nil), "all is well: %t, but the result is %v", isWell, err)
	m.require(!m.canDump() || len(m.dumps) == before+1, "it took %d dumps", len(m.dumps)-before)
	_, hasSet := m.objects[api.SetPrefix+m.now.Format(nameFormat)+"-"+testClusterID+completeObject]
	m.require(hasSet == (m.canDump() && !m.isBucketDown), "it made a complete set: %t", hasSet)
	if m.canDump() {
		last := m.describe().ListBackups()[0]
		m.require(len(last.Others) > 0, "only %s has %s", last.Node, last.Name)
	}
}

func (m *model) runDay() {
	m.setClock(8 * time.Hour)
	if m.day == m.healAt {
		m.heal()
	}
	isEmptyPhase := m.day%50 >= 40
	if !isEmptyPhase && !m.findHome().isDown {
		m.write()
	}
	if m.day%50 == 40 {
		m.findHome().data[""] = ""
	}
	events := []func(){m.backUpByHand, m.restore, m.move, m.failProofs, m.failDumps, m.stopServer, m.loseServer, m.stopBucket, m.jumpClock}
	choice := m.random.IntN(2 * len(events))
	m.event = "a quiet day"
	if choice < len(events) {
		events[choice]()
	}
}

func (m *model) heal() {
	m.failsDumps, m.failsProofs, m.isBucketDown, m.clockError = false, false, false, 0
	for _, s := range m.servers {
		s.isDown = false
	}
}

func (m *model) beginTrouble(event string, longest int) {
	m.event = event
	if m.healAt <= m.day {
		m.healAt = m.day + 1 + m.random.IntN(longest)
	}
}

func (m *model) failProofs() {
	m.beginTrouble("trials began to fail", 12)
	m.failsProofs = true
}

func (m *model) failDumps() {
	m.beginTrouble("dumps began to fail", 3)
	m.failsDumps = true
}

func (m *model) stopBucket() {
	m.beginTrouble("the bucket went down", 4)
	m.isBucketDown = true
}

// jumpClock keeps the hour, so that each day still has one night.
func (m *model) jumpClock() {
	if m.clockError == 0 && m.healAt < m.day && m.day < modelDays-50 {
		m.beginTrouble("a jump of the clock", 3)
		m.clockError = time.Duration([]int{-500, -40, -9, 9, 40, 500}[m.random.IntN(6)]) * day
	}
}

func (m *model) pickServer() string { return m.listUp()[m.random.IntN(len(m.listUp()))] }

func (m *model) stopServer() {
	if len(m.listUp()) == len(m.servers) {
		m.beginTrouble("a server went down", 5)
		m.servers[m.pickServer()].isDown = true
	}
}

func (m *model) loseServer() {
	if len(m.listUp()) < len(m.servers) || m.healAt == m.day { // the last night could not replace the copies
		return
	}
	m.event = "the loss of a server"
	delete(m.servers, m.pickServer())
	m.addServer(fmt.Sprint("new", m.day))
	if m.findHome() == nil {
		m.restoreCopy(m.describe().ListBackups()[0])
	}
}

// promisePredecessor expects the dump before one that has shrunk to stay for a month.
func (m *model) promisePredecessor() {
	if len(m.dumps) < 2 {
		return
	}
	before := m.dumps[len(m.dumps)-2]
	if len(m.findLastDump().text) <= len(before.text)/2 {
		m.promises[before] = m.day + 30
	}
}

func (m *model) backUpByHand() {
	m.event = "a manual backup"
	before := len(m.dumps)
	_, err := m.run(api.DatabaseBackUpProject, api.DatabaseRequest{}, "")
	m.require(!m.canDump() || len(m.dumps) == before+1, "it took no dump: %v", err)
	if m.canDump() {
		m.promises[m.findLastDump()] = m.day + 7
	}
}

func (m *model) restore() {
	m.event = "a restore"
	usable := slices.DeleteFunc(m.describe().ListBackups(), func(c api.DatabaseCopy) bool {
		return c.IsAway ||
			(m.isBucketDown && !m.isUp(c.Node)) ||
			c.Bytes < leastPostgresDump
	})
	if len(usable) > 0 && !m.findHome().isDown {
		m.restoreCopy(usable[m.random.IntN(len(usable))])
	}
}

func (m *model) restoreCopy(c api.DatabaseCopy) {
	err := m.runPrepared(api.DatabaseRestore, api.DatabaseRequest{Copy: c.Name, Node: m.pickServer()}, "")
	m.require(err == nil, "restore %s: %v", c.Name, err)
	m.require(m.findHome().data[""] == extractData(m.identify(c).text), "the restore of %s gave other data", c.Name)
	m.finishChange()
}

func (m *model) move() {
	target, data := m.pickServer(), m.findHome().data[""]
	if !m.canDump() || target == m.readRecord().Node {
		return
	}
	m.event = "a move"
	before := len(m.dumps)
	err := m.runPrepared(api.DatabaseMove, api.DatabaseRequest{Node: target}, "")
	m.require(err == nil && m.servers[target].data[""] == data, "it has changed the data, or failed: %v", err)
	m.dumps = m.dumps[:before] // its dump is no backup
	m.finishChange()
}

// finishChange takes the backup that the command line takes, and frees the former databases.
func (m *model) finishChange() {
	_, err := m.run(api.DatabaseBackUp, api.DatabaseRequest{}, "")
	m.require(err == nil || m.failsDumps || m.failsProofs, "back up: %v", err)
	for _, former := range m.readRecord().Former {
		_, err = m.run(api.DatabaseDelete, api.DatabaseRequest{Copy: former.Name}, "")
		m.require(err == nil, "delete %s: %v", former.Name, err)
	}
}

func (m *model) describe() api.Database {
	return m.findLeader().backups.describeBackups(m.t.Context(), m.readRecord())
}

// identify returns the dump that a backup claims to be.
func (m *model) identify(c api.DatabaseCopy) *fakeDump {
	for _, dump := range slices.Backward(m.dumps) {
		if dump.time.Equal(c.Time) && fmt.Sprintf("%x", sha256.Sum256([]byte(dump.text))) == c.SHA256 {
			return dump
		}
	}
	m.require(false, "%s is no finished dump", c.Name)
	return nil
}

func (m *model) check() {
	m.promisePredecessor()
	shown, listed := m.describe(), map[*fakeDump]api.DatabaseCopy{}
	for _, c := range shown.ListBackups() {
		dump := m.identify(c)
		_, isProven := findCopy(shown.Backups, c.Name)
		m.require(isProven == dump.hasPassed, "%s is shown as proven: %t", c.Name, isProven)
		m.checkPlaces(shown, c, dump)
		listed[dump] = c
	}
	for dump, lastDay := range m.promises {
		m.require(m.day > lastDay || listed[dump].Name != "", "the backup of %v is gone before day %d", dump.time, lastDay)
	}
	for i, dump := range slices.Backward(m.dumps) {
		if i == len(m.dumps)-1 || dump.hasPassed {
			m.require(listed[dump].Name != "", "the newest backup, of %v, is not listed", dump.time)
			text, err := m.run(api.DatabaseDump, api.DatabaseRequest{Copy: listed[dump].Name}, "")
			m.require(err == nil && text == dump.text, "read %+v: %v", listed[dump], err)
		}
		if dump.hasPassed {
			break
		}
	}
	m.checkSets()
	for name, s := range m.servers {
		files, _ := filepath.Glob(filepath.Join(s.folder, "*", "*"))
		m.require(len(files) <= maxModelFiles, "%s has %d files", name, len(files))
	}
}

func (m *model) checkPlaces(d api.Database, c api.DatabaseCopy, dump *fakeDump) {
	m.require(c.OffSite == "" || m.objects[c.OffSite].text == dump.text, "the bucket lacks %s", c.OffSite)
	m.require(c.IsAway || c.OffSite != "" || m.isUp(c.Node), "nothing has %+v", c)
	for i, node := range c.ListNodes() {
		if i == 0 && !m.isUp(node) {
			continue
		}
		m.require(m.isUp(node), "%s is counted for %s", node, c.Name)
		text, err := os.ReadFile(m.servers[node].backups.locateFile(record{DatabaseResult: api.DatabaseResult{Database: d}}, c.Name))
		m.require(string(text) == dump.text, "%s lacks %s: %v", node, c.Name, err)
	}
}

func (m *model) checkSets() {
	sets, name := 0, m.readRecord().Name
	for object := range m.objects {
		if strings.HasSuffix(object, indexObject) {
			sets++
		}
		set, isComplete := strings.CutSuffix(object, completeObject)
		if !isComplete {
			continue
		}
		text := m.objects[api.FormatDumpObject(set, name)].text
		m.require(text != "" && m.objects[set+snapshotObject].text != "", "the complete set %s lacks an object", set)
		if !m.checkedSets[set] {
			dump := m.findDump(text)
			m.require(dump == m.findLastDump() && m.now.Sub(dump.time).Abs() < 12*time.Hour, "%s has an old dump", set)
		}
		m.checkedSets[set] = true
	}
	m.require(sets <= maxModelSets, "the bucket has %d sets", sets)
}

func (m *model) checkHistory() {
	complete, _ := listSets(m.listObjects(), "", m.now)
	weeks, months := map[string]bool{}, map[string]bool{}
	for _, set := range complete {
		age := m.now.Sub(set.Time)
		if age >= 0 && age < 6*7*day {
			weeks[formatWeek(set.Time)] = true
		}
		if age >= 0 && age < 366*day {
			months[formatMonth(set.Time)] = true
			text, err := m.readSet(set.Name)
			m.require(err == nil && m.findDump(text) != nil, "read %s: %v", set.Name, err)
		}
	}
	// A clock that was ahead has made a month of its own, which has displaced the oldest.
	m.require(len(weeks) >= 5 && len(months) >= 11, "the bucket has the weeks %v and the months %v", weeks, months)
}

func (m *model) readSet(name string) (string, error) {
	m.heal()
	return m.run(api.DatabaseDump, api.DatabaseRequest{Copy: name}, "")
}
