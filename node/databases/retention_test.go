package databases

import (
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/fsm"
)

const usualBytes = 1 << 20

// takeBackup changes the record as a backup with its test restore does, and returns the backup's name.
func (r *record) takeBackup(kind string, at time.Time, bytes uint64, failure error) string {
	name := at.Format(nameFormat)
	r.addBackup(api.DatabaseCopy{Name: name, Time: at, Kind: kind, Bytes: bytes})
	r.recordProof(name, failure)
	r.expireBackups(at)
	return name
}

func findNight(n int) time.Time { return firstNight().AddDate(0, 0, n) }

func checkKept(t *testing.T, r record, want bool, names ...string) {
	t.Helper()
	for _, name := range names {
		_, isKept := findCopy(r.ListBackups(), name)
		if isKept != want {
			t.Errorf("%s is kept: %t", name, isKept)
		}
	}
}

func TestOtherBackupsDisplaceNoNight(t *testing.T) {
	for name, c := range map[string]struct {
		kind    string
		every   time.Duration
		failure error
	}{
		"repairs": {api.BackupRepair, time.Minute, nil}, "repairs for weeks": {api.BackupRepair, day, nil},
		"manual ones": {api.BackupManual, time.Minute, nil}, "manual ones for weeks": {api.BackupManual, day, nil},
		"unproven nights": {api.BackupNightly, day, errInjected},
	} {
		t.Run(name, func(t *testing.T) {
			var r record
			var nights []string
			for n := range 10 {
				nights = append(nights, r.takeBackup(api.BackupNightly, findNight(n), usualBytes, nil))
			}
			for i := range 40 {
				r.takeBackup(c.kind, findNight(9).Add(time.Duration(i+1)*c.every), usualBytes, c.failure)
			}
			checkKept(t, r, false, nights[:3]...)
			checkKept(t, r, true, nights[3:]...)
			if len(r.ListBackups()) > keptDays+keptManual+1 {
				t.Errorf("it keeps %d backups", len(r.ListBackups()))
			}
		})
	}
}

func TestManualBackupStaysForAWeek(t *testing.T) {
	for _, clockError := range []int{0, 400, -400} {
		t.Run(fmt.Sprint("the clock jumps by ", clockError), func(t *testing.T) {
			var r record
			manual := r.takeBackup(api.BackupManual, findNight(0).Add(time.Hour), usualBytes, nil)
			for n := 1; n <= 7; n++ {
				r.takeBackup(api.BackupNightly, findNight(n+clockError), usualBytes, nil)
			}
			checkKept(t, r, true, manual)
			r.takeBackup(api.BackupNightly, findNight(8+clockError), usualBytes, nil)
			checkKept(t, r, false, manual)
		})
	}
}

func TestShrunkDumpKeepsItsPredecessor(t *testing.T) {
	// A restore of less data is meant, so a repair is no finding. But it may also follow the move of a database that was just emptied.
	for kind, isFinding := range map[string]bool{api.BackupNightly: true, api.BackupManual: true, api.BackupRepair: false} {
		t.Run(kind, func(t *testing.T) {
			var r record
			full := r.takeBackup(api.BackupNightly, findNight(0), usualBytes, nil)
			r.takeBackup(kind, findNight(1), usualBytes/2, nil)
			found := judgeSize(r)
			if isFinding != (len(found) == 1 && found[0].Code == findings.BackupShrunk.Code && strings.Contains(found[0].Remedy, full)) {
				t.Errorf("the findings are %+v", found)
			}
			for n := 2; n <= heldNights; n++ {
				r.takeBackup(api.BackupNightly, findNight(n), usualBytes/2, nil)
			}
			checkKept(t, r, true, full)
			r.takeBackup(api.BackupNightly, findNight(heldNights+1), usualBytes/2, nil)
			checkKept(t, r, false, full)
		})
	}
}

func nameSet(night int, cluster string) string {
	return api.SetPrefix + findNight(night).Format(nameFormat) + "-" + cluster
}

