"""Fuzzes every operation in a server's OpenAPI document, and prints `ok -` or `not ok -` for each. Usage: fuzz.py URL CASES SEED"""
import sys

import requests
import schemathesis
from hypothesis import HealthCheck, Phase, given, seed, settings
from hypothesis.errors import Unsatisfiable
from openapi_spec_validator import validate
from schemathesis.core.control import SkipTest
from schemathesis.specs.openapi.checks import response_schema_conformance

url, cases, first_seed = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
session = requests.Session()
session.trust_env = False
document = session.get(f"{url}/internal/api-docs").json()
validate(document)


def send(case):
    # Otherwise the server would connect to whatever host the fuzzed body names.
    if isinstance(case.body, dict) and isinstance(case.body.get("internalHostName"), str):
        case.body.update(internalHostName="127.0.0.1", internalGrpcPort=1)
    # A valid wait may last an hour.
    if case.operation.path.endswith("/wait"):
        timeout_ms = str((case.query or {}).get("timeoutMs", 30_000))
        if timeout_ms.isdecimal() and 100 < int(timeout_ms) <= 3_600_000:
            case.query = {**(case.query or {}), "timeoutMs": 100}
    request = case.as_transport_kwargs(base_url=url)
    try:
        response = session.request(**request, stream=True, allow_redirects=False, timeout=60)
    except (requests.exceptions.InvalidHeader, requests.exceptions.InvalidJSONError, UnicodeError):
        return
    with response:
        status, media_type = response.status_code, response.headers.get("Content-Type", "")
        text = "" if "event-stream" in media_type else response.text
        seen = f"{response.url} {str(case.body)[:200]}: {status} {text[:300]}"
        assert status != 500, seen
        # A fuzzed path may match a route that has a different method.
        assert status == 405 or str(status) in case.operation.definition.raw["responses"], f"undocumented status: {seen}"
        if "json" in media_type and status < 300:
            case.validate_response(response, checks=[response_schema_conformance])


def example_of(operation):
    described = operation.definition.raw
    fields = {
        field: {one["name"]: one["example"] for one in described["parameters"] if one["in"] == location and "example" in one}
        for field, location in [("path_parameters", "path"), ("query", "query")]
    }
    for media_type, content in described.get("requestBody", {}).get("content", {}).items():
        fields.update(media_type=media_type, body=content.get("example"))
    return operation.Case(**fields)


def fuzz(operation, mode):
    @seed(first_seed)
    @settings(max_examples=cases, database=None, deadline=None, phases=[Phase.generate], suppress_health_check=list(HealthCheck))
    @given(operation.as_strategy(generation_mode=mode))
    def run(case):
        send(case)

    try:
        run()
    except (Unsatisfiable, SkipTest):
        # An operation that accepts any string has no invalid input.
        if mode == schemathesis.GenerationMode.POSITIVE:
            raise


for result in schemathesis.openapi.from_dict(document).get_all_operations():
    operation = result.ok()
    try:
        send(example_of(operation))
        if operation.definition.raw["parameters"] or "requestBody" in operation.definition.raw:
            for mode in schemathesis.GenerationMode:
                fuzz(operation, mode)
        print(f"ok - {operation.label}", flush=True)
    except BaseException as failure:  # Schemathesis reports failures as a BaseExceptionGroup.
        print(f"not ok - {operation.label}: {ascii(failure)[:900]}", flush=True)
