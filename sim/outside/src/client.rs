//! A TLS client whose every byte depends only on the seed. It trusts any server, since all servers are simulated.

use crate::authority::fixed;
use crate::tls::provider;
use ring::signature::{self, EcdsaKeyPair, Ed25519KeyPair, KeyPair, RsaKeyPair};
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, Signer, SigningKey, SingleCertAndKey};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureAlgorithm, SignatureScheme};
use std::sync::Arc;
use yasna::models::ObjectIdentifier;

/// In DER, the IDs of the extension that limits a key's purposes, and of a client's purpose.
const PURPOSES: &[u8] = &[6, 3, 0x55, 0x1d, 0x25];
const CLIENT_AUTH: &[u8] = &[6, 8, 0x2b, 6, 1, 5, 5, 7, 3, 2];

/// The settings of a client, and whether it has a certificate. It takes the first in the texts `pems` that a client may use, and
/// whose key is among them too.
pub fn config(pems: &[String]) -> (Arc<ClientConfig>, bool) {
    let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let builder = builder.expect("ring has both versions").dangerous();
    let builder = builder.with_custom_certificate_verifier(Arc::new(AnyServer));
    let identity = identity(pems);
    let has_certificate = identity.is_some();
    let mut config = match identity {
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
        None => builder.with_no_client_auth(),
    };
    (config.resumption, config.enable_sni) = (Resumption::disabled(), false);
    (Arc::new(config), has_certificate)
}

fn identity(pems: &[String]) -> Option<CertifiedKey> {
    let keys = pems.iter().flat_map(|pem| PrivateKeyDer::pem_slice_iter(pem.as_bytes()).flatten());
    let keys = Vec::from_iter(keys.filter_map(|key| Key::read(&key)));
    pems.iter().find_map(|pem| {
        let chain = Vec::from_iter(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
        let has = |part: &[u8]| chain.first().is_some_and(|own| own.windows(part.len()).any(|it| it == part));
        let key = keys.iter().find(|key| has(key.public())).filter(|_| !has(PURPOSES) || has(CLIENT_AUTH))?;
        Some(CertifiedKey::new(chain.clone(), Arc::new(key.clone())))
    })
}

/// A private key. Those of rustls would ask the host for random numbers.
#[derive(Clone, Debug)]
enum Key {
    Rsa(Arc<RsaKeyPair>),
    Ecdsa(Arc<EcdsaKeyPair>, SignatureScheme),
    Ed25519(Arc<Ed25519KeyPair>),
}

impl Key {
    fn read(key: &PrivateKeyDer<'_>) -> Option<Self> {
        let der = key.secret_der();
        let curves: [(_, _, &[u64]); 2] = [
            (
                &signature::ECDSA_P256_SHA256_ASN1_SIGNING,
                SignatureScheme::ECDSA_NISTP256_SHA256,
                &[1, 2, 840, 10_045, 3, 1, 7],
            ),
            (
                &signature::ECDSA_P384_SHA384_ASN1_SIGNING,
                SignatureScheme::ECDSA_NISTP384_SHA384,
                &[1, 3, 132, 0, 34],
            ),
        ];
        let ecdsa = curves.into_iter().find_map(|(algorithm, scheme, curve)| {
            let whole =
                if matches!(key, PrivateKeyDer::Sec1(_)) { as_pkcs8(der, curve) } else { der.to_vec() };
            Some(Self::Ecdsa(Arc::new(EcdsaKeyPair::from_pkcs8(algorithm, &whole, &fixed(1)).ok()?), scheme))
        });
        let rsa = || RsaKeyPair::from_pkcs8(der).or_else(|_| RsaKeyPair::from_der(der)).ok();
        let ed25519 = || Ed25519KeyPair::from_pkcs8_maybe_unchecked(der).ok();
        ecdsa
            .or_else(|| Some(Self::Rsa(Arc::new(rsa()?))))
            .or_else(|| Some(Self::Ed25519(Arc::new(ed25519()?))))
    }

    /// The public key, as its certificate has it.
    fn public(&self) -> &[u8] {
        match self {
            Self::Rsa(pair) => pair.public_key().as_ref(),
            Self::Ecdsa(pair, _) => pair.public_key().as_ref(),
            Self::Ed25519(pair) => pair.public_key().as_ref(),
        }
    }
}

/// The key `sec1` on this `curve`, in the only form that ring reads (RFC 5208).
fn as_pkcs8(sec1: &[u8], curve: &[u64]) -> Vec<u8> {
    yasna::construct_der(|writer| {
        writer.write_sequence(|fields| {
            fields.next().write_u8(0);
            fields.next().write_sequence(|algorithm| {
                algorithm.next().write_oid(&ObjectIdentifier::from_slice(&[1, 2, 840, 10_045, 2, 1]));
                algorithm.next().write_oid(&ObjectIdentifier::from_slice(curve));
            });
            fields.next().write_bytes(sec1);
        });
    })
}

impl SigningKey for Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered.contains(&self.scheme()).then(|| Box::new(self.clone()) as _)
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        match self {
            Self::Rsa(_) => SignatureAlgorithm::RSA,
            Self::Ecdsa(..) => SignatureAlgorithm::ECDSA,
            Self::Ed25519(_) => SignatureAlgorithm::ED25519,
        }
    }
}

impl Signer for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature = match self {
            Self::Rsa(pair) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                pair.sign(&signature::RSA_PSS_SHA256, &fixed(1), message, &mut signature)
                    .ok()
                    .map(|()| signature)
            }
            Self::Ecdsa(pair, _) => pair.sign(&fixed(1), message).ok().map(|it| it.as_ref().to_vec()),
            Self::Ed25519(pair) => Some(pair.sign(message).as_ref().to_vec()),
        };
        signature.ok_or_else(|| Error::General("the client's key can't sign".to_owned()))
    }

    fn scheme(&self) -> SignatureScheme {
        match self {
            Self::Rsa(_) => SignatureScheme::RSA_PSS_SHA256,
            Self::Ecdsa(_, scheme) => *scheme,
            Self::Ed25519(_) => SignatureScheme::ED25519,
        }
    }
}

#[derive(Debug)]
struct AnyServer;

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}
