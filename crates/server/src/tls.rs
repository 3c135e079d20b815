//! Who speaks TLS with this node, and the certificates for it: read from files, and again whenever those change.

use crate::sideline::Sideline;
use crate::socket::Stream;
use std::cell::RefCell;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use tokio_rustls::rustls::{self, CertificateError, ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// Files that changed are noticed after so long, by the next connection.
const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// How every TLS connection begins: a handshake record of version 3. No frame and no command does.
pub(crate) const HANDSHAKE: [u8; 2] = [0x16, 0x03];
/// Between two looks at a connection that has sent one byte.
const MOMENT: Duration = Duration::from_millis(5);
/// Who has said nothing for so long does not begin with a handshake: an idle connection of some pool.
const SILENCE: Duration = Duration::from_secs(2);

/// Who speaks TLS on one kind of connection. A cluster that runs goes from step to step, one node after the other,
/// and never refuses itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Secured {
    /// Nobody.
    #[default]
    Off,
    /// Whoever wants to; this node itself does not.
    Accepted,
    /// Whoever wants to; this node itself does.
    Preferred,
    /// Everybody.
    Required,
}

/// What a node is told about TLS.
#[derive(Clone, Debug)]
pub struct TlsOptions {
    /// The files.
    pub files: TlsFiles,
    /// Clients.
    pub clients: Secured,
    /// Whether clients must show a certificate of the authority.
    pub certified: bool,
    /// Other nodes; these always show certificates of the authority.
    pub peers: Secured,
}

/// PEM files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The certificate, and those between it and the authority's.
    pub certificate: PathBuf,
    /// Its key.
    pub key: PathBuf,
    /// The certificates of whom to believe.
    pub authority: PathBuf,
    /// Of whom to believe as well about clients, but not about nodes.
    pub client_authority: Option<PathBuf>,
}

/// Why there is no TLS: the file, and what is wrong with it.
#[derive(Debug, PartialEq, Eq)]
pub struct TlsError {
    file: PathBuf,
    reason: String,
}

impl fmt::Display for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.file.display(), self.reason)
    }
}

impl std::error::Error for TlsError {}

fn wrong(file: &Path) -> impl Fn(&dyn fmt::Display) -> TlsError + '_ {
    move |reason| TlsError { file: file.to_owned(), reason: reason.to_string() }
}

#[expect(
    deprecated,
    reason = "it has no post-quantum key exchange; the one that has takes minutes to build"
)]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// The certificates in a file.
fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let all = CertificateDer::pem_file_iter(file).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let all = all.map_err(|e| wrong(file)(&e))?;
    if all.is_empty() {
        Err(wrong(file)(&"expected a certificate in PEM form, found none"))
    } else {
        Ok(all)
    }
}

fn authority(file: &Path, more: Option<&Path>) -> Result<Arc<RootCertStore>, TlsError> {
    let mut roots = RootCertStore::empty();
    for file in [file].into_iter().chain(more) {
        for certificate in certificates(file)? {
            roots.add(certificate).map_err(|e| wrong(file)(&e))?;
        }
    }
    Ok(Arc::new(roots))
}

/// How to connect as a client that believes `authority` and shows `own`, certificate and key, if there are any.
pub fn client_config(
    authority_file: &Path,
    own: Option<(&Path, &Path)>,
) -> Result<Arc<ClientConfig>, TlsError> {
    let builder = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(|e| wrong(authority_file)(&e))?
        .with_root_certificates(authority(authority_file, None)?);
    let config = match own {
        None => builder.with_no_client_auth(),
        Some((certificate, key)) => {
            let read = PrivateKeyDer::from_pem_file(key).map_err(|e| wrong(key)(&e))?;
            let chain = certificates(certificate)?;
            builder.with_client_auth_cert(chain, read).map_err(|e| wrong(certificate)(&e))?
        }
    };
    Ok(Arc::new(config))
}

/// A node's own certificates, as a peer with the same authority sees them.
#[derive(Clone)]
struct Mirror {
    chain: Arc<[CertificateDer<'static>]>,
    verifier: Arc<dyn ClientCertVerifier>,
}

impl Mirror {
    /// When the first of them ends. rustls shows the dates of a certificate only as the reason to refuse it, so it is
    /// asked about the end of time.
    fn end(&self) -> Option<UnixTime> {
        let never = UnixTime::since_unix_epoch(Duration::MAX);
        let end = |it| match self.verifier.verify_client_cert(it, &[], never) {
            Err(rustls::Error::InvalidCertificate(CertificateError::ExpiredContext {
                not_after,
                ..
            })) => Some(not_after),
            _ => None,
        };
        self.chain.iter().filter_map(end).min()
    }

