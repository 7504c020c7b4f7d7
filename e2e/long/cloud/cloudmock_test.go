package cloud

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

type jsonObject = map[string]any

type cloudRecord struct {
	id                int
	name, kind, value string
}

// cloudError is an error response in the provider's format.
type cloudError struct {
	status     int
	code       string
	retryAfter time.Duration
}

// cloudAPI describes one provider.
type cloudAPI struct {
	name, address, zone string
	routes              func(*cloudMock)
	errorBody           string       // format string that takes the error code
	denied              cloudError   // for wrong credentials
	transient           []cloudError // the first one is the rate limit
	burst               int          // requests that the provider allows in window
	window              time.Duration
}

func cloudAPIs() []cloudAPI {
	return []cloudAPI{
		{"hetzner", "4711", "example.com", (*cloudMock).hetzner, `{"error":{"code":%q,"message":"refused"}}`, cloudError{401, "unauthorized", 0},
			[]cloudError{{429, "rate_limit_exceeded", 0}, {423, "locked", 0}, {403, "maintenance", 0}}, 3600, time.Hour},
		{"digitalocean", "203.0.113.100", "example.com", (*cloudMock).digitalOcean, `{"id":%q,"message":"refused"}`, cloudError{401, "unauthorized", 0},
			[]cloudError{{429, "too_many_requests", 3 * time.Second}, {422, "unprocessable_entity", 0}, {500, "server_error", 0}}, 250, time.Minute},
		{"cloudflare", "", "Z1", (*cloudMock).cloudflare, `{"success":false,"errors":[{"code":%s}]}`, cloudError{403, "10000", 0},
			[]cloudError{{429, "971", 3 * time.Second}, {500, "10001", 0}}, 1200, 5 * time.Minute},
		{"aws", "eipalloc-1", "Z1", (*cloudMock).aws, `<ErrorResponse><Error><Code>%s</Code></Error></ErrorResponse>`, cloudError{403, "AccessDenied", 0},
			[]cloudError{{400, "Throttling", 0}, {400, "PriorRequestNotComplete", 0}}, 5, time.Second},
	}
}

// reservedIPv6 is DigitalOcean with its other kind of address.
func reservedIPv6() cloudAPI {
	api := cloudAPIs()[1]
	api.address = "2001:db8::100"
	return api
}

// cloudMock is a provider's API below /api, and its metadata service. A server's ID is the last byte of its address.
type cloudMock struct {
	cloudAPI
	mux *http.ServeMux

	mu           sync.Mutex // guards the rest
	owner        int
	moves        int
	actions      []string  // the status of each action of Hetzner
	inSync       time.Time // when Route 53 has propagated the last change
	records      []cloudRecord
	deny         bool
	failures     []cloudError // responses to the next write requests
	requests     []time.Time
	blockedUntil time.Time
	notifiedHost string // the only server that has received Retry-After
	violations   []string
}

