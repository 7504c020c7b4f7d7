# Apps for meshnode, from staging.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: staging
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [staging.example.com]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    basic_auth: /etc/nginx/.htpasswd
    redirects:
      /webhooks: /webhooks/
    locations:
      /: { headers: { X-Robots-Tag: "noindex, nofollow" } }
      /admin*: { allow: [10.0.0.0/8] }
      /webhooks: { basic_auth: false }
