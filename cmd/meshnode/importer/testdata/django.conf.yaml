# Apps for meshnode, from django.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: bookings
    script: # the command of the program behind /run/gunicorn/bookings.sock; make it listen on the port in PORT
    env: { PORT: 3000 }
    hosts: [bookings.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    max_body: 25M
  - name: media
    root: /srv/bookings/media
    hosts: [bookings.example.org]
    paths: [/media]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    strip_path: true
  - name: static
    root: /srv/bookings/staticfiles
    hosts: [bookings.example.org]
    paths: [/static]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    strip_path: true
    headers: { Cache-Control: "max-age=2592000" }
