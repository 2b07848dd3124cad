"""An identity provider for tests: it makes keys, signs tokens, and writes its public keys as a JSON Web Key Set."""

import json
import time
from typing import Any

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from jwt.algorithms import get_default_algorithms

__all__ = ["ALGORITHMS", "AUDIENCE", "CLOCK_TOLERANCE_S", "ISSUER", "Provider"]

ISSUER = "https://login.example.org/"
AUDIENCE = "samyama"
#: How long a node accepts a token that has expired.
CLOCK_TOLERANCE_S = 30

#: Makes a private key for each algorithm.
ALGORITHMS = {
    "RS256": lambda: rsa.generate_private_key(public_exponent=65537, key_size=2048),
    "PS512": lambda: rsa.generate_private_key(public_exponent=65537, key_size=2048),
    "ES256": lambda: ec.generate_private_key(ec.SECP256R1()),
    "ES384": lambda: ec.generate_private_key(ec.SECP384R1()),
    "EdDSA": ed25519.Ed25519PrivateKey.generate,
}


class Provider:
    """``keys``: the algorithm and the private key by key name."""

    def __init__(self, algorithm: str = "ES256") -> None:
        self.keys: dict[str, tuple[str, Any]] = {}
        self.make_key("first", algorithm)

    def make_key(self, name: str, algorithm: str = "ES256") -> None:
        self.keys[name] = (algorithm, ALGORITHMS[algorithm]())

    def key_set(self) -> str:
        """Return the published key set."""
        algorithms = get_default_algorithms()
        keys = [
            {**json.loads(algorithms[algorithm].to_jwk(key.public_key())), "kid": name}
            for name, (algorithm, key) in self.keys.items()
        ]
        return json.dumps({"keys": keys})

    def claims(self, user: str, lifetime_s: float = 600, **extra: Any) -> dict[str, Any]:
        """Return claims that a node accepts for another ``lifetime_s`` seconds. None removes a claim."""
        expires_s = int(time.time() + lifetime_s) - CLOCK_TOLERANCE_S
        claims = {"sub": user, "iss": ISSUER, "aud": AUDIENCE, "exp": expires_s, **extra}
        return {name: value for name, value in claims.items() if value is not None}

    def token(self, user: str, lifetime_s: float = 600, key: str = "first", **extra: Any) -> str:
        """Return a signed token."""
        algorithm, private = self.keys[key]
        claims = self.claims(user, lifetime_s, **extra)
        signer = jwt.Key.load(private, algorithm)
        return jwt.PyJWS().encode(json.dumps(claims).encode(), signer, algorithm, {"kid": key})