func TestListExpiredObjects(t *testing.T) {
	const today = 500
	objects := []string{"notes.txt", api.SetPrefix + "probe", api.SetPrefix + "mine-own/file", nameSet(3, "other") + completeObject,
		nameSet(4, "other") + snapshotObject}
	for night := range today + 30 {
		objects = append(objects, nameSet(night, "own")+snapshotObject)
		if night <= today-20 || night > today {
			objects = append(objects, nameSet(night, "own")+completeObject)
		}
	}
	expired := listExpiredObjects(objects, "own", map[string]bool{nameSet(5, "own"): true}, findNight(today))
	for _, object := range objects[:5] {
		if slices.Contains(expired, object) {
			t.Errorf("%s is none of this cluster's sets, but expires", object)
		}
	}
	for _, c := range []struct {
		what   string
		night  int
		isKept bool
	}{
		{"the newest complete one", 480, true}, {"the seventh complete one", 474, true}, {"the eighth", 473, false},
		{"the fifth Monday", 448, true}, {"the sixth Monday", 441, false},
		{"the first of the twelfth month", 117, true}, {"the first of the thirteenth month", 87, false},
		{"a needed one", 5, true}, {"a new incomplete one", today, true}, {"an old incomplete one", 481, false},
		{"one from the future", today + 3, true},
	} {
		set := nameSet(c.night, "own")
		if slices.ContainsFunc(expired, func(object string) bool { return path.Dir(object) == set }) == c.isKept {
			t.Errorf("%s, %s: want it kept: %t", c.what, set, c.isKept)
		}
	}
	old := nameSet(1, "own")
	if slices.Index(expired, old+completeObject) > slices.Index(expired, old+snapshotObject) {
		t.Error("a set loses its snapshot while it is marked complete")
	}
}

// rotateKey reseals the shared secrets, as the command does.
func (c *fakeCluster) rotateKey() {
	next := newKeys(c.t)
	for name, secret := range c.State().Secrets {
		text, err := c.keys.OpenShared(name, secret.Text)
		must(c.t, err)
		must(c.t, c.apply(fsm.Command{Secret: &fsm.Secret{Name: name, Text: next.SealShared(name, text), PrevModified: fsm.Any, Time: 1}}))
	}
	c.useKeys(next)
}

func (c *fakeCluster) useKeys(keys *join.Keyring) {
	c.keys = keys
	for _, s := range c.servers {
		s.records.opts.Keys = keys
	}
}

func TestNewestKeyOpensOlderSets(t *testing.T) {
	c := newFakeCluster(t, "a")
	c.createShop("a", "old")
	c.setBucket()
	must(t, c.passNight())
	set := path.Dir(c.readRecord().Backups[0].OffSite)
	c.findHome().data[""] = "new"
	for range 2 {
		c.rotateKey()
		c.now = c.now.Add(time.Minute)
		must(t, c.findLeader().backups.takeDueBackups(t.Context()))
	}
	for name, keys := range map[string]*join.Keyring{"the newest key": c.keys, "a stranger's key": newKeys(t)} {
		rebuilt := newFakeCluster(t, "z")
		rebuilt.useKeys(keys)
		rebuilt.objects, rebuilt.now = c.objects, c.now
		err := rebuilt.runPrepared(api.DatabaseRestore, api.DatabaseRequest{Copy: set, Bucket: "fake"}, "")
		if (err == nil && rebuilt.servers["z"].data[""] == "old") != (keys == c.keys) {
			t.Errorf("a new cluster with %s has %q: %v", name, rebuilt.servers["z"].data, err)
		}
	}
	must(t, c.runPrepared(api.DatabaseRestore, api.DatabaseRequest{Copy: set}, ""))
	c.checkServed("old")
}

func TestRecordOfRelease8bd63b4dKeepsItsBackups(t *testing.T) {
	var names, copies []string
	for n := 6; n >= 0; n-- {
		name := findNight(n).Format(nameFormat)
		names = append(names, name)
		copies = append(copies, fmt.Sprintf(`{"name":%q,"time":%q,"node":"b","bytes":%d,"sha256":"ab","off_site":"%s/shop_a.dump.age"}`,
			name, findNight(n).Format(time.RFC3339), usualBytes, nameSet(n, "c")))
	}
	var r record
	must(t, json.Unmarshal([]byte(`{"project":"shop","engine":"postgres","name":"shop_a","app":"shop-postgres","port":21200,"node":"a",
		"state":"","bytes":0,"backups":[`+strings.Join(copies, ",")+`],"former":null,"password":"B","cluster":"c",
		"created":"2027-01-01T00:00:00Z"}`), &r))
	before := slices.Clone(r.Backups)
	expired := r.expireBackups(findNight(7))
	if len(expired) > 0 ||
		len(before) != len(names) ||
		!reflect.DeepEqual(r.ListBackups(), before) ||
		before[0].OffSite == "" {
		t.Fatalf("it has %+v, and has lost %+v", r.ListBackups(), expired)
	}
	next := r.takeBackup(api.BackupNightly, findNight(7), usualBytes, nil)
	if r.Backups[0].Name != next || r.Backups[1].Name != names[0] {
		t.Errorf("the order is %+v", r.Backups)
	}
	checkKept(t, r, true, names[:6]...)
	checkKept(t, r, false, names[6])
}
