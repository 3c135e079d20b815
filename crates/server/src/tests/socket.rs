//! A connection under TLS whose other side reads late.

use super::PATIENCE;
use crate::socket::{Reading, Writing};
use crate::tls::{Secured, Tls, TlsFiles, TlsOptions};
use std::cell::Cell;
use std::io::ErrorKind::WouldBlock;
use tokio::io::AsyncReadExt;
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

async fn pair(tls: &Tls) -> (Reading, Writing) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (dialed, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
    let (dialed, (accepted, _)) = (dialed.unwrap(), accepted.unwrap());
    let address = address.to_string();
    let (here, there) = tokio::join!(tls.dial(dialed, &address), tls.client(accepted));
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
