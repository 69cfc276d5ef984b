//! Addresses for servers that start later, or several times.

use tokio::net::TcpSocket;

/// Returns a local address that the system gives to nobody else until this process ends.
///
/// A socket keeps the port, but does not listen. Linux then lets a server listen there, if both
/// have set `SO_REUSEADDR`. To find a port with a listener and close it is not enough: the system
/// may assign it again, and a process that another test is starting has a copy of that listener.
///
/// Other systems would refuse the server, so there the port was only free a moment ago.
pub(crate) fn reserve_address() -> String {
    let socket = TcpSocket::new_v4().expect("a socket can be created");
    socket.set_reuseaddr(true).expect("it has this option");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a port is free");
    let address = socket.local_addr().expect("it is bound").to_string();
    if cfg!(target_os = "linux") {
        std::mem::forget(socket);
    }
    address
}
