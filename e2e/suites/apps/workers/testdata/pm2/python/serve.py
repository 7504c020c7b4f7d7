import os, sys, time
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
from probe import see

see('ml')
print('up')
while True:
    time.sleep(1)
