# What probe.js is, for Python.
import json, os, stat, sys


def see(name):
    folder = os.path.join(os.path.dirname(os.path.abspath(__file__)), 'seen')
    os.makedirs(folder, exist_ok=True)
    who = os.path.join(folder, name + '-' + os.environ.get('NODE_APP_INSTANCE', '0'))
    with open(who + '.runs', 'a') as f:
        f.write('.')
    mode = os.fstat(0).st_mode
    seen = {
        'arguments': sys.argv[1:],
        'script': sys.argv[0],
        'folder': os.getcwd(),
        'user': os.getuid(),
        'group': os.getgid(),
        'standard input': 'pipe' if stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode) else 'device' if stat.S_ISCHR(mode) else 'file',
        'environment': dict(os.environ),
    }
    with open(who + '.json.part', 'w') as f:
        json.dump(seen, f)
    os.rename(who + '.json.part', who + '.json')
