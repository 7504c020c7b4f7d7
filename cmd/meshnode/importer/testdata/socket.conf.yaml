# Apps for meshnode, from socket.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: app_server
    script: # the command of the program behind /run/gunicorn.sock; make it listen on the port in PORT
    env: { PORT: 3000 }
    root: /path/to/app/current/public # static files are tried before the app
    hosts: [example.com, www.example.com]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    error_pages: { "500 502 503 504": /path/to/app/current/public/500.html }
    max_body: 4G
  - name: static
    root: /srv/app/static
    hosts: [example.com, www.example.com]
    paths: [/static]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    strip_path: true
