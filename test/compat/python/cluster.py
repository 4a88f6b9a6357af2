"""Runs Python clients against a cluster whose nodes a test stops and kills. Each input line describes what happened, and triggers the checks.

Arguments: the addresses of the nodes, each as IP:PORT. One client appends events, and a second one reads them through a different node.
"""

import sys
import threading
import time
from uuid import uuid4

from axonclient.client import AxonClient, AxonEvent
from axonclient.exceptions import OutOfRangeError
from grpc import RpcError

NODES = sys.argv[1:]
AGGREGATE = str(uuid4())
DEADLINE_S = 30
pause = threading.Lock()
appended = 0
errors = []
seen = []


def client(first):
    """Tries the nodes in order, starting with `first`."""
    return AxonClient("ipv4:" + ",".join(NODES[first:] + NODES[:first]))


def append():
    global appended
    writer = client(0)
    while True:
        with pause:
            event = AxonEvent(AGGREGATE, appended, "Ledger", str(uuid4()), payload_type="Counted", payload_data=b"%d" % appended)
            try:
                writer.append_event(event)
                appended += 1
            except OutOfRangeError:
                # The previous append, whose outcome was unknown, was stored after all.
                appended += 1
            except RpcError as error:
                errors.append(f"{error.code().name} {error.details()}")
                time.sleep(0.05)
        time.sleep(0.01)


def follow():
    reader = client(1)
    token = 0
    while True:
        try:
            for token_before, event in reader.iter_events(token, 1_000_000):
                token = token_before + 1
                if event.aggregate_identifier == AGGREGATE:
                    seen.append(event.aggregate_sequence_number)
        except RpcError:
            time.sleep(0.05)


def report(claim, problem):
    print(f"not ok - {claim}: {problem}" if problem else f"ok - {claim}")


for task in (append, follow):
    threading.Thread(target=task, daemon=True).start()
while not seen:
    time.sleep(0.01)
print("ready", flush=True)
for line in sys.stdin:
    happened = line.strip()
    with pause:
        end = time.monotonic() + DEADLINE_S
        while len(seen) < appended and time.monotonic() < end:
            time.sleep(0.01)
        print(f"# Python: {appended} events, errors {errors}")
        report(f"{happened}: the reader has seen each event once, in order", seen != list(range(appended)) and (appended, seen))
        report(f"{happened}: no append fails during a graceful shutdown", not happened.startswith("kill") and errors)
        errors.clear()
    print("checked", flush=True)
