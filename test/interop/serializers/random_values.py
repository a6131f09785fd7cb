"""Random scalars, and the way in which docs/schemas.md says that bytes are printed."""
import base64


def integer(rng, bits, signed=True):
    size = rng.choice([1, 7, 20, bits - signed])
    value = rng.getrandbits(size)
    return -value - 1 if signed and rng.random() < 0.4 else value


def text(rng):
    return "".join(rng.choices('ab 09"\\\n\té€😀', k=rng.randrange(6)))


def binary(rng):
    return rng.choice([text(rng).encode(), rng.randbytes(rng.randrange(6))])


def number(rng, kind):
    return rng.randrange(-9999, 9999) / 4 if kind == "float" else rng.choice([rng.uniform(-9, 9), 19.99, 1e-30])


def printed_bytes(value):
    try:
        return value.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(value).decode()}
