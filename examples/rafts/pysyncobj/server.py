"""A replicated list on pysyncobj. Usage: server.py SELF PEER..."""
import json
import random
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from pysyncobj import SyncObj, SyncObjConf, SyncObjConsumer, SyncObjException, replicated
from pysyncobj.syncobj import _RAFT_STATE


class List(SyncObjConsumer):
    def __init__(self):
        super().__init__()
        self.entries = []

    @replicated
    def append(self, message, padding):
        self.entries.append((message, padding))
        return len(self.entries)


def update_status():
    """Runs on the library's thread, so that the role and the term belong together."""
    global status
    log = node._SyncObj__raftLog
    status = {'isLeader': node._isLeader(), 'term': node.raftCurrentTerm, 'commitIndex': node.raftCommitIndex,
              'lastIndex': log[-1][1], 'snapshotIndex': log[0][1] - 1,
              'isCandidate': node._SyncObj__raftState == _RAFT_STATE.CANDIDATE}


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = 'HTTP/1.1', True

    def do_POST(self):  # /broadcast
        message = json.loads(self.rfile.read(int(self.headers['content-length'])))['message']
        try:
            # Padding that cannot be compressed, so that a snapshot takes many chunks.
            self.respond(200, state.append(message, random.randbytes(2000), sync=True, timeout=60))
        except SyncObjException as error:  # The entry may still be committed.
            self.respond(503, error.errorCode)

    def do_GET(self):
        if self.path == '/status':
            self.respond(200 if status else 503, status)
        else:  # /deliveries/FROM
            entries = state.entries[int(self.path.split('/')[2]) - 1:]
            self.respond(200, {'boot': boot, 'messages': [message for message, _ in entries]})

    def respond(self, code, body):
        text = json.dumps(body).encode()
        self.send_response_only(code)
        self.send_header('content-length', len(text))
        self.end_headers()
        self.wfile.write(text)

    def handle(self):
        try:
            super().handle()
        except ConnectionError:  # The client timed out. A traceback would look like a crash.
            pass


state, status, boot = List(), None, time.time_ns() // 1_000_000
# Early snapshots, so that a node that lags for seconds needs one.
config = SyncObjConf(journalFile='/data/journal', fullDumpFile='/data/dump', logCompactionMinEntries=100)
node = SyncObj(sys.argv[1], sys.argv[2:], config, consumers=[state])
node.addOnTickCallback(update_status)
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(('', 8000), Handler).serve_forever()
