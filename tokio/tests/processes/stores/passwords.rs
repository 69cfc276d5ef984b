//! No error, log line or `Debug` form contains the password in the URL of a store.

use std::error::Error;
use std::fmt::Debug;
use std::time::Duration;

use hamok_tokio::{Node, PostgresStore, RedisStore, RemoteMap};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};

use super::log::Log;
use crate::ports::reserve_address;

#[track_caller]
fn assert_explains(result: Result<impl Debug, impl Error>, advice: &str) {
    let messages =
        result.as_ref().err().map(|it| (it.to_string(), it.source().map(<_>::to_string)));
    let text = format!("{result:?} {messages:?}");
    assert!(text.contains(advice) && !text.contains("hunter2"), "{text}");
}

#[test]
fn a_url_of_postgres() {
    for (url, advice) in [
        ("postgress://ada:hunter2@localhost/game?sslmode=disable", "begin the URL with"),
        ("postgres://ada:a@b?hunter2@localhost/game?sslmode=disable", "percent-encode"),
        ("postgres://localhost/game?password=a&hunter2=b", "percent-encode"),
        ("host=localhost password=a hunter2=b", "names of the options"),
        ("postgres://ada:hunter2@localhost:x/game", "`port`"),
        ("postgres://localhost?sslmode=require?password=hunter2", "separate them with `&`"),
        (
            "host=localhost password=hunter2 sslmode=require sslrootcert=system",
            "needs `sslmode=verify-full`",
        ),
        ("host=localhost password=hunter2 sslmode=disable channel_binding=require", "needs TLS"),
        #[cfg(feature = "postgres-tls")]
        ("host=localhost sslrootcert=a;password=hunter2", "the file of `sslrootcert`"),
        ("postgres://localhost?sslpassword=hunter2", "`sslpassword`; decrypt the key"),
        ("host=localhost passfile=hunter2", "`passfile`; read the file in"),
        ("postgres://localhost?sslcrl=hunter2", "does not support this `sslcrl`"),
        ("postgres://localhost?gssencmode=require", "does not support this `gssencmode`"),
        ("postgres://localhost?target_session_attrs=standby", "`target_session_attrs`"),
        ("postgres://ada:hunter2@localhost/game", "Ok(PostgresStore"),
    ] {
        assert_explains(PostgresStore::new(url), advice);
    }
}

#[test]
fn a_url_of_redis() {
    for (url, advice) in [
        ("redis+unix:///redis.sock?protocol=3?pass=hunter2", "separate options with `&`"),
        ("reddis://:hunter2@localhost", "did not parse"),
        ("rediss://:hunter2@localhost#insecure", "`#insecure` needs the feature"),
        ("redis://:hunter2@localhost/x", "database number"),
        ("redis://:hunter2@localhost", "Ok(RedisStore"),
    ] {
        assert_explains(RedisStore::new(url), advice);
    }
}

/// Returns the log of a node after its store has failed.
async fn log_with(url: &str) -> String {
    let (log, store) = (Log::of_this_thread(), RedisStore::new(url).expect("it is valid"));
    let builder = Node::builder(reserve_address()).in_memory().remote_store(store);
    let node = builder.start().await.expect("it starts");
    let call = async {
        while !log.text().contains("Redis did not execute") {
            let call = node.call(RemoteMap::<u8, u8>::new("map").set(1, 1));
            drop(timeout(Duration::from_millis(200), call).await);
            sleep(crate::TICK).await;
        }
    };
    timeout(Duration::from_secs(60), call).await.expect("the failure is logged");
    log.text()
}

#[tokio::test]
async fn redis_takes_the_start_of_a_password_for_the_port() {
    // The client takes this user for the host.
    let user_and_password = reserve_address();
    let log = log_with(&format!("redis://{user_and_password}#rest@localhost")).await;
    assert!(log.contains("percent-encode") && !log.contains(&user_and_password), "{log}");
}

#[tokio::test]
async fn redis_quotes_the_password_in_a_reply() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let url =
        format!("redis://:hunter2@{}?protocol=3", listener.local_addr().expect("it is bound"));
    tokio::spawn(async move {
        let reply =
            "-ERR unknown command 'HELLO', with args beginning with: '3' 'AUTH' 'hunter2'\r\n";
        let (mut stream, _) = listener.accept().await?;
        let mut request = [0; 4096];
        while stream.read(&mut request).await? > 0 {
            stream.write_all(reply.repeat(3).as_bytes()).await?;
        }
        std::io::Result::Ok(())
    });
    let log = log_with(&url).await;
    assert!(log.contains("unknown command 'HELLO'") && !log.contains("hunter2"), "{log}");
}
