# Apps for meshnode, from prefixes.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: tools
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [tools.example.com]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    max_body: 20M
    redirects:
      /old: /new
  - name: api
    script: # the command that listens on port 5000, like server.js or npm start
    env: { PORT: 5000 }
    hosts: [tools.example.com]
    paths: [/api]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    max_body: 20M
    redirects:
      /api: /api/
  - name: grafana
    script: # the command that listens on port 3001, like server.js or npm start
    env: { PORT: 3001 }
    hosts: [tools.example.com]
    paths: [/grafana]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    strip_path: true
    request_headers: { X-Scope-OrgID: "7" }
    max_body: 20M
    redirects:
      /grafana: /grafana/
