# Apps for meshnode, from loopback.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: app
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [app.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
  - name: admin
    script: # the command that listens on port 9000, like server.js or npm start
    env: { PORT: 9000 }
    hosts: [admin.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    allow: [127.0.0.0/8, "::1"]
  - name: metrics
    script: # the command that listens on port 9100, like server.js or npm start
    env: { PORT: 9100 }
    hosts: [metrics.example.org]
    paths: [/metrics*]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    allow: [127.0.0.0/8, "::1"]
