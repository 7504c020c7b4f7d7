package fsm

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestVersionThatAnAppNeeds(t *testing.T) {
	for want, apps := range map[int]string{
		13: "'process':{'manages_cluster':true}",
		11: "'web':{'assets':{'keep_seconds':1}}", 10: "'service':{'one_primary':true} 'service':{'serves':'redis-primary'}",
		9: "'wave':{'percent':1} 'project':'p' 'step':{'state':'done'}", 8: "'web':{'own_port_closed':true}",
		7: "'web':{'paths':['=/a']} 'service':{'serves':'x'} 'web':{'protocol':'grpc'} 'process':{'typed':['a']}",
		6: "'bundle':{'name':'n'} 'rollout':{'hold':1}", 4: "'process':{'secret_env':{'A':'b'}}", 3: "'health':{'tcp':true}",
		5: "'process':{'fork':true} 'process':{'pm2':true} 'process':{'environment':'e'} 'logs':{'exact':true} 'placement':{'total':1} " +
			"'placed':{'h':1} 'ran':{'time':1} 'web':{'hosts':['a']} 'command':['meshnode'] 'name':'ü' 'namespace':'ü'",
	} {
		for text := range strings.FieldsSeq(apps) {
			var a spec.App
			equal(t, text, json.Unmarshal([]byte("{"+strings.ReplaceAll(text, "'", `"`)+"}"), &a), nil)
			equal(t, text, MinVersion(a), want)
			for _, f := range Features() {
				if f.Drop != nil && f.UsedBy(&a) {
					f.Drop(&a)
					equal(t, text+" dropped", MinVersion(a), int(plainVersion))
				}
			}
		}
	}
}

func TestPrepareAtTheLimits(t *testing.T) {
	held := func(hold, share int) Command { return Command{Put: &Put{App: app("a"), Hold: hold, Share: share}} }
	failed := func(why, lines, line int) Command {
		tail := append(make([]string, lines-1), strings.Repeat("x", line))
		return Command{Proceed: &Proceed{Action: Fail, Failure: spec.Failure{Why: strings.Repeat("x", why), Tail: tail}}}
	}
	deployed := func(time int64, parallel int, items ...spec.Item) Command {
		return Command{Deploy: &Deploy{spec.Deployment{Time: time, Parallel: parallel, Items: items}}}
	}
	a := spec.Item{App: "a", State: spec.Waiting, Want: new(app("a"))}
	for want, all := range map[bool][]Command{
		true: {held(1024, 99), failed(512, 10, 256), deployed(1, 1, a, spec.Item{App: "b", State: spec.Skipped}),
			{Claim: &Claim{App: "a", Node: "h", Token: "t"}}},
		false: {held(1025, 0), held(-1, 0), held(1, 100), held(0, 1), held(1, -1), failed(513, 1, 1), failed(0, 1, 1), failed(1, 11, 1),
			failed(1, 1, 257), deployed(0, 1, a), deployed(1, 0, a), deployed(1, 1), deployed(1, 1, a, a),
			deployed(1, 1, spec.Item{App: "b", State: spec.Waiting, Want: a.Want}),
			deployed(1, 1, spec.Item{App: "a", State: spec.Waiting, Want: &spec.App{Name: "a"}}),
			{Proceed: &Proceed{Action: Cancel}}, {Proceed: &Proceed{Action: "x"}}, {Claim: &Claim{App: "a", Node: "h"}},
			{Put: &Put{App: app("a"), Restored: &spec.Restored{Step: spec.Running}}}},
	} {
		for i, c := range all {
			_, err := c.Prepare()
			equal(t, fmt.Sprint("case ", i, ": ", err), err == nil, want)
		}
	}
}

func TestVersionThatAFrameNeeds(t *testing.T) {
	newest := &spec.App{Name: "a", Care: spec.Care{Web: spec.Web{Assets: spec.Assets{Keep: 1}}}}
	plain := spec.NewApps(map[string]spec.App{"a": app("a")})
	for want, contents := range map[byte][]any{
		2: {&Advance{Done: true}, &Refuse{}, &spec.Cluster{Apps: plain}},
		4: {&Reseal{}, &spec.Cluster{Lost: []string{"h"}}, &spec.Cluster{Operators: map[string]spec.Operator{"o": {}}},
			&spec.Cluster{Tokens: map[string]spec.Token{"t": {}}}, &spec.Cluster{Trusted: map[string]spec.Trusted{"h": {}}}},
		5: {&Place{}, &RecordRun{}, &Reseal{Secrets: true}},
		6: {&Put{Hold: 1}, &Advance{Promote: true}},
		9: {&Put{Restored: &spec.Restored{}}, &Deploy{}, &Proceed{}, &Claim{}, &spec.Cluster{Projects: map[string]spec.Project{"p": {}}}},
		11: {&Put{App: *newest, Hold: 1}, &Put{App: *newest, Restored: &spec.Restored{}},
			&Deploy{spec.Deployment{Items: []spec.Item{{Want: newest}}}},
			&spec.Cluster{Deployments: []spec.Deployment{{Items: []spec.Item{{Before: newest}}}}},
			&spec.Cluster{Apps: plain, History: map[string][]spec.Past{"a": {{App: *newest}}}}},
	} {
		for i, content := range contents {
			equal(t, fmt.Sprintf("%T, case %d", content, i), versionOf(content), want)
			if c, ok := content.(*spec.Cluster); ok {
				if b, err := new(StateEncoder).Encode(c); err != nil || b[1] != want {
					t.Errorf("case %d: the encoder gives %q, %v, want version %d", i, b, err, want)
				}
			}
		}
	}
}
