//! A blocking connection to PostgreSQL, for statements that bypass the store.

use tokio::runtime::{Builder, Runtime};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Error, NoTls, Row};

pub(super) struct Sql {
    client: Client,
    runtime: Runtime,
}

impl Sql {
    pub(super) fn connect(url: &str) -> Result<Self, Error> {
        let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime starts");
        let (client, connection) = runtime.block_on(tokio_postgres::connect(url, NoTls))?;
        runtime.spawn(connection);
        Ok(Self { client, runtime })
    }

    pub(super) fn execute(&self, statements: &str) {
        self.runtime.block_on(self.client.batch_execute(statements)).expect(statements);
    }

    /// Leaves no prepared statement on the server.
    pub(super) fn query(&self, query: &str, values: &[(&(dyn ToSql + Sync), Type)]) -> Vec<Row> {
        self.runtime.block_on(self.client.query_typed(query, values)).expect(query)
    }
}
