# Apps for meshnode, from rails.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: puma
    script: # the command of the program behind /srv/blog/shared/tmp/sockets/puma.sock; make it listen on the port in PORT
    env: { PORT: 3000 }
    root: /srv/blog/current/public # static files are tried before the app
    hosts: [blog.example.net, www.blog.example.net]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    error_pages: { "500 502 503 504": /srv/blog/current/public/500.html }
    max_body: 4G
  - name: assets
    root: /srv/blog/current/public
    hosts: [blog.example.net, www.blog.example.net]
    paths: [/assets]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    headers: { Cache-Control: "max-age=315360000, public" }
