"""An etcd client for `raft-chaos run --system examples/clients/etcd-python.ts`. It only uses Python's standard library."""
import base64, http.client, json, sys

address, reads = sys.argv[1:]

def encode(value):
    return base64.b64encode(str(value).encode()).decode()

def post(path, body):
    connection = http.client.HTTPConnection(address, timeout=2)
    connection.request("POST", path, json.dumps(body))
    response = connection.getresponse()
    text = response.read().decode()
    if response.status != 200:
        raise Exception(f"status {response.status}: {text}")
    return json.loads(text)

def read(key):
    found = post("/v3/kv/range", {"key": encode(key), "serializable": reads == "serializable"}).get("kvs")
    return int(base64.b64decode(found[0]["value"])) if found else None

def write(key, value):
    post("/v3/kv/put", {"key": encode(key), "value": encode(value)})

def cas(key, old, new):
    compare = [{"key": encode(key), "target": "VALUE", "value": encode(old)}]
    success = [{"requestPut": {"key": encode(key), "value": encode(new)}}]
    return post("/v3/kv/txn", {"compare": compare, "success": success}).get("succeeded", False)

operations = {"read": read, "write": write, "cas": cas}
print(json.dumps({"operations": list(operations)}), flush=True)
for line in sys.stdin:
    request = json.loads(line)
    try:
        response = {"value": operations[request["operation"]](*request["arguments"])}
    except ConnectionRefusedError as error:
        response = {"refused": str(error)}  # Nothing was sent.
    except Exception as error:
        response = {"error": repr(error)}  # The operation may have happened.
    print(json.dumps(response), flush=True)
