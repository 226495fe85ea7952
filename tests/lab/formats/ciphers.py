"""haven's encryption of heartbeats and of the administration stream, to record and replay their contents."""
import ctypes
import ctypes.util
import hashlib
import io
import json
import os
import pathlib
import struct

MAGIC = b"haven mirror 1\r\n"
sodium, zstd = (ctypes.CDLL(ctypes.util.find_library(name)) for name in ("sodium", "zstd"))
buffer, length = ctypes.create_string_buffer, ctypes.c_ulonglong
assert sodium.sodium_init() >= 0


def keyed(key, data):
    return hashlib.blake2b(data, key=key, digest_size=32).digest()


def read_key(path):
    lines = pathlib.Path(path).read_text(encoding="ascii").splitlines()
    return bytes.fromhex(next(line for line in lines if line[:1].isdigit()).split()[1])


def admin_secret(key):
    return keyed(key, b"haven: administration 1\0")


def open_packet(key, name, packet):
    """Returns the body of a packet, or None if it was sealed for another name."""
    body = buffer(len(packet) - 37 - 16)
    error = sodium.crypto_aead_xchacha20poly1305_ietf_decrypt(body, None, None, packet[37:], length(len(packet) - 37), packet, length(37),
                                                              packet[13:37], keyed(key, b"haven packet seal 1\0" + name + b"\0"))
    return None if error else body.raw


def public_key(private):
    public = buffer(32)
    assert sodium.crypto_scalarmult_base(public, private) == 0
    return public.raw


def session_keys(side, secret, private, peer):
    """Returns the keys for receiving and sending. `side` is "client" or "server"."""
    keys = buffer(32), buffer(32)
    assert getattr(sodium, "crypto_kx_%s_session_keys" % side)(*keys, public_key(private), private, peer) == 0
    return [keyed(secret, key.raw) for key in keys]


def read_messages(stream, key):
    """Yields the JSON texts of one direction of an administration stream, from its secretstream header on."""
    state, text = buffer(64), b""
    assert sodium.crypto_secretstream_xchacha20poly1305_init_pull(state, stream.read(24), key) == 0
    while head := stream.read(4):
        sealed = stream.read(int.from_bytes(head, "big"))
        plain, expanded = buffer(len(sealed) - 17), buffer(65536)
        pull = sodium.crypto_secretstream_xchacha20poly1305_pull
        assert pull(state, plain, None, None, sealed, length(len(sealed)), None, length(0)) == 0
        frame = plain.raw[1:]
        if plain.raw[0] == 1:
            frame = expanded[:zstd.ZSTD_decompress(expanded, ctypes.c_size_t(65536), frame, ctypes.c_size_t(len(frame)))]
        while frame:
            tag, size = struct.unpack(">BH", frame[:3])
            text, frame = text + frame[3:3 + size], frame[3 + size:]
            if tag == 2:
                yield text
                text = b""


def open_session(secret, private, requests, responses):
    """Returns the (request, response) pairs of a traced session. `private` is the server's key."""
    keys = session_keys("server", secret, private, requests[20:52])
    return list(zip(read_messages(io.BytesIO(requests[100:]), keys[0]), read_messages(io.BytesIO(responses[64:]), keys[1])))


class AdminClient:
    def __init__(self, connection, secret):
        self.connection, self.state, stream = connection, buffer(64), connection.makefile("rb")
        private, header = os.urandom(32), buffer(24)
        hello = MAGIC + bytes(4) + public_key(private) + os.urandom(16)
        connection.sendall(hello + keyed(secret, b"C" + hello))
        keys = session_keys("client", secret, private, stream.read(64)[:32])
        sodium.crypto_secretstream_xchacha20poly1305_init_push(self.state, header, keys[1])
        connection.sendall(header.raw)
        self.responses = read_messages(stream, keys[0])

    def ask(self, text):
        plain = struct.pack(">BBH", 0, 2, len(text)) + text
        sealed = buffer(len(plain) + 17)
        sodium.crypto_secretstream_xchacha20poly1305_push(self.state, sealed, None, plain, length(len(plain)), None, length(0), 0)
        self.connection.sendall(struct.pack(">I", len(sealed)) + sealed.raw)
        return json.loads(next(self.responses))
