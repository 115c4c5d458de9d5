# check_worker_rules.py - every kind of message, datagram and signed record has a row in the table of what nodes
# accept from workers. A kind without a row is refused, which would break honest workers without a word.
import re

import tree

TABLE = "node/core/fleet/membership/worker_rules.c"
KINDS = [  # header, pattern that finds the constants' declaration, their prefix
    ("proto/peer/message.h", r"enum message_type \{(.*?)MESSAGE_TYPE_COUNT", "MESSAGE_"),
    ("proto/transport/datagram_handshake_and_cipher.h", r"enum datagram_kind \{(.*?)\}", "DATAGRAM_"),
    ("proto/peer/gossip_packet.h", r"enum packet_type \{(.*?)\}", "PACKET_"),
    ("gossip/rumor_queue.h", r"enum rumor_class \{(.*?)RUMOR_APP", "RUMOR_"),
    ("node/core/fleet/membership/fleet_membership.h", r"(.*)", "FLEET_CLASS_"),
    ("proto/record/signed_envelope.h", r"enum envelope_kind \{(.*?)\}", "ENVELOPE_"),
]


def code_of(path):
    return re.sub(r"//.*", "", tree.text_of(path))


def violations():
    rows = set(re.findall(r"^\s*(?:MESSAGE\(|ROW\(\w+, )(\w+),", code_of(TABLE), re.M))
    for path, pattern, prefix in KINDS:
        declaration = re.search(pattern, code_of(path), re.S)
        kinds = re.findall(rf"\b{prefix}\w+", declaration.group(1)) if declaration else []
        if not kinds:
            yield f"{path}: found no {prefix}* constants"
        yield from (f"{path}: {kind} has no row in {TABLE}" for kind in kinds if kind not in rows)


tree.end("worker_rules", list(violations()), len(KINDS))
