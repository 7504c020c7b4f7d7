# Apps for meshnode, from flask.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: app
    script: # the command of the program behind /srv/flask/app.sock; make it listen on the port in PORT
    env: { PORT: 3000 }
    paths: [/]
    max_body: 75M
  - name: static
    root: /srv/flask/app/static
    paths: [/static]
    strip_path: true
