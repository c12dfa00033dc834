"""Verifies Merkle trees (RFC 6962, with the algorithms of RFC 9162) and signed notes (C2SP), without code of the project."""

import base64
import hashlib

P = 2**255 - 19
D = -121665 * pow(121666, -1, P) % P


def sha256(*parts):
    return hashlib.sha256(b"".join(parts)).digest()


def tree_hash(entries):
    if len(entries) < 2:
        return sha256(b"\0", entries[0]) if entries else sha256()
    half = 1 << (len(entries) - 1).bit_length() - 1
    return sha256(b"\1", tree_hash(entries[:half]), tree_hash(entries[half:]))


def climb(index, last, start, proof):
    """Returns the root of the tree that ends with `start`, and that of the whole tree."""
    old = new = start
    for sibling in proof:
        if last == 0:
            return None, None
        if index & 1 or index == last:
            old, new = sha256(b"\1", sibling, old), sha256(b"\1", sibling, new)
            while index and not index & 1:
                index, last = index >> 1, last >> 1
        else:
            new = sha256(b"\1", new, sibling)
        index, last = index >> 1, last >> 1
    return (old, new) if last == 0 else (None, None)


def is_included(entry, index, proof, size, root):
    return index < size and climb(index, size - 1, sha256(b"\0", entry), proof)[1] == root


def is_consistent(old_size, old_root, proof, size, root):
    if old_size in (0, size):
        return not proof and (old_size == 0 or old_root == root)
    if old_size & old_size - 1 == 0:
        proof = [old_root, *proof]
    index, last = old_size - 1, size - 1
    while index & 1:
        index, last = index >> 1, last >> 1
    return climb(index, last, proof[0], proof[1:]) == (old_root, root)


def point(encoded):
    sign, y = divmod(int.from_bytes(encoded, "little"), 2**255)
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    x = pow(square, (P + 3) // 8, P)
    if x * x % P != square:
        x = x * pow(2, (P - 1) // 4, P) % P
    return x if x & 1 == sign else P - x, y


def add(a, b):
    product = D * a[0] * b[0] * a[1] * b[1] % P
    return (a[0] * b[1] + a[1] * b[0]) * pow(1 + product, -1, P) % P, (a[1] * b[1] + a[0] * b[0]) * pow(1 - product, -1, P) % P


def times(scalar, base):
    total = (0, 1)
    for bit in f"{int.from_bytes(scalar, 'little'):b}":
        total = add(add(total, total), base) if bit == "1" else add(total, total)
    return total


def is_signed(key, message, signature):
    """Ed25519, RFC 8032."""
    challenge = hashlib.sha512(signature[:32] + key + message).digest()
    return times(signature[32:], point(b"\x58" + b"\x66" * 31)) == add(point(signature[:32]), times(challenge, point(key)))


def open_checkpoint(note, signer):
    """Returns its size and root, or None unless this verifier key has signed it."""
    name, key_id, key = signer.encode().split(b"+", 2)
    key = base64.b64decode(key)
    body, _, line = note.partition(b"\n\n")
    dash, by, signature = line.split()
    signature = base64.b64decode(signature)
    origin, size, root = body.split(b"\n")
    named = dash.decode() == "—" and by == origin == name and key[0] == 1
    identified = signature[:4] == bytes.fromhex(key_id.decode()) == sha256(name, b"\n", key)[:4]
    return (int(size), base64.b64decode(root)) if named and identified and is_signed(key[1:], body + b"\n", signature[4:]) else None


def is_intact(export, signer):
    entries, _, note = export.partition(b"\n\n")
    entries = entries.split(b"\n")
    return open_checkpoint(note, signer) == (len(entries), tree_hash(entries))