    /// Why the node would not be let in now.
    fn objection(&self) -> Option<rustls::Error> {
        let (own, between) = self.chain.split_first()?;
        self.verifier.verify_client_cert(own, between, UnixTime::now()).err()
    }
}

/// What the files say.
#[derive(Clone)]
struct Loaded {
    anyone: Arc<ServerConfig>,
    certified: Arc<ServerConfig>,
    nodes: Arc<ServerConfig>,
    dial: Arc<ClientConfig>,
    mirror: Mirror,
}

impl Loaded {
    fn from(files: &TlsFiles) -> Result<Loaded, TlsError> {
        let TlsFiles { certificate, key, authority: roots, client_authority } = files;
        let chain = certificates(certificate)?;
        let verifier = |all| {
            let verifier = WebPkiClientVerifier::builder_with_provider(all, provider()).build();
            verifier.map_err(|e| wrong(roots)(&e))
        };
        let server = |believed: Option<Arc<RootCertStore>>| {
            let builder = ServerConfig::builder_with_provider(provider())
                .with_safe_default_protocol_versions()
                .map_err(|e| wrong(certificate)(&e))?;
            let verifies = believed.is_some();
            let builder = if let Some(all) = believed {
                builder.with_client_cert_verifier(verifier(all)?)
            } else {
                builder.with_no_client_auth()
            };
            let read = PrivateKeyDer::from_pem_file(key).map_err(|e| wrong(key)(&e))?;
            let config = builder.with_single_cert(chain.clone(), read);
            let mut config = config.map_err(|e| wrong(certificate)(&e))?;
            if verifies {
                // Who resumes a session shows no certificate, and gets a new ticket: it would never expire.
                config.session_storage = Arc::new(NoServerSessionStorage {});
            }
            Ok(Arc::new(config))
        };
        let dial = client_config(roots, Some((certificate, key)))?;
        let certified = server(Some(authority(roots, client_authority.as_deref())?))?;
        let nodes = server(Some(authority(roots, None)?))?;
        let anyone = server(None)?;
        let mirror = Mirror { verifier: verifier(authority(roots, None)?)?, chain: chain.into() };
        Ok(Loaded { anyone, certified, nodes, dial, mirror })
    }
}

/// What each file holds. Its time does not tell: archives and image builders give every version the same.
type Written = [Option<Vec<u8>>; 4];

fn written(files: &TlsFiles) -> Written {
    let read = |file: &Path| std::fs::read(file).ok();
    let of_clients = files.client_authority.as_deref().and_then(read);
    [read(&files.certificate), read(&files.key), read(&files.authority), of_clients]
}

/// What must be seen to before the next restart: open links outlive their certificates, and so hide both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outlook {
    /// When what this node shows ends, in seconds since 1970.
    pub(crate) end: Option<u64>,
    /// The files cannot be used: the node would not start, or peers would not let it in.
    pub(crate) is_spoiled: bool,
}

/// TLS as this node does it.
pub(crate) struct Tls {
    options: TlsOptions,
    /// The certificates, the files that they are of, and when somebody last looked.
    current: RefCell<(Loaded, Written, Instant)>,
    /// Why newer files are not in use.
    failure: RefCell<Option<TlsError>>,
    /// Apart, so that no link waits behind a crowd of clients.
    of_clients: Sideline,
    of_peers: Sideline,
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("options", &self.options).finish_non_exhaustive()
    }
}

impl Tls {
    pub(crate) fn load(options: &TlsOptions) -> Result<Tls, TlsError> {
        let written = written(&options.files);
        let current = (Loaded::from(&options.files)?, written, Instant::now());
        let tls = Tls {
            options: options.clone(),
            current: RefCell::new(current),
            failure: RefCell::new(None),
            of_clients: Sideline::default(),
            of_peers: Sideline::default(),
        };
        tls.warn_of(&tls.current.borrow().0);
        Ok(tls)
    }

    fn objection(&self, loaded: &Loaded) -> Option<rustls::Error> {
        loaded.mirror.objection().filter(|_| self.options.peers != Secured::Off)
    }