func (m *cloudMock) withLock(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// ServeHTTP implements http.Handler.
func (m *cloudMock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !strings.HasPrefix(r.URL.Path, "/api") {
		m.mux.ServeHTTP(w, r)
		return
	}
	now, auth := time.Now(), r.Header.Get("Authorization")
	m.requests = append(m.requests, now)
	switch n := len(m.requests) - 1; {
	case m.deny || (auth != "Bearer mock-token" && !strings.Contains(auth, "Credential=mock-key/")):
		m.fail(w, r, m.denied)
	case now.Before(m.blockedUntil) && hostOf(r) != m.notifiedHost:
		m.fail(w, r, cloudError{m.transient[0].status, m.transient[0].code, 0})
	case now.Before(m.blockedUntil) || (n >= m.burst && now.Sub(m.requests[n-m.burst]) < m.window):
		m.violations = append(m.violations, "over the rate limit: "+r.URL.Path)
		m.fail(w, r, m.transient[0])
	case len(m.failures) > 0 && r.Method != http.MethodGet && r.FormValue("Action") != "DescribeAddresses":
		m.fail(w, r, m.failures[0])
		m.failures = m.failures[1:]
	default:
		m.mux.ServeHTTP(w, r)
	}
}

func hostOf(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host
}

func (m *cloudMock) fail(w http.ResponseWriter, r *http.Request, e cloudError) {
	if e.retryAfter > 0 {
		m.blockedUntil = time.Now().Add(e.retryAfter - 100*time.Millisecond) // timers of Node.js may fire early
		m.notifiedHost = hostOf(r)
		w.Header().Set("Retry-After", fmt.Sprint(e.retryAfter.Seconds()))
	}
	body := m.errorBody
	if r.FormValue("Action") != "" { // EC2 has another format and other codes than Route 53
		body = `<Response><Errors><Error><Code>%s</Code></Error></Errors></Response>`
		e = map[string]cloudError{"AccessDenied": {403, "UnauthorizedOperation", 0}, "Throttling": {503, "RequestLimitExceeded", 0},
			"PriorRequestNotComplete": {400, "IncorrectInstanceState", 0}}[e.code]
	}
	w.WriteHeader(e.status)
	fmt.Fprintf(w, body, e.code)
}

// cloudBody has the fields of all JSON requests.
type cloudBody struct {
	Server                    int
	DropletID                 int `json:"droplet_id"`
	Type, Name, Data, Content string
	Records                   []struct{ Value string }
}

// route registers a handler that responds with f's result: a cloudError, text, or JSON.
func (m *cloudMock) route(pattern string, f func(*http.Request, cloudBody) any) {
	m.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		var body cloudBody
		if r.Method == http.MethodPost && r.Header.Get("Content-Type") == "application/json" {
			m.require(json.NewDecoder(r.Body).Decode(&body) == nil, "invalid JSON")
		}
		switch resp := f(r, body).(type) {
		case cloudError:
			m.fail(w, r, resp)
		case string:
			fmt.Fprint(w, resp)
		default:
			_ = json.NewEncoder(w).Encode(resp) //nolint:errchkjson // the client may have been killed
		}
	})
}

func (m *cloudMock) require(ok bool, violation string) {
	if !ok {
		m.violations = append(m.violations, violation)
	}
}

func serverID(r *http.Request, _ cloudBody) any {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host[strings.LastIndexByte(host, '.')+1:]
}

// move assigns the address asynchronously. The first move is accepted but fails.
func (m *cloudMock) move(to int) {
	m.require(to != m.owner, "the address was assigned to its owner")
	if m.moves++; m.moves > 1 {
		time.AfterFunc(500*time.Millisecond, func() { m.withLock(func() { m.owner = to }) })
	}
}

func (m *cloudMock) values(name, kind string) (out []string) {
	for _, r := range m.records {
		if r.name == name && r.kind == kind {
			out = append(out, r.value)
		}
	}
	slices.Sort(out)
	return out
}

func (m *cloudMock) add(name, kind, value string) {
	m.require(!slices.Contains(m.values(name, kind), value), "duplicate record "+value)
	m.require(kind != "TXT" || strings.HasPrefix(value, `"`) == (m.name != "digitalocean"), "wrong quotes: "+value)
	m.records = append(m.records, cloudRecord{len(m.requests), name, kind, value})
}

func (m *cloudMock) remove(name, kind, value string) {
	m.require(slices.Contains(m.values(name, kind), value), "no record "+value)
	m.records = slices.DeleteFunc(m.records, func(r cloudRecord) bool { return r == cloudRecord{r.id, name, kind, value} })
}

// action runs change asynchronously, as Hetzner does. The first action is accepted but fails.
func (m *cloudMock) action(change func()) any {
	id := len(m.actions)
	m.actions = append(m.actions, "running")
	time.AfterFunc(500*time.Millisecond, func() {
		m.withLock(func() {
			if m.actions[id] = "error"; id > 0 {
				m.actions[id] = "success"
				change()
			}
		})
	})
	return jsonObject{"action": jsonObject{"id": id, "status": "running"}}
}

