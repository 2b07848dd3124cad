//! Verifies JSON Web Tokens signed by an OpenID Connect provider.
//!
//! `jsonwebtoken` validates tokens, `signatures.rs` supplies the cryptography, `keys.rs` selects the key, and
//! `source.rs` loads the provider's keys. Only the key id is used before the signature is verified. In
//! particular, URLs in a token are never fetched.

mod keys;
mod signatures;
mod source;

use std::collections::BTreeMap;
use std::sync::Arc;

use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::{Validation, decode, decode_header};
use samyama_api::Failure;
use samyama_config::Oidc;
use samyama_exec::ExternalUser;
use serde_json::{Map, Value};

use self::source::KeySource;
use crate::failures;

/// The maximum token size. Tokens with many groups take a few kilobytes.
const TOKEN_BYTES_MAX: usize = 32 * 1024;
const NAME_BYTES_MAX: usize = 256;
/// The tolerated clock skew between the provider and this node.
const CLOCK_TOLERANCE_S: u64 = 30;

#[derive(Debug)]
pub struct VerifiedToken {
    pub user: Arc<ExternalUser>,
    /// The expiry, in nanoseconds since the epoch.
    pub until_ns: i128,
}

#[derive(Debug)]
pub struct TokenError {
    /// The client-facing failure, which omits the reason.
    pub failure: Failure,
    /// The detailed reason, for the audit log.
    pub reason: String,
}

impl TokenError {
    fn new(reason: impl ToString) -> Self {
        Self { failure: failures::invalid_token(), reason: reason.to_string() }
    }
}

/// Verifies tokens and extracts their claims.
pub struct TokenVerifier {
    keys: KeySource,
    validation: Validation,
    user_claim: String,
    groups_claim: String,
    group_roles: BTreeMap<String, Vec<Arc<str>>>,
}

impl TokenVerifier {
    /// Returns None if no identity provider is configured.
    ///
    /// # Errors
    /// The keys cannot be read from their file.
    pub fn new(config: &Oidc) -> Result<Option<Self>, String> {
        if config.issuer.is_empty() {
            return Ok(None);
        }
        signatures::install();
        let mut validation = Validation::default();
        validation.set_issuer(&[&config.issuer]);
        validation.set_audience(&[&config.audience]);
        validation.set_required_spec_claims(&["exp", "iss", "aud"]);
        validation.validate_nbf = true;
        validation.leeway = CLOCK_TOLERANCE_S;
        Ok(Some(Self {
            keys: KeySource::open(config)?,
            validation,
            user_claim: config.user_claim.clone(),
            groups_claim: config.groups_claim.clone(),
            group_roles: config.group_roles.clone(),
        }))
    }

    /// Refreshes the provider's keys periodically.
    pub async fn watch(self: Arc<Self>) {
        self.keys.watch().await;
    }

    /// Verifies a token and extracts its claims.
    ///
    /// # Errors
    /// The token is rejected.
    pub async fn check(&self, token: &str) -> Result<VerifiedToken, TokenError> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(TokenError::new(format!("the token has more than {TOKEN_BYTES_MAX} bytes")));
        }
        let header = decode_header(token).map_err(|error| TokenError::new(describe_error(&error)))?;
        let keys = self.keys.keys_for(&header).await;
        if keys.is_empty() {
            let reason = "the keys of the identity provider could not be read yet".to_owned();
            return Err(TokenError { failure: failures::no_token_keys(), reason });
        }
        let Some(key) = keys.find(&header) else {
            return Err(TokenError::new("the identity provider has no such key for the token's algorithm"));
        };
        let validation = Validation { algorithms: vec![header.alg], ..self.validation.clone() };
        let claims =
            decode::<Map<String, Value>>(token, &key.public, &validation).map_err(to_rejection)?.claims;
        self.extract_claims(&claims).map_err(TokenError::new)
    }

    fn extract_claims(&self, claims: &Map<String, Value>) -> Result<VerifiedToken, String> {
        // `jsonwebtoken` also accepts a list that contains the issuer.
        if !claims.get("iss").is_some_and(Value::is_string) {
            return Err("the token's claim `iss` is not a string".into());
        }
        let claim = &self.user_claim;
        let name = claims.get(claim).and_then(Value::as_str).unwrap_or_default();
        if name.is_empty() || name.len() > NAME_BYTES_MAX || name.chars().any(char::is_control) {
            return Err(format!("the token's claim `{claim}` is not a valid user name"));
        }
        let groups = match claims.get(&self.groups_claim) {
            Some(Value::Array(groups)) => groups.as_slice(),
            Some(group) => std::slice::from_ref(group),
            None => &[],
        };
        let roles = groups.iter().filter_map(|group| self.group_roles.get(group.as_str()?)).flatten();
        let expires_s = claims.get("exp").and_then(Value::as_f64).unwrap_or_default();
        // `jsonwebtoken` counts whole seconds, and accepts the token in the last one, too.
        let until_ns = (expires_s as i128 + i128::from(CLOCK_TOLERANCE_S) + 1) * 1_000_000_000;
        Ok(VerifiedToken {
            user: Arc::new(ExternalUser::new(name.into(), roles.cloned().collect())),
            until_ns,
        })
    }
}

/// Converts a `jsonwebtoken` error. That library verifies the signature first.
fn to_rejection(error: Error) -> TokenError {
    let rejected = TokenError::new(describe_error(&error));
    match error.kind() {
        ErrorKind::ExpiredSignature => TokenError { failure: failures::token_expired(), ..rejected },
        _ => rejected,
    }
}

fn describe_error(error: &Error) -> String {
    match error.kind() {
        ErrorKind::ExpiredSignature => "the token has expired".into(),
        ErrorKind::ImmatureSignature => "the token is not valid yet".into(),
        ErrorKind::InvalidIssuer => "the token's issuer does not match oidc.issuer".into(),
        ErrorKind::InvalidAudience => "the token's audience does not match oidc.audience".into(),
        ErrorKind::InvalidSignature => "the token's signature is invalid".into(),
        ErrorKind::MissingRequiredClaim(claim) => format!("the token has no claim `{claim}`"),
        _ => format!("the token is malformed: {error}"),
    }
}
