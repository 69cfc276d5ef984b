//! Files with certificates, as tools and editors write them.

use std::fs;
use std::process::Command;

use hamok_tokio::{Node, Tls};

use crate::log::Log;
use crate::support::*;

/// `servers` is an intermediate authority of `root`. `cousin` has another intermediate one.
const ISSUE: &str = r#"set -e
new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$1 -keyout $1.key -out $1.crt "${@:2}"; }
sign() { new $1 -CA $2.crt -CAkey $2.key "${@:3}"; }
new root; new operators; sign servers root; sign others root
for pair in "server servers" "alice operators" "cousin others"; do
    sign $pair -addext basicConstraints=CA:false -addext subjectAltName=IP:$0
done
cat others.crt root.crt >>cousin.crt"#;

fn issue(address: &str, commands: &str) -> Result<Option<TempDir>> {
    let (root, host) = (TempDir::new()?, address.trim_end_matches(":7401"));
    Ok(can("openssl version").then(|| {
        let script = format!("{ISSUE}\n{commands}");
        run(Command::new("bash").args(["-c", &script, host]).current_dir(&root)).ends(0, "");
        root
    }))
}

fn start(root: &TempDir, address: &str) -> Result<Node> {
    let read = |name| fs::read(root.path().join(name));
    let tls = Tls::from_pem(read("servers.crt")?, read("server.crt")?, read("server.key")?)?;
    let node =
        server(address, &[]).tls(tls.with_operators(read("operators.crt")?)?).blocking_start()?;
    block_on(node.ready())?;
    Ok(node)
}

#[test]
fn every_authority_of_a_file_is_used() -> Result {
    let [address] = addresses();
    let Some(root) = issue(&address, "cat alice.key alice.crt >both")? else { return Ok(()) };
    let _node = start(&root, &address)?;
    let [needed, other] =
        ["servers.crt", "operators.crt"].map(|it| fs::read_to_string(root.path().join(it)));
    let (needed, other) = (needed?, other?);
    let forms: [fn(&str) -> Vec<u8>; 7] = [
        |text| format!("\u{feff}{text}").into(),
        |text| text.trim_end().into(),
        |text| format!("\u{feff}{} ", text.trim_end().replace('\n', " \r\n")).into(),
        |text| text.replace('\n', "\r").into(),
        |text| [b"# Z\xfcrich\n\nsubject=CN = x\n", text.as_bytes(), b"\x1a"].concat(),
        |text| text.replace("CERTIFICATE", "X509 CERTIFICATE").into(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ];
    for form in forms {
        for pair in [[&needed, &other], [&other, &needed]] {
            fs::write(root.path().join("ca"), pair.map(|text| form(text)).concat())?;
            hamok(&root, &format!("members {address} --ca ca --cert both --key both")).ends(0, "");
        }
    }
    // The root of an intermediate authority is not trusted.
    let cousin = format!("status {address} --ca servers.crt --cert cousin.crt --key cousin.key");
    hamok(&root, &cousin).ends(5, "");
    wait_until(|| Log::of_this_thread().text().contains("not signed by a trusted authority"));
    Ok(())
}

#[test]
fn an_error_names_the_file_the_cause_and_the_remedy() -> Result {
    let [address] = addresses();
    let commands = r#"
        openssl x509 -in servers.crt -outform der -out ca.der; cat root.crt ca.der >mixed
        openssl pkey -in alice.key -outform der -out key.der
        openssl pkcs12 -export -in alice.crt -inkey alice.key -passout pass:x -out alice.p12
        openssl pkey -in alice.key -aes128 -passout pass:secret -out encrypted
        openssl ec -in alice.key -aes128 -passout pass:secret -out traditional
        openssl genpkey -algorithm ed448 -out ed448
        openssl crl2pkcs7 -nocrl -certfile servers.crt | cat root.crt - >bundle
        openssl x509 -in servers.crt -addtrust serverAuth | cat root.crt - >trusted
        openssl req -new -key alice.key -subj /CN=alice -out request
        sed 's/^/  /' servers.crt | cat root.crt - >indented
        sed '$d' servers.crt | cat - root.crt >unfinished
        sed 1d servers.crt | cat root.crt - >headless
        sed 3d servers.crt | cat root.crt - >shortened
        cat operators.crt alice.crt >reversed; cat alice.key server.key >keys
        base64 alice.key >encoded; echo alice.key >path; : >empty"#;
    let Some(root) = issue(&address, commands)? else { return Ok(()) };
    fs::write(root.path().join("bare"), VERSION_1)?;
    let key = fs::read_to_string(root.path().join("alice.key"))?;
    for (option, file, cause, remedy) in [
        ("ca", "ca.der", "DER", "openssl x509 -inform der"),
        ("ca", "mixed", "DER", "convert"),
        ("ca", "bundle", "PKCS #7", "-print_certs"),
        ("ca", "trusted", "trust settings", "openssl x509"),
        ("ca", "indented", "indented", "remove"),
        ("ca", "unfinished", "line 1 is truncated", "copy it again"),
        ("ca", "headless", "truncated", "copy it again"),
        ("ca", "shortened", "damaged", "copy it again"),
        ("cert", "alice.p12", "PKCS #12", "openssl pkcs12"),
        ("cert", "request", "a request", "has signed"),
        ("cert", "reversed", "wrong order", "put that one first"),
        ("cert", "bare", "no extensions", "subjectAltName"),
        ("cert", "alice.key", "another kind", "swapped"),
        ("cert", "empty", "is empty", "check"),
        ("key", "key.der", "DER", "openssl pkey -inform der"),
        ("key", "encrypted", "is encrypted", "openssl pkey"),
        ("key", "traditional", "is encrypted", "openssl pkey"),
        ("key", "ed448", "unsupported type", "P-256"),
        ("key", "server.key", "does not belong", "use the key"),
        ("key", "keys", "a second key", "keep only"),
        ("key", "encoded", "base64", "decode"),
        ("key", "path", "no BEGIN line", "PEM file"),
    ] {
        let mut command = Command::new(HAMOK);
        command.envs([
            ("HAMOK_CA", "servers.crt"),
            ("HAMOK_CERT", "alice.crt"),
            ("HAMOK_KEY", "alice.key"),
        ]);
        command
            .args(["status", &address, "--json", &format!("--{option}"), file])
            .current_dir(&root);
        let ran =
            run(&mut command).ends(6, &format!("--{option} {file}")).ends(6, cause).ends(6, remedy);
        assert!(key.lines().all(|line| !ran.output.contains(line)), "{}", ran.output);
    }
    Ok(())
}

/// `openssl x509 -req` wrote such certificates before its version 3.2.
const VERSION_1: &str = "\
-----BEGIN CERTIFICATE-----
MIHaMIGNAhQnsL6Bn2TlkRmE67ya0YshpzO4kjAFBgMrZXAwDzENMAsGA1UEAwwE
YmFyZTAgFw0yNjEyMjYyMTMzMDVaGA8yMTI2MTIwMjIxMzMwNVowDzENMAsGA1UE
AwwEYmFyZTAqMAUGAytlcAMhAOv36MiDbXmTl4wj8bTOET/bfVPSLcQHsBhAqqYZ
i/D6MAUGAytlcANBAKkc6CbElY0Vs81EOfndn3rmyyj0hGHt8nxpE6GxJzQ1sC8M
oz4xVpm/rZDbXPVgB7z3a/qJtJd4X2IwJrR1DAg=
-----END CERTIFICATE-----
";