func (m *cloudMock) hetzner() {
	const rrset = " /api/zones/example.com/rrsets/{name}/{type}"
	m.route("GET /hetzner/v1/metadata/instance-id", serverID)
	m.route("GET /api/actions/{id}", func(r *http.Request, _ cloudBody) any {
		id, _ := strconv.Atoi(r.PathValue("id"))
		action := jsonObject{"id": id, "status": m.actions[id], "error": nil}
		if m.actions[id] == "error" {
			action["error"] = jsonObject{"code": "action_failed", "message": "Action failed"}
		}
		return jsonObject{"action": action}
	})
	m.route("GET /api/floating_ips/4711", func(*http.Request, cloudBody) any {
		if m.owner == 0 {
			return `{"floating_ip":{"server":null}}`
		}
		return jsonObject{"floating_ip": jsonObject{"server": m.owner}}
	})
	m.route("POST /api/floating_ips/4711/actions/assign", func(_ *http.Request, b cloudBody) any {
		if m.owner != 0 { // the stricter reading of the specification
			return cloudError{422, "floating_ip_assigned", 0}
		}
		m.moves++
		return m.action(func() { m.owner = b.Server })
	})
	m.route("POST /api/floating_ips/4711/actions/unassign", func(*http.Request, cloudBody) any { return m.action(func() { m.owner = 0 }) })
	m.route("GET"+rrset, func(r *http.Request, _ cloudBody) any {
		var records []jsonObject
		for _, value := range m.values(r.PathValue("name")+".example.com", r.PathValue("type")) {
			records = append(records, jsonObject{"value": value})
		}
		if records == nil {
			return cloudError{404, "not_found", 0}
		}
		return jsonObject{"rrset": jsonObject{"records": records}}
	})
	for action, change := range map[string]func(string, string, string){"add_records": m.add, "remove_records": m.remove} {
		m.route("POST"+rrset+"/actions/"+action, func(r *http.Request, b cloudBody) any {
			name, kind := r.PathValue("name")+".example.com", r.PathValue("type")
			return m.action(func() {
				for _, record := range b.Records {
					change(name, kind, record.Value)
				}
			})
		})
	}
}

// recordsByID lists and deletes records as DigitalOcean and Cloudflare do.
func (m *cloudMock) recordsByID(path, nameFilter, listField, valueField string) {
	m.route("GET "+path, func(r *http.Request, _ cloudBody) any {
		list := []jsonObject{}
		for _, record := range m.records {
			if (!r.URL.Query().Has(nameFilter) || record.name == r.FormValue(nameFilter)) && record.kind == r.FormValue("type") {
				list = append(list, jsonObject{"id": record.id, "name": record.name, valueField: record.value})
			}
		}
		return jsonObject{listField: list}
	})
	m.route("DELETE "+path+"/{id}", func(r *http.Request, _ cloudBody) any {
		m.records = slices.DeleteFunc(m.records, func(record cloudRecord) bool { return fmt.Sprint(record.id) == r.PathValue("id") })
		return ""
	})
}

func (m *cloudMock) digitalOcean() {
	m.route("GET /metadata/v1/id", serverID)
	path, field := "/api/reserved_ips/"+m.address, "reserved_ip"
	if strings.Contains(m.address, ":") {
		path, field = "/api/reserved_ipv6/"+m.address, "reserved_ipv6"
	}
	m.route("GET "+path, func(*http.Request, cloudBody) any {
		if m.owner == 0 {
			return jsonObject{field: jsonObject{"droplet": nil}}
		}
		return jsonObject{field: jsonObject{"droplet": jsonObject{"id": m.owner}}}
	})
	m.route("POST "+path+"/actions", func(_ *http.Request, b cloudBody) any {
		m.require(b.Type == "assign", "action "+b.Type)
		m.move(b.DropletID)
		return `{"action":{"status":"in-progress"}}`
	})
	m.recordsByID("/api/domains/example.com/records", "name", "domain_records", "data")
	m.route("POST /api/domains/example.com/records", func(_ *http.Request, b cloudBody) any {
		m.add(b.Name+".example.com", b.Type, b.Data)
		return `{"domain_record":{}}`
	})
}

func (m *cloudMock) cloudflare() {
	m.recordsByID("/api/zones/Z1/dns_records", "name.exact", "result", "content")
	m.route("POST /api/zones/Z1/dns_records", func(_ *http.Request, b cloudBody) any {
		m.add(b.Name, b.Type, b.Content)
		return `{"success":true}`
	})
}

