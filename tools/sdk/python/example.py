import os
import vortexnetfs

with vortexnetfs.Client(os.environ["VORTEX_ADDRESSES"], os.environ["VORTEX_ACCESS_KEY"], plaintext=True) as client:
    client.store("/draft.txt", b"hello")
    client.rename("/draft.txt", "/hello.txt")
    print(client.fetch("/hello.txt").decode())
