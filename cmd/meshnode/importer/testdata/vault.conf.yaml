# Apps for meshnode, from vault.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: dagster
    script: # the command of the container dagster (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 3000 }
    hosts: [vault.example.org]
    protocol: http # also applies the access rules to the app's own port, which the container kept private
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    basic_auth: /etc/nginx/.htpasswd
