//! The client of Redis. Its queue is the reliable one from the documentation of `LMOVE`.

use std::sync::atomic::{AtomicU64, Ordering};

use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Client, Cmd, FromRedisValue, cmd};

use crate::Result;
use crate::system::{JobQueue, Store};

#[derive(Clone)]
pub(crate) struct Connection(MultiplexedConnection);

impl Connection {
    async fn call<R: FromRedisValue>(&self, command: &mut Cmd) -> Result<R> {
        Ok(command.query_async(&mut self.0.clone()).await?)
    }
}

impl Store for Connection {
    async fn connect(address: &str) -> Result<Self> {
        let client = Client::open(format!("redis://{address}"))?;
        let tcp = redis::io::tcp::TcpSettings::default().set_nodelay(true);
        let client = Client::open(client.get_connection_info().clone().set_tcp_settings(tcp))?;

        let config = AsyncConnectionConfig::new().set_response_timeout(None);
        Ok(Self(client.get_multiplexed_async_connection_with_config(&config).await?))
    }

    async fn put(&self, key: u64, value: &str) -> Result<()> {
        self.call(cmd("SET").arg(key).arg(value)).await
    }
}

impl JobQueue for Connection {
    async fn push(&self, value: &str) -> Result<()> {
        // `LREM` finds a job by its value, so each begins with a number.
        static LAST: AtomicU64 = AtomicU64::new(0);
        let job = format!("{} {value}", LAST.fetch_add(1, Ordering::Relaxed));
        self.call(cmd("RPUSH").arg("waiting").arg(job)).await
    }

    async fn work(&self, count: usize, mut execute: impl FnMut() + Send) -> Result<()> {
        for _ in 0..count {
            let job: String =
                self.call(cmd("LMOVE").arg(&["waiting", "running", "LEFT", "RIGHT"])).await?;
            execute();

            let removed: u64 = self.call(cmd("LREM").arg("running").arg(1).arg(job)).await?;
            assert_eq!(removed, 1);
        }
        Ok(())
    }
}
