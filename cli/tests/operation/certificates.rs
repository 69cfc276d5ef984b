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
    let forms: [fn(&str) -> Vec<u8>; 8] = [
        |text| format!("\u{feff}{text}").into(),
        |text| text.trim_end().into(),
        |text| format!("\u{feff}{} ", text.trim_end().replace('\n', " \r\n")).into(),
        |text| text.replace('\n', "\r").into(),
        |text| text.replace('\n', "\n\n  ").into(),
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
        sed '1s/^/#/' servers.crt | cat root.crt - >disabled
        sed '1d;$d' servers.crt | cat root.crt - >unmarked
        iconv -t UTF-16 root.crt | cat - servers.crt >appended
        iconv -t UTF-16LE servers.crt | cat root.crt - >wide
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
        ("ca", "disabled", "follows other text", "remove"),
        ("ca", "unmarked", "truncated", "copy it again"),
        ("ca", "appended", "is not ASCII", "save it in UTF-8"),
        ("ca", "wide", "has a control character", "save the file in UTF-8"),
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

#[test]
fn the_certificates_of_the_manual_pass_strict_verification() {
    let commands = "
        cd tls; verify() { openssl verify -x509_strict -CAfile $1.crt -purpose $3 $2.crt; }
        verify servers server sslserver; verify servers server sslclient; verify operators alice sslclient

        new servers; sign server servers; exits 2 verify servers server sslserver
        authority servers -key servers.key; verify servers server sslserver";
    passes("bash", &[certificate_recipe(), commands].concat());
}

/// `presents PORT FILE` checks the certificate of a port.
const RENEWAL: &str = r#"
    SEEDS=127.0.0.1:7401; cd tls; HOST='-addext subjectAltName=IP:127.0.0.1'
    presents() { openssl s_client -connect 127.0.0.1:$1 </dev/null 2>&1 | openssl x509 | cmp - $2; }
"#;

#[test]
fn a_key_and_its_certificate_are_replaced_one_after_the_other_without_a_signal() {
    let commands = "
        authority public; sign port public $HOST; sign next-port public $HOST; sign next-server servers $HOST
        start 1 --ca servers.crt --cert server.crt --key server.key --clients-cert port.crt --clients-key port.key
        logged 1 'ready for clients at wss://'; cp port.crt first.crt

        cp next-server.key server.key; head -c 300 next-port.crt >port.crt
        logged 1 'keeping the former certificates: .*does not belong'
        logged 1 'keeping the former certificate for clients: --clients-cert port.crt.*truncated'
        presents 7401 server.crt; presents 7501 first.crt

        cp next-server.crt server.crt; cp next-port.crt port.crt; cp next-port.key port.key
        until presents 7401 next-server.crt && presents 7501 next-port.crt; do sleep 0.2; done
        hamok set 127.0.0.1:7501 scores ada 7 --ca public.crt";
    passes("bash", &[certificate_recipe(), RENEWAL, commands].concat());
}

#[test]
fn a_certificate_is_renewed_while_its_key_and_the_tokens_come_from_pipes() {
    let commands = "
        mkfifo key; cat server.key >key & openssl rand -hex 32 >tokens
        start 1 --ca servers.crt --cert server.crt --key key --token-file <(cat tokens)
        logged 1 'ready for clients'; kill -HUP ${PIDS[1]}; logged 1 'read the certificates again'

        sign next servers $HOST -key server.key; mv next.crt server.crt
        until presents 7501 server.crt; do sleep 0.2; done
        hamok set 127.0.0.1:7501 scores ada 7 --ca servers.crt --token-file tokens
        stop 1; exits 1 grep keeping 1.log";
    passes("bash", &[certificate_recipe(), RENEWAL, commands].concat());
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
