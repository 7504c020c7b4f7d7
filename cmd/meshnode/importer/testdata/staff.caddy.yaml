# Apps for meshnode, from staff.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: intranet
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [intranet.example.org]
    allow: [10.0.0.0/8, 192.168.0.0/16]
  - name: staging
    script: # the command that listens on port 3001, like server.js or npm start
    env: { PORT: 3001 }
    hosts: [staging.example.org]
    basic_auth: { ann: "$2a$14$Nk4HC86ytcgWPzG.ruooX.B4AOqbv" }
    headers: { X-Robots-Tag: noindex }
  - name: docs
    root: /srv/docs
    hosts: [staging.example.org]
    paths: [/docs]
    strip_path: true
    basic_auth: { ann: "$2a$14$Nk4HC86ytcgWPzG.ruooX.B4AOqbv" }
    headers: { X-Robots-Tag: noindex }
