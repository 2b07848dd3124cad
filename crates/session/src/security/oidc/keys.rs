//! The public keys of an identity provider, as a JSON Web Key Set (RFC 7517).

use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, Header};
use serde::Deserialize;

/// A key, and the algorithms for which it may be used.
pub struct PublicKey {
    id: Option<String>,
    algorithms: Vec<Algorithm>,
    pub public: DecodingKey,
}

#[derive(Default)]
pub struct KeySet(Vec<PublicKey>);

#[derive(Deserialize)]
struct Document {
    /// Keys are parsed individually so that an unsupported key type does not invalidate the set.
    keys: Vec<serde_json::Value>,
}

impl KeySet {
    /// # Errors
    /// The input is not a key set or contains no usable verification key.
    pub fn parse(text: &[u8]) -> Result<Self, String> {
        let document: Document = serde_json::from_slice(text)
            .map_err(|error| format!("expected a JSON Web Key Set such as {{\"keys\": [...]}}: {error}"))?;
        let keys: Vec<_> = document.keys.into_iter().filter_map(parse_key).collect();
        if keys.is_empty() {
            return Err("it has no public key that can verify a signature".into());
        }
        Ok(Self(keys))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the key for a token. The key id may be omitted if only one key matches.
    pub fn find(&self, header: &Header) -> Option<&PublicKey> {
        let is_named = |key: &&PublicKey| header.kid.is_none() || key.id == header.kid;
        let mut matching = self.0.iter().filter(|key| key.algorithms.contains(&header.alg)).filter(is_named);
        let first = matching.next()?;
        (header.kid.is_some() || matching.next().is_none()).then_some(first)
    }
}

/// Returns the key if it is a public signature key.
fn parse_key(value: serde_json::Value) -> Option<PublicKey> {
    let jwk: Jwk = serde_json::from_value(value).ok()?;
    if jwk.common.public_key_use == Some(PublicKeyUse::Encryption) {
        return None;
    }
    let mut algorithms = match &jwk.algorithm {
        AlgorithmParameters::RSA(_) => AlgorithmFamily::Rsa.algorithms().to_vec(),
        AlgorithmParameters::EllipticCurve(key) if key.curve == EllipticCurve::P256 => vec![Algorithm::ES256],
        AlgorithmParameters::EllipticCurve(key) if key.curve == EllipticCurve::P384 => vec![Algorithm::ES384],
        AlgorithmParameters::OctetKeyPair(key) if key.curve == EllipticCurve::Ed25519 => {
            vec![Algorithm::EdDSA]
        }
        // This includes symmetric keys, which would let any verifier forge tokens.
        _ => return None,
    };
    if let Some(declared) = jwk.common.key_algorithm {
        algorithms.retain(|algorithm| KeyAlgorithm::from(*algorithm) == declared);
    }
    let public = DecodingKey::from_jwk(&jwk).ok()?;
    (!algorithms.is_empty()).then_some(PublicKey { id: jwk.common.key_id, algorithms, public })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn header(algorithm: Algorithm, id: Option<&str>) -> Header {
        Header { kid: id.map(str::to_owned), ..Header::new(algorithm) }
    }

    #[test]
    fn a_key_is_found_by_its_name_and_used_for_its_algorithm_only() {
        let rsa = |id: &str| json!({"kty": "RSA", "kid": id, "n": "AQAB", "e": "AQAB"});
        let mut named = rsa("named");
        named["alg"] = "PS256".into();
        let mut encryption = rsa("encryption");
        encryption["use"] = "enc".into();
        let keys = json!({"keys": [
            rsa("any"),
            named,
            encryption,
            {"kty": "EC", "crv": "P-256", "kid": "curve", "x": "AQAB", "y": "AQAB"},
            {"kty": "EC", "crv": "secp256k1", "kid": "odd", "x": "AQAB", "y": "AQAB"},
            {"kty": "oct", "kid": "secret", "k": "AQAB"},
            {"kty": "unknown", "kid": "future"},
            7,
        ]});
        let keys = KeySet::parse(keys.to_string().as_bytes()).expect("some keys can be used");
        let finds = |algorithm, id| keys.find(&header(algorithm, id)).is_some();
        assert!(finds(Algorithm::RS256, Some("any")) && finds(Algorithm::PS512, Some("any")));
        assert!(finds(Algorithm::PS256, Some("named")) && !finds(Algorithm::RS256, Some("named")));
        assert!(finds(Algorithm::ES256, Some("curve")) && !finds(Algorithm::ES384, Some("curve")));
        for id in ["encryption", "odd", "secret", "future", "unknown"] {
            for algorithm in [Algorithm::RS256, Algorithm::ES256, Algorithm::HS256] {
                assert!(!finds(algorithm, Some(id)), "{id} {algorithm:?}");
            }
        }
        assert!(!finds(Algorithm::HS256, Some("any")), "a public key must not be used as an HMAC secret");
        // Without a key id, the algorithm must match exactly one key.
        assert!(finds(Algorithm::ES256, None) && finds(Algorithm::RS256, None));
        assert!(!finds(Algorithm::PS256, None) && !finds(Algorithm::EdDSA, None));
    }

    #[test]
    fn a_set_without_usable_keys_is_rejected() {
        for text in ["", "[]", "{}", r#"{"keys": []}"#, r#"{"keys": [{"kty": "oct", "k": "AQAB"}]}"#] {
            assert!(KeySet::parse(text.as_bytes()).is_err(), "{text}");
        }
    }
}
