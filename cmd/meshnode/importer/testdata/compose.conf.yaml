# Apps for meshnode, from compose.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: web
    script: # the command of the container web (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 3000 }
    paths: [/]
  - name: api
    script: # the command of the container api (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 4000 }
    paths: [/api*]
    strip_path: true
  - name: mailhog
    script: # the command of the container mailhog (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 8025 }
    paths: [/mail]
    strip_path: true
    redirects:
      /mail: /mail/
