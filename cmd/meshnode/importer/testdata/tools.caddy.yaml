# Apps for meshnode, from tools.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: grafana
    script: # the command of the container grafana (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 3000 }
    hosts: [tools.example.org]
    paths: [/grafana]
    strip_path: true
    redirects:
      /grafana: { to: /grafana/, code: 302 }
    locations:
      ".git *.env": { deny: [all] }
  - name: prometheus
    script: # the command of the container prometheus (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 9090 }
    hosts: [tools.example.org]
    paths: [/prometheus*]
    protocol: http # also applies the access rules to the app's own port, which the container kept private
    basic_auth: { ops: "$2a$14$Zkx19XLiW6VYouLHR5NmfOFU0z2GTNmpkT/5qqR7hx4IjWJPDhjvG" }
    locations:
      ".git *.env": { deny: [all] }
