//! `adopt` and `give-up`, which let the changes of a remote map continue.

use clap::Args;
use hamok::operating::CollectionKind;
use hamok::{Collection, Failure, Refusal, RemoteMap};
use serde_json::json;

use crate::connection::{Connection, Servers};
use crate::console::Console;
use crate::encoded::{Data, DataMap, Raw, Recorded};
use crate::exit::{Code, Result};

#[derive(Args)]
pub(crate) struct Adopt {
    #[command(flatten)]
    target: Stalled,
    /// Adopt the entries without a check of their codec
    #[arg(long)]
    any_codec: bool,
}

#[derive(Args)]
pub(crate) struct Stalled {
    #[command(flatten)]
    servers: Servers,
    /// The name of the remote map
    map: String,
}

const NO_MAP: &str = "the group has no remote map of this name";
const UNKNOWN_CODEC: &str = "the entries may have another codec than CBOR; \
    if they have the one that your program uses, pass --any-codec";
const NO_CHANGE: &str =
    "no change of this map can be given up; `hamok status` names this remedy when one can";

impl Adopt {
    pub(super) async fn run(self, console: Console) -> Result {
        let Self { target, any_codec } = self;
        let adopt = match any_codec {
            true => target.map::<Raw>()?.adopt(),
            false => target.map::<Recorded>()?.adopt(),
        };

        Connection::run(&target.servers, async |connection| {
            target.require_map(connection).await?;
            match connection.outcome(adopt).await? {
                Err(Failure::NeedsCodec(_)) => Err(Code::Refused.with(UNKNOWN_CODEC)),
                result => Ok(result?),
            }
        })
        .await?;
        console.result("Done.", &json!({ "adopted": true }))
    }
}

impl Stalled {
    pub(super) async fn give_up(self, console: Console) -> Result {
        let give_up = self.map::<Raw>()?.give_up();
        let was_stalled = Connection::run(&self.servers, async |connection| {
            self.require_map(connection).await?;
            connection.call(give_up).await
        })
        .await?;

        if !was_stalled {
            return Err(Code::Refused.with(NO_CHANGE));
        }
        console.result("Done.", &json!({ "given_up": true }))
    }

    fn map<C>(&self) -> Result<RemoteMap<Data, Data, C>> {
        Ok(RemoteMap::named(self.map.clone())?)
    }

    /// A call on the remote map itself would wait for the store, or create the map.
    async fn require_map(&self, connection: &Connection) -> Result<()> {
        match connection.outcome(DataMap::named(self.map.clone())?.ready()).await? {
            Err(Failure::Refused(Refusal::WrongKind { actual: CollectionKind::RemoteMap })) => {
                Ok(())
            }
            Ok(()) | Err(Failure::Refused(_)) => Err(Code::NotFound.with(NO_MAP)),
            Err(failure) => Err(failure.into()),
        }
    }
}
