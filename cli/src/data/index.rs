//! `index`.

use clap::Args;
use serde_json::json;

use crate::connection::{Connection, Servers};
use crate::console::Console;
use crate::encoded::DataMap;
use crate::exit::{Code, Result};
use crate::progress;

#[derive(Args)]
pub(crate) struct Index {
    #[command(flatten)]
    servers: Servers,
    /// The name of the map
    map: String,
}

impl Index {
    pub(super) async fn run(self, console: Console) -> Result {
        let map = DataMap::named(self.map)?;
        Connection::run(&self.servers, async |connection| {
            let _progress = progress::time("Building the index");
            while connection.call(map.build_index()).await? {}
            Ok(Code::Done)
        })
        .await?;
        console.result("Done.", &json!({ "indexed": true }))
    }
}
