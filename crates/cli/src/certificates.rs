//! `atoll certificates`: an authority of one's own and certificates of it, to try TLS out or for a small cluster.

use crate::whole::{write_secret, write_whole};
use crate::{Failure, out};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use std::path::{Path, PathBuf};

/// `atoll certificates`
#[derive(Debug, clap::Args)]
pub(crate) struct Certificates {
    /// Where the files go, and where the authority is kept for the next ones
    dir: PathBuf,
    /// The files' name, and the certificate's
    #[arg(long, default_value = "node")]
    name: String,
    /// Names and IP addresses under which nodes and clients reach who shows it; none for a client
    #[arg(
        long,
        value_name = "HOSTS",
        value_delimiter = ',',
        default_value = "localhost,127.0.0.1,::1"
    )]
    hosts: Vec<String>,
}

/// Writes `NAME.crt` and `NAME.key`, and before them the authority's if there is none in the folder.
pub(crate) fn run(args: &Certificates) -> Result<(), Failure> {
    let dir = &args.dir;
    if args.name == "authority" {
        return Err("--name: expected another than `authority`, whose files those are".into());
    }
    std::fs::create_dir_all(dir).map_err(|e| format!("{}: {e}", dir.display()))?;
    let authority = authority(dir)?;
    let mut params = CertificateParams::new(args.hosts.clone())
        .map_err(|e| format!("--hosts: expected names and IP addresses: {e}"))?;
    params.distinguished_name.push(DnType::CommonName, &*args.name);
    params.use_authority_key_identifier_extension = true; // Python demands it from 3.13 on.
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let made = KeyPair::generate().and_then(|key| Ok((params.signed_by(&key, &authority)?, key)));
    let (certificate, key) = made.map_err(|e| format!("cannot make a certificate: {e}"))?;
    // The key first: who sees a new certificate finds its key.
    write_secret(&dir.join(format!("{}.key", args.name)), key.serialize_pem().as_bytes())?;
    write_whole(&dir.join(format!("{}.crt", args.name)), certificate.pem().as_bytes())?;
    let name = &args.name;
    out::line(format_args!(
        "{0}/{name}.crt and {0}/{name}.key, of {0}/authority.crt",
        dir.display()
    ));
    Ok(())
}

/// The authority of the folder, made if there is none.
fn authority(dir: &Path) -> Result<Issuer<'static, KeyPair>, Failure> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "Atoll's own authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let file = dir.join("authority.key");
    let failed = |e: &dyn std::fmt::Display| format!("{}: {e}", file.display());
    let key = match std::fs::read_to_string(&file) {
        Ok(pem) => KeyPair::from_pem(&pem).map_err(|e| failed(&e))?,
        Err(e) if dir.join("authority.crt").exists() => {
            return Err(failed(&format!("{e}; expected the key of the authority.crt beside it")));
        }
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => {
            let made = KeyPair::generate().and_then(|key| Ok((params.self_signed(&key)?, key)));
            let (certificate, key) = made.map_err(|e| failed(&e))?;
            write_whole(&dir.join("authority.crt"), certificate.pem().as_bytes())?;
            write_secret(&file, key.serialize_pem().as_bytes())?;
            key
        }
        Err(e) => return Err(failed(&e)),
    };
    Ok(Issuer::new(params, key))
}
