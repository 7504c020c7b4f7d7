# Apps for meshnode, from by-path.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: tools
    script: # the command that listens on port 8080, like server.js or npm start
    env: { PORT: 8080 }
    hosts: [tools.example.com]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
  - name: admin
    script: # the command that listens on port 5000, like server.js or npm start
    env: { PORT: 5000 }
    hosts: [tools.example.com]
    paths: [/admin*]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    allow: [10.0.0.0/8]
  - name: api
    script: # the command that listens on port 4000, like server.js or npm start
    env: { PORT: 4000 }
    hosts: [tools.example.com]
    paths: [/admin/metrics*, /api]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    redirects:
      /api: /api/
    locations:
      /api: { strip_path: true }
  - name: auth
    script: # the command that listens on port 6000, like server.js or npm start
    env: { PORT: 6000 }
    hosts: [tools.example.com]
    paths: [/auth]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    strip_path: true
