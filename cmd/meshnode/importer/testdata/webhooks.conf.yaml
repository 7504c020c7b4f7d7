# Apps for meshnode, from webhooks.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: preview
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [preview.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    basic_auth: htpasswd/preview
    locations:
      /: { request_headers: { Authorization: null } }
      "=/health": { basic_auth: false }
      "=/hooks/stripe": { basic_auth: false }
      "=/ready": { basic_auth: false }
