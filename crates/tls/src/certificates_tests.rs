use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, ServerConnection};
use tempfile::TempDir;

use super::*;
use crate::{Issued, Trust, client_configuration, make_ca, make_certificate};

const DAY_S: i64 = 24 * 60 * 60;

/// A directory with the files of a node and of the CA that has signed its certificate.
struct Fixture {
    directory: TempDir,
    ca: Issued,
}

impl Fixture {
    fn new() -> Self {
        let fixture = Self { directory: TempDir::new().unwrap(), ca: make_ca("test", 365).unwrap() };
        fixture.write("ca.pem", &fixture.ca.certificate);
        fixture.renew(90);
        fixture
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Replaces a file atomically.
    fn write(&self, name: &str, text: &str) {
        let temporary = self.path("temporary");
        fs::write(&temporary, text).unwrap();
        fs::set_permissions(&temporary, fs::Permissions::from_mode(0o600)).unwrap();
        fs::rename(temporary, self.path(name)).unwrap();
    }

    fn issue(&self, days: u32) -> Issued {
        make_certificate(&self.ca, "node", &["db.example.org".into(), "10.0.0.1".into()], days).unwrap()
    }

    fn renew(&self, days: u32) {
        let issued = self.issue(days);
        self.write("node.pem", &issued.certificate);
        self.write("node.key", &issued.key);
    }

    fn load(&self) -> Result<Certificates, TlsError> {
        self.load_with(None)
    }

    fn load_with(&self, ca_file: Option<&str>) -> Result<Certificates, TlsError> {
        let ca_file = ca_file.map(|name| self.path(name));
        let (certificate, key) = (self.path("node.pem"), self.path("node.key"));
        Certificates::load(Files { certificate, key, ca_file })
    }

    /// Performs a handshake in memory, and returns the server's certificate.
    fn handshake(
        &self,
        certificates: &Certificates,
        trust: &Trust,
        host: &'static str,
    ) -> Result<Vec<u8>, Error> {
        let trust = client_configuration(trust).unwrap();
        let name = ServerName::try_from(host).unwrap();
        let mut client = ClientConnection::new(Arc::new(trust), name).unwrap();
        let mut server = ServerConnection::new(certificates.configuration()).unwrap();
        while client.is_handshaking() || server.is_handshaking() {
            let mut bytes = Vec::new();
            client.write_tls(&mut bytes).unwrap();
            server.read_tls(&mut &bytes[..]).unwrap();
            server.process_new_packets()?;
            bytes.clear();
            server.write_tls(&mut bytes).unwrap();
            client.read_tls(&mut &bytes[..]).unwrap();
            client.process_new_packets()?;
        }
        Ok(client.peer_certificates().unwrap()[0].to_vec())
    }
}

fn expires_in_days(certificates: &Certificates, days: i64) -> bool {
    (certificates.expires_in_s() - days * DAY_S).abs() < 60
}

#[test]
fn clients_verify_the_ca_and_the_host_name() {
    let fixture = Fixture::new();
    let certificates = fixture.load().unwrap();
    let ours = Trust::CaFile(fixture.path("ca.pem"));
    for host in ["db.example.org", "10.0.0.1"] {
        fixture.handshake(&certificates, &ours, host).unwrap();
    }
    let foreign = fixture.handshake(&certificates, &ours, "other.example.org").unwrap_err();
    assert!(matches!(foreign, Error::InvalidCertificate(_)), "{foreign}");
    fixture.write("ca.pem", &make_ca("another", 1).unwrap().certificate);
    let unknown = fixture.handshake(&certificates, &ours, "db.example.org").unwrap_err();
    assert!(matches!(unknown, Error::InvalidCertificate(_)), "{unknown}");
    fixture.handshake(&certificates, &Trust::AnyCertificate, "other.example.org").unwrap();
}

#[test]
fn a_renewed_certificate_is_loaded_once_both_files_are_written() {
    let fixture = Fixture::new();
    let certificates = fixture.load().unwrap();
    let handshake = || fixture.handshake(&certificates, &Trust::AnyCertificate, "db.example.org").unwrap();
    let first = handshake();
    assert!(expires_in_days(&certificates, 90));
    assert!(certificates.reload_if_changed().is_none(), "nothing has changed");

    let renewed = fixture.issue(200);
    fixture.write("node.pem", &renewed.certificate);
    assert!(certificates.reload_if_changed().is_none(), "the key may not be written yet");
    fixture.write("node.key", &renewed.key);
    assert!(certificates.reload_if_changed().is_none());
    assert_eq!(handshake(), first);
    certificates.reload_if_changed().expect("the files have settled").unwrap();
    assert_ne!(handshake(), first);
    assert!(expires_in_days(&certificates, 200));
    assert!(certificates.reload_if_changed().is_none(), "they are loaded once");
}

#[test]
fn a_valid_certificate_is_replaced_only_by_a_valid_one() {
    let fixture = Fixture::new();
    let certificates = fixture.load().unwrap();
    let write = |first_day: i64, last_day: i64| {
        let at =
            |day: i64| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs((now_s() + day * DAY_S) as u64);
        let (mut parameters, key) =
            (rcgen::CertificateParams::default(), rcgen::KeyPair::generate().unwrap());
        (parameters.not_before, parameters.not_after) = (at(first_day), at(last_day));
        fixture.write("node.pem", &parameters.self_signed(&key).unwrap().pem());
        fixture.write("node.key", &key.serialize_pem());
    };
    for (first_day, last_day) in [(-10, -1), (10, 200)] {
        write(first_day, last_day);
        assert!(certificates.reload_if_changed().is_none());
        let error = certificates.reload_if_changed().unwrap().unwrap_err().to_string();
        assert!(error.ends_with("node.pem: has expired, or is not yet valid"), "{error}");
        assert!(certificates.reload_if_changed().is_none(), "it is reported once");
        assert!(expires_in_days(&certificates, 90));
    }
    certificates.reload_at(now_s() + 11 * DAY_S).expect("it has become valid").unwrap();
    assert!(expires_in_days(&certificates, -10), "by the real clock, it is not valid yet");
}

#[test]
fn invalid_files_do_not_replace_the_old_certificate() {
    let fixture = Fixture::new();
    let certificates = fixture.load().unwrap();
    let check_twice = || certificates.reload_if_changed().or_else(|| certificates.reload_if_changed());
    fixture.write("node.pem", &fixture.issue(200).certificate);
    let error = check_twice().unwrap().unwrap_err().to_string();
    assert!(error.contains("node.pem: does not match the private key in"), "{error}");
    assert!(expires_in_days(&certificates, 90));
    assert!(check_twice().is_none(), "it is reported once");
    fs::remove_file(fixture.path("node.key")).unwrap();
    let error = check_twice().unwrap().unwrap_err().to_string();
    assert!(error.contains("node.key: cannot be read: No such file"), "{error}");
    fixture.renew(300);
    check_twice().unwrap().unwrap();
    assert!(expires_in_days(&certificates, 300));
}

#[test]
fn errors_name_the_file_and_the_cause() {
    let fixture = Fixture::new();
    let error = |fixture: &Fixture| fixture.load().err().expect("it is rejected").to_string();
    let mode =
        |mode| fs::set_permissions(fixture.path("node.key"), fs::Permissions::from_mode(mode)).unwrap();
    mode(0o644);
    assert!(error(&fixture).contains("node.key: other users can read this private key (mode 644)"));
    mode(0o400);
    fixture.load().unwrap();
    let key = fs::read_to_string(fixture.path("node.key")).unwrap();
    fixture.write("node.key", &fixture.ca.certificate);
    assert!(error(&fixture).contains("node.key: contains no readable private key"));
    fixture.write("node.key", &key);
    fixture.write("node.pem", &key);
    assert!(error(&fixture).contains("node.pem: contains no certificate"));
    fixture.write("node.pem", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    assert!(error(&fixture).contains("node.pem: contains a certificate that cannot be read"));
}

#[test]
fn nodes_use_only_certificates_that_the_others_accept() {
    let fixture = Fixture::new();
    let load = || fixture.load_with(Some("ca.pem"));
    assert!(fixture.load().unwrap().peer_tls().is_none());
    let certificates = load().unwrap();
    let current = || certificates.peer_tls().unwrap().0;
    let before = current();
    assert!(certificates.reload_if_changed().is_none());

    fixture.write("ca.pem", &make_ca("another", 1).unwrap().certificate);
    let error = load().err().expect("the node has a certificate from the old CA").to_string();
    assert!(error.contains("ca.pem: does not accept this node's own certificate"), "{error}");
    assert!(certificates.reload_if_changed().is_none());
    assert!(certificates.reload_if_changed().expect("the files have settled").is_err());
    assert!(Arc::ptr_eq(&current(), &before), "the old files stay in use");

    fixture.write("ca.pem", &fixture.ca.certificate);
    assert!(certificates.reload_if_changed().is_none());
    certificates.reload_if_changed().expect("the files have settled").unwrap();
    assert!(!Arc::ptr_eq(&current(), &before));
}

#[test]
fn a_certificate_expires_with_its_ca() {
    let fixture = Fixture::new();
    fixture.renew(4_000);
    assert!(expires_in_days(&fixture.load().unwrap(), 365));
    let expired = make_ca("ended", 0).unwrap();
    let error = make_certificate(&expired, "node", &["a".into()], 10).unwrap_err();
    assert!(error.to_string().contains("has expired"), "{error}");
}

#[test]
fn a_missing_file_is_named() {
    let (certificate, key) = ("nowhere.pem".into(), Path::new("nowhere.key").into());
    let files = Files { certificate, key, ca_file: None };
    let error = Certificates::load(files).err().expect("the files are missing").to_string();
    assert!(error.starts_with("nowhere.pem: cannot be read"), "{error}");
}
