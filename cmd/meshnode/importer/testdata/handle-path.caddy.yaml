# Apps for meshnode, from handle-path.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: app
    root: /srv/app/dist
    spa: true
    hosts: [app.example.com]
    headers: { Strict-Transport-Security: "max-age=31536000;", Server: null }
  - name: api
    script: # the command that listens on port 4000, like server.js or npm start
    env: { PORT: 4000 }
    hosts: [app.example.com]
    paths: [/api]
    strip_path: true
    headers: { Strict-Transport-Security: "max-age=31536000;", Server: null }
  - name: socket.io
    script: # the command that listens on port 4001, like server.js or npm start
    env: { PORT: 4001 }
    hosts: [app.example.com]
    paths: [/socket.io]
    headers: { Strict-Transport-Security: "max-age=31536000;", Server: null }
    sticky: cookie
