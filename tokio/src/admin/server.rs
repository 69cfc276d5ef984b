//! Serves the operators that connect to a node.

use std::sync::Arc;
use std::{io, thread};

use hamok::backup::Image;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;

use super::archive::BLOCK_BYTES;
use super::connection::{Connection, MAX_REPLY_BYTES};
use super::error::Rejection;
use super::local::Admin;
use super::protocol::{Request, Task, WANTS_SIGNS, decode, encode};
use crate::health::group::GroupStatus;
use crate::sockets::OperatorVisit;
use crate::tls::Access;

/// The most requests that are served at a time.
const MAX_REQUESTS: usize = 16;

/// Serves operators, until the sender of `visits` is dropped.
pub(crate) async fn run(admin: Admin, cluster: String, mut visits: mpsc::Receiver<OperatorVisit>) {
    let (mut tasks, places) = (JoinSet::new(), Arc::new(Semaphore::new(MAX_REQUESTS)));
    while let Some(visit) = visits.recv().await {
        while tasks.try_join_next().is_some() {}
        let (admin, cluster) = (admin.clone(), cluster.clone());
        let place = Arc::clone(&places).try_acquire_owned();
        tasks.spawn(async move {
            if let Err(error) = serve(&admin, &cluster, visit, place.is_ok()).await {
                tracing::debug!(%error, "the connection of an operator ended");
            }
        });
    }
}

async fn serve(admin: &Admin, own: &str, visit: OperatorVisit, has_place: bool) -> io::Result<()> {
    let OperatorVisit { stream, request, access, from } = visit;
    let mut connection = Connection::new(stream);
    let Some(Request { cluster, task }) = decode(&request) else {
        // A reply without a result shows that the versions differ.
        return connection.send(&encode(&())).await;
    };
    let rejection = match access {
        Access::Unencrypted => Some(Rejection::NotLoopback),
        Access::Member => Some(Rejection::NotAnOperator),
        Access::Loopback | Access::Operator if cluster.as_ref().is_some_and(|it| it != own) => {
            Some(Rejection::OtherCluster(own.to_owned()))
        }
        Access::Loopback | Access::Operator => (!has_place).then_some(Rejection::Busy),
    };
    if let Some(rejection) = rejection {
        tracing::debug!(%from, "refused an operator: {rejection}");
        return connection.send(&encode(&Err::<(), _>(rejection))).await;
    }
    if !matches!(task, Task::Status | Task::Collections) {
        tracing::info!(%from, ?task, "request of an operator");
    }
    let reply = match task {
        Task::Status => encode(&admin.status().await.map(shortened)),
        Task::Collections => match admin.collections().await {
            Ok(all) => {
                connection.send(&encode(&Ok::<_, Rejection>(()))).await?;
                encode(&all)
            }
            Err(rejection) => encode(&Err::<(), _>(rejection)),
        },
        Task::Clear(name) => encode(&admin.clear_collection(&name).await),
        Task::Drop(name) => encode(&admin.drop_collection(&name).await),
        Task::SetLimit(bytes) => encode(&admin.set_state_limit(bytes).await),
        Task::Snapshot => encode(&admin.snapshot().await),
        Task::Change(id, action) => encode(&admin.change_member(id, action).await),
        Task::Transfer(to) => encode(&admin.transfer(to).await),
        Task::Backup { is_local } => match admin.image(is_local).await {
            Ok(image) => return send_backup(connection, image).await,
            Err(rejection) => encode(&Err::<(), _>(rejection)),
        },
    };
    connection.send(&reply).await
}

/// Leaves out the least grave problems if the status would not fit into a reply.
fn shortened(mut status: GroupStatus) -> GroupStatus {
    while encode(&status).len() as u64 >= MAX_REPLY_BYTES && status.problems.pop().is_some() {}
    status
}

/// Encodes on another thread, so that the node continues. The thread ends with the connection.
async fn send_backup(mut connection: Connection, image: Box<Image>) -> io::Result<()> {
    let (sender, mut pieces) = mpsc::channel(8);
    thread::Builder::new().name("hamok-backup".into()).spawn(move || {
        for frame in image.frames() {
            frame.chunks(BLOCK_BYTES).try_for_each(|piece| sender.blocking_send(piece.to_vec()))?;
        }
        sender.blocking_send(Vec::new())
    })?;
    connection.send(&encode(&Ok::<_, Rejection>(WANTS_SIGNS))).await?;
    while let Some(piece) = pieces.recv().await {
        connection.send_with_signs(&piece).await?;
        tokio::task::yield_now().await;
    }
    connection.wait_until_closed().await;
    Ok(())
}
