# Apps for meshnode, from maintenance.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: tickets
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    root: /srv/tickets/public # static files are tried before the app
    hosts: [tickets.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    error_pages: { "503": /srv/tickets/errors/maintenance.html }
