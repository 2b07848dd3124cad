use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, ServerConnection};
use tempfile::TempDir;

use super::*;
use crate::{Issued, Trust, client_configuration, make_authority, make_certificate};

const DAY_S: i64 = 24 * 60 * 60;

/// A directory with the files of a node and of the CA that has signed its certificate.
struct Place {
    directory: TempDir,
    authority: Issued,
}

impl Place {
    fn new() -> Self {
        let place =
            Self { directory: TempDir::new().unwrap(), authority: make_authority("test", 365).unwrap() };
        place.write("authority.pem", &place.authority.certificate);
        place.renew(90);
        place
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
        make_certificate(&self.authority, "node", &["db.example.org".into(), "10.0.0.1".into()], days)
            .unwrap()
    }

    fn renew(&self, days: u32) {
        let issued = self.issue(days);
        self.write("node.pem", &issued.certificate);
        self.write("node.key", &issued.key);
    }

    fn load(&self) -> Result<Certificates, TlsError> {
        self.load_with(None)
    }

    fn load_with(&self, authorities: Option<&str>) -> Result<Certificates, TlsError> {
        let authorities = authorities.map(|name| self.path(name));
        let (certificate, key) = (self.path("node.pem"), self.path("node.key"));
        Certificates::load(Files { certificate, key, authorities })
    }

    /// Performs a handshake in memory, and returns the server's certificate.
    fn greet(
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

fn about_days(certificates: &Certificates, days: i64) -> bool {
    (certificates.expires_in_s() - days * DAY_S).abs() < 60
}

#[test]
fn clients_accept_whom_they_trust_under_the_right_name() {
    let place = Place::new();
    let certificates = place.load().unwrap();
    let ours = Trust::Authorities(place.path("authority.pem"));
    for host in ["db.example.org", "10.0.0.1"] {
        place.greet(&certificates, &ours, host).unwrap();
    }
    let stranger = place.greet(&certificates, &ours, "other.example.org").unwrap_err();
    assert!(matches!(stranger, Error::InvalidCertificate(_)), "{stranger}");
    place.write("authority.pem", &make_authority("another", 1).unwrap().certificate);
    let unknown = place.greet(&certificates, &ours, "db.example.org").unwrap_err();
    assert!(matches!(unknown, Error::InvalidCertificate(_)), "{unknown}");
    place.greet(&certificates, &Trust::Anybody, "other.example.org").unwrap();
}

#[test]
fn a_renewed_certificate_is_used_once_both_files_are_there() {
    let place = Place::new();
    let certificates = place.load().unwrap();
    let greet = || place.greet(&certificates, &Trust::Anybody, "db.example.org").unwrap();
    let first = greet();
    assert!(about_days(&certificates, 90));
    assert!(certificates.look().is_none(), "nothing has changed");

    let renewed = place.issue(200);
    place.write("node.pem", &renewed.certificate);
    assert!(certificates.look().is_none(), "the key may not be written yet");
    place.write("node.key", &renewed.key);
    assert!(certificates.look().is_none());
    assert_eq!(greet(), first);
    certificates.look().expect("the files have settled").unwrap();
    assert_ne!(greet(), first);
    assert!(about_days(&certificates, 200));
    assert!(certificates.look().is_none(), "they are loaded once");
}

#[test]
fn the_old_certificate_stays_while_the_new_files_are_wrong() {
    let place = Place::new();
    let certificates = place.load().unwrap();
    let look_twice = || certificates.look().or_else(|| certificates.look());
    place.write("node.pem", &place.issue(200).certificate);
    let error = look_twice().unwrap().unwrap_err().to_string();
    assert!(error.contains("node.pem: does not match the private key in"), "{error}");
    assert!(about_days(&certificates, 90));
    assert!(look_twice().is_none(), "it is reported once");
    fs::remove_file(place.path("node.key")).unwrap();
    let error = look_twice().unwrap().unwrap_err().to_string();
    assert!(error.contains("node.key: cannot be read: No such file"), "{error}");
    place.renew(300);
    look_twice().unwrap().unwrap();
    assert!(about_days(&certificates, 300));
}

#[test]
fn errors_name_the_file_and_what_is_wrong() {
    let place = Place::new();
    let error = |place: &Place| place.load().err().expect("it is rejected").to_string();
    let mode = |mode| fs::set_permissions(place.path("node.key"), fs::Permissions::from_mode(mode)).unwrap();
    mode(0o644);
    assert!(error(&place).contains("node.key: other users can read this private key (mode 644)"));
    mode(0o400);
    place.load().unwrap();
    let key = fs::read_to_string(place.path("node.key")).unwrap();
    place.write("node.key", &place.authority.certificate);
    assert!(error(&place).contains("node.key: contains no readable private key"));
    place.write("node.key", &key);
    place.write("node.pem", &key);
    assert!(error(&place).contains("node.pem: contains no certificate"));
    place.write("node.pem", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    assert!(error(&place).contains("node.pem: contains a certificate that cannot be read"));
}

#[test]
fn nodes_use_only_certificates_that_the_others_accept() {
    let place = Place::new();
    let load = || place.load_with(Some("authority.pem"));
    assert!(place.load().unwrap().between_nodes().is_none());
    let certificates = load().unwrap();
    let present = || certificates.between_nodes().unwrap().0;
    let before = present();
    assert!(certificates.look().is_none());

    place.write("authority.pem", &make_authority("another", 1).unwrap().certificate);
    let error = load().err().expect("the node has a certificate from the old CA").to_string();
    assert!(error.contains("authority.pem: does not accept this node's own certificate"), "{error}");
    assert!(certificates.look().is_none());
    assert!(certificates.look().expect("the files have settled").is_err());
    assert!(Arc::ptr_eq(&present(), &before), "the old files stay in use");

    place.write("authority.pem", &place.authority.certificate);
    assert!(certificates.look().is_none());
    certificates.look().expect("the files have settled").unwrap();
    assert!(!Arc::ptr_eq(&present(), &before));
}

#[test]
fn a_certificate_ends_with_its_authority() {
    let place = Place::new();
    place.renew(4_000);
    assert!(about_days(&place.load().unwrap(), 365));
    let ended = make_authority("ended", 0).unwrap();
    let refused = make_certificate(&ended, "node", &["a".into()], 10).unwrap_err();
    assert!(refused.to_string().contains("has expired"), "{refused}");
}

#[test]
fn a_missing_file_is_named() {
    let (certificate, key) = ("nowhere.pem".into(), Path::new("nowhere.key").into());
    let files = Files { certificate, key, authorities: None };
    let error = Certificates::load(files).err().expect("there is nothing").to_string();
    assert!(error.starts_with("nowhere.pem: cannot be read"), "{error}");
}