    /// Such files are used all the same: they may withdraw an authority, and peers may believe another.
    fn warn_of(&self, loaded: &Loaded) {
        if let Some(reason) = self.objection(loaded) {
            let file = self.options.files.certificate.display();
            tracing::error!(%file, %reason, "TLS: nodes with this authority will refuse this one");
        }
    }

    /// What the files say now, or said before they were spoiled.
    fn current(&self) -> Loaded {
        if self.current.borrow().2.elapsed() >= LOOK_AGAIN {
            self.look_again();
        }
        self.current.borrow().0.clone()
    }

    pub(crate) fn outlook(&self) -> Outlook {
        let loaded = self.current();
        let is_spoiled = self.failure.borrow().is_some() || self.objection(&loaded).is_some();
        Outlook { end: loaded.mirror.end().map(|end| end.as_secs()), is_spoiled }
    }

    pub(crate) fn look_again(&self) {
        let (loaded, before, looked) = &mut *self.current.borrow_mut();
        *looked = Instant::now();
        let (now, told) = (written(&self.options.files), self.failure.take());
        if *before == now {
            return;
        }
        match Loaded::from(&self.options.files) {
            Ok(newer) => {
                tracing::info!("TLS: new certificates are in use");
                self.warn_of(&newer);
                (*loaded, *before) = (newer, now);
            }
            Err(error) => {
                if told.as_ref() != Some(&error) {
                    tracing::error!(%error, "TLS: the certificates from before stay");
                }
                self.failure.replace(Some(error));
            }
        }
    }

    /// A client's connection, once its handshake is over.
    pub(crate) async fn client(&self, stream: TcpStream) -> io::Result<Stream> {
        accept(stream, self.options.clients, self.for_clients(), &self.of_clients).await
    }

    /// The same of a client that must hear in the handshake that HTTP/2 is spoken.
    pub(crate) async fn grpc_client(&self, stream: TcpStream) -> io::Result<Stream> {
        let mut config = self.for_clients();
        Arc::make_mut(&mut config).alpn_protocols = vec![b"h2".to_vec()];
        accept(stream, self.options.clients, config, &self.of_clients).await
    }

    fn for_clients(&self) -> Arc<ServerConfig> {
        let Loaded { anyone, certified, .. } = self.current();
        if self.options.certified { certified } else { anyone }
    }

    /// A link that a peer dialed.
    pub(crate) async fn peer(&self, stream: TcpStream) -> io::Result<Stream> {
        accept(stream, self.options.peers, self.current().nodes, &self.of_peers).await
    }

    /// A link that this node dials to `address`.
    pub(crate) async fn dial(&self, stream: TcpStream, address: &str) -> io::Result<Stream> {
        if matches!(self.options.peers, Secured::Off | Secured::Accepted) {
            return Ok(Stream::Plain(stream));
        }
        let name = name_of(address)?;
        let stream = TlsConnector::from(self.current().dial).connect(name, stream).await?;
        Ok(Stream::Tls(Box::new(TlsStream::Client(stream))))
    }
}

/// The name that the certificate of who listens on `address` must have.
pub fn name_of(address: &str) -> io::Result<ServerName<'static>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let name = ServerName::try_from(host.to_owned());
    name.map_err(|e| io::Error::new(io::ErrorKind::InvalidInput, format!("{host}: {e}")))
}

async fn accept(
    stream: TcpStream,
    who: Secured,
    config: Arc<ServerConfig>,
    sideline: &Sideline,
) -> io::Result<Stream> {
    let plain = match who {
        Secured::Off => true,
        Secured::Accepted | Secured::Preferred => {
            !tokio::time::timeout(SILENCE, speaks_tls(&stream)).await.unwrap_or(Ok(false))?
        }
        Secured::Required => false,
    };
    if plain {
        return Ok(Stream::Plain(stream));
    }
    let stream = sideline.run(TlsAcceptor::from(config).accept(stream)).await?;
    Ok(Stream::Tls(Box::new(TlsStream::Server(stream))))
}

/// Whether the other side begins with a handshake; waits for its first bytes.
async fn speaks_tls(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0; HANDSHAKE.len()];
    loop {
        let seen = stream.peek(&mut first).await?;
        if seen == first.len() || first[..seen] != HANDSHAKE[..seen] || seen == 0 {
            return Ok(first == HANDSHAKE);
        }
        tokio::time::sleep(MOMENT).await;
    }
}
