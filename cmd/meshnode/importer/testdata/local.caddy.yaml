# Apps for meshnode, from local.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: localhost
    script: # the command that listens on port 5173, like server.js or npm start
    env: { PORT: 5173 }
    hosts: [localhost]
    tls: manual
  - name: api
    script: # the command that listens on ports 9000, 9001, 9002 and 9003, like server.js or npm start
    env: { PORT: 9000 }
    instances: 4
    hosts: [localhost]
    paths: [/api]
    tls: manual
  - name: app
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    paths: [/]
