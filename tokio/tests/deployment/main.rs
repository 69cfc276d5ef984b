//! Servers as they are deployed: with service names, copied folders and reused addresses.

mod addresses;
mod copies;
mod founding;
mod log;
mod problems;
mod random;
mod seats;
mod support;
