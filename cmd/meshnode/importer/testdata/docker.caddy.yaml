# Apps for meshnode, from docker.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: web
    script: # the command of the container web (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 3000 }
    paths: [/]
  - name: grafana
    script: # the command of the container grafana (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 3001 } # 3000 is the port of web
    hosts: [grafana.example.com]
    protocol: http # also applies the access rules to the app's own port, which the container kept private
    basic_auth: { admin: "$2a$14$abc" }
  - name: intern
    script: # the command of the container intern (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 3002 } # previously 80
    hosts: [intern.example.com]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
