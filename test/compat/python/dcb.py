"""Checks the DCB calls of axonclient against an empty DCB context. Prints one line per check."""

import sys

import grpc
from axonclient.client import AxonClient
from axonclient.protos import dcb_pb2 as dcb

client = AxonClient(sys.argv[1])
store = client.dcb_event_store_stub
tag = dcb.Tag(key=b"course", value=b"logic")
criteria = [dcb.Criterion(tags_and_names=dcb.TagsAndNamesCriterion(tag=[tag]))]
event = dcb.Event(identifier="1", name="Opened", payload=b"\x00\xff", metadata={"by": "Ada"})


def append(marker):
    condition = dcb.ConsistencyCondition(consistency_marker=marker, criterion=criteria)
    try:
        client.dcb_append([dcb.TaggedEvent(event=event, tag=[tag])], condition)
    except grpc.RpcError as error:
        return error.code()
    return grpc.StatusCode.OK


def check(claim, actual, expected):
    print(f"ok - {claim}" if actual == expected else f"not ok - {claim}: {actual!r}")


check("an append whose condition is met is stored", append(0), grpc.StatusCode.OK)
check("an event at the marker violates the condition", append(0), grpc.StatusCode.CANCELLED)
found, end = store.Source(dcb.SourceEventsRequest(criterion=criteria))
check("Source returns the event, then the marker", (found.event.event, end.consistency_marker), (event, 1))
check("this marker allows the next append", append(end.consistency_marker), grpc.StatusCode.OK)
client.close_connection()
