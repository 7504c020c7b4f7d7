# Apps for meshnode, from template.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: app
    root: /usr/share/nginx/html
    spa: true
    paths: [/]
    locations:
      /files: { deny: [all] }
  - name: api
    script: # the command of the program at $API_HOST:${API_PORT}, like server.js or npm start
    env: { PORT: 3000 }
    paths: [/api*]