func (m *cloudMock) aws() {
	m.route("PUT /latest/api/token", func(*http.Request, cloudBody) any { return "session" })
	m.route("GET /latest/meta-data/{path...}", func(r *http.Request, b cloudBody) any {
		m.require(r.Header.Get("X-Aws-Ec2-Metadata-Token") == "session", "metadata without a token")
		return map[string]string{"instance-id": fmt.Sprint("i-", serverID(r, b)), "placement/region": "eu-west-1",
			"placement/availability-zone/": "eu-west-1a", "iam/security-credentials/": "role",
			"iam/security-credentials/role": `{"AccessKeyId":"mock-key","SecretAccessKey":"s","Token":"t","Expiration":"2100-01-01T00:00:00Z"}`,
		}[r.PathValue("path")]
	})
	ec2 := func(r *http.Request, _ cloudBody) any {
		m.require(r.FormValue("AllocationId")+r.FormValue("AllocationId.1") == m.address, "another allocation")
		if r.FormValue("Action") == "DescribeAddresses" {
			return fmt.Sprintf(`<R><addressesSet><item><instanceId>i-%d</instanceId></item></addressesSet></R>`, m.owner)
		}
		var to int
		_, err := fmt.Sscanf(r.FormValue("InstanceId"), "i-%d", &to)
		m.require(err == nil && r.FormValue("AllowReassociation") == "true", "invalid association")
		m.move(to)
		return `<R><associationId>eipassoc-1</associationId></R>`
	}
	m.route("POST /api", ec2)
	m.route("POST /api/{$}", ec2)
	m.route("GET /api/2013-04-01/hostedzone/Z1/rrset", func(r *http.Request, _ cloudBody) any {
		name, kind := r.FormValue("name"), r.FormValue("type")
		values := m.values(name, kind)
		if values == nil { // Route 53 returns the next name instead
			name, values = "zzz.example.com", []string{"198.51.100.99"}
		}
		return fmt.Sprintf(`<R><ResourceRecordSets><ResourceRecordSet><Name>%s.</Name><Type>%s</Type><TTL>60</TTL><ResourceRecords>
<ResourceRecord><Value>%s</Value></ResourceRecord></ResourceRecords></ResourceRecordSet></ResourceRecordSets></R>`,
			name, kind, strings.Join(values, "</Value></ResourceRecord><ResourceRecord><Value>"))
	})
	m.route("POST /api/2013-04-01/hostedzone/Z1/rrset/", m.changeBatch)
	m.route("GET /api/2013-04-01/change/1", func(*http.Request, cloudBody) any {
		status := "INSYNC"
		if time.Now().Before(m.inSync) {
			status = "PENDING"
		}
		return `<R><ChangeInfo><Id>/change/1</Id><Status>` + status + `</Status></ChangeInfo></R>`
	})
}

func (m *cloudMock) changeBatch(r *http.Request, _ cloudBody) any {
	var batch struct {
		Changes []struct {
			Action string
			Name   string   `xml:"ResourceRecordSet>Name"`
			Type   string   `xml:"ResourceRecordSet>Type"`
			Values []string `xml:"ResourceRecordSet>ResourceRecords>ResourceRecord>Value"`
		} `xml:"ChangeBatch>Changes>Change"`
	}
	m.require(xml.NewDecoder(r.Body).Decode(&batch) == nil, "invalid XML")
	for _, c := range batch.Changes {
		name, change, expected := strings.TrimSuffix(c.Name, "."), m.add, []string(nil)
		if c.Action == "DELETE" {
			change, expected = m.remove, c.Values
		}
		if !slices.Equal(m.values(name, c.Type), expected) || len(c.Values) == 0 {
			return cloudError{400, "InvalidChangeBatch", 0}
		}
		for _, value := range c.Values {
			change(name, c.Type, value)
		}
	}
	m.inSync = time.Now().Add(4 * time.Second)
	return `<R><ChangeInfo><Id>/change/1</Id><Status>PENDING</Status></ChangeInfo></R>`
}
