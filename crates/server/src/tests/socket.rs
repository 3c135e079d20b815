//! Connections under TLS.

use super::PATIENCE;
use crate::socket::{Reading, Stream, Writing};
use crate::tls::{Outlook, Secured, Tls, TlsFiles, TlsOptions};
use std::cell::Cell;
use std::io::ErrorKind::WouldBlock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

fn tls(dir: &std::path::Path) -> Tls {
    let made = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
    let [certificate, key] = ["crt", "key"].map(|name| dir.join(name));
    std::fs::write(&certificate, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    let files =
        TlsFiles { authority: certificate.clone(), certificate, key, client_authority: None };
    let (clients, peers) = (Secured::Required, Secured::Required);
    Tls::load(&TlsOptions { files, clients, certified: false, peers }).unwrap()
}

async fn connected() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (dialed, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
    (dialed.unwrap(), accepted.unwrap().0)
}

async fn pair(tls: &Tls) -> (Reading, Writing) {
    let (dialed, accepted) = connected().await;
    let (here, there) = tokio::join!(tls.dial(dialed, "127.0.0.1:1"), tls.client(accepted));
    let (reading, writing) = here.unwrap().into_split();
    // The other two halves live on in these: a session ends with its last half.
    let (_, far) = there.unwrap().into_split();
    drop(writing);
    (reading, far)
}

#[tokio::test(flavor = "local")]
async fn what_is_told_as_written_arrives() {
    let dir = tempfile::tempdir().unwrap();
    let (mut reading, writing) = pair(&tls(dir.path())).await;
    let block = vec![b'x'; 300_000];
    let mut sent = 0;
    loop {
        match writing.try_write(&block) {
            Ok(0) => panic!("it took nothing and would not wait"),
            Ok(taken) => sent += taken,
            Err(e) if e.kind() == WouldBlock => break, // Nobody reads yet.
            Err(e) => panic!("{e}"),
        }
        assert!(sent < 1 << 30, "it takes what nobody reads");
    }
    let told = Cell::new(None);
    let write = async {
        let taken = loop {
            writing.writable().await.unwrap();
            match writing.try_write(&block) {
                Ok(taken) => break taken,
                Err(e) => assert_eq!(e.kind(), WouldBlock),
            }
        };
        told.set(Some(sent + taken));
    };
    let read = async {
        let (mut read, mut buffer) = (0, vec![0; 64 << 10]);
        while told.get().is_none_or(|told| read < told) {
            let taken = reading.read(&mut buffer).await.unwrap();
            assert!(buffer[..taken].iter().all(|byte| *byte == b'x'));
            read += taken;
        }
        read
    };
    let both = async { tokio::join!(write, read).1 };
    let read = tokio::time::timeout(PATIENCE, both).await.expect("what was told as written");
    assert_eq!(Some(read), told.get());
}

/// The dialer's end, once it has read all that came with the handshake.
async fn link(from: &Tls, to: &Tls) -> std::io::Result<Stream> {
    let (dialed, accepted) = connected().await;
    let (mut here, mut there) =
        tokio::try_join!(from.dial(dialed, "127.0.0.1:1"), to.peer(accepted))?;
    there.write_u8(1).await?;
    here.read_u8().await?;
    Ok(here)
}

#[tokio::test(flavor = "local")]
async fn a_certificate_is_shown_every_time() {
    let dir = tempfile::tempdir().unwrap();
    let tls = tls(dir.path());
    for _ in 0..2 {
        let Ok(Stream::Tls(link)) = link(&tls, &tls).await else { panic!("no link") };
        assert_eq!(
            link.get_ref().1.handshake_kind(),
            Some(tokio_rustls::rustls::HandshakeKind::Full)
        );
    }
}

#[tokio::test(flavor = "local")]
async fn files_that_were_of_no_use_are_tried_again() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (tls(dir.path()), tls(dir.path()));
    let path = dir.path().join("key");
    let key = std::fs::read(&path).unwrap();
    for (bytes, is_used) in [(&[][..], false), (&key, true)] {
        std::fs::write(&path, bytes).unwrap();
        std::fs::File::open(&path).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        old.look_again();
        assert_eq!(link(&new, &old).await.is_ok(), is_used);
        assert_eq!(old.outlook().is_spoiled, !is_used);
    }
}

#[test]
fn the_first_end_in_the_chain_is_known_whatever_the_times_of_the_files() {
    const NEW_YEAR_2030: u64 = 1_893_456_000;
    let dir = tempfile::tempdir().unwrap();
    let tls = tls(dir.path());
    let key = std::fs::read_to_string(dir.path().join("key")).unwrap();
    let key = rcgen::KeyPair::from_pem(&key).unwrap();
    let until = |year| {
        let mut params = rcgen::CertificateParams::default();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        params.self_signed(&key).unwrap().pem()
    };
    let path = dir.path().join("crt");
    let time = path.metadata().unwrap().modified().unwrap();
    for (years, end) in
        [([2030, 2040], NEW_YEAR_2030), ([2040, 2029], NEW_YEAR_2030 - 365 * 86_400)]
    {
        std::fs::write(&path, years.map(until).concat()).unwrap();
        std::fs::File::open(&path).unwrap().set_modified(time).unwrap();
        tls.look_again();
        assert_eq!(tls.outlook(), Outlook { end: Some(end), is_spoiled: false });
    }
}

#[test]
fn a_certificate_that_peers_would_refuse_is_told_of() {
    let dir = tempfile::tempdir().unwrap();
    let tls = tls(dir.path());
    let key = std::fs::read_to_string(dir.path().join("key")).unwrap();
    let mut params = rcgen::CertificateParams::default();
    params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ServerAuth];
    let made = params.self_signed(&rcgen::KeyPair::from_pem(&key).unwrap()).unwrap();
    std::fs::write(dir.path().join("crt"), made.pem()).unwrap();
    tls.look_again();
    assert!(tls.outlook().is_spoiled);
}
