# Apps for meshnode, from laravel.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: crm
    script: # the program that runs the scripts in /srv/crm/public, like php -S 127.0.0.1:$PORT -t /srv/crm/public
    env: { PORT: 3000 }
    hosts: [crm.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    headers: { X-Frame-Options: SAMEORIGIN, X-Content-Type-Options: nosniff }
    error_pages: { "404": /srv/crm/public/index.php }
    mode: port
