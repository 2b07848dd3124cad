//! Reserves ports that stay free until this process ends, even while a node is stopped.
//!
//! A port that the kernel chooses (bind to port 0) lies in the range for outgoing connections. Between the
//! choice and the start of the node, the kernel may give it to any other socket of the machine. So the ports
//! here are below that range. They are reserved in blocks, with the same locks as
//! `samyama.testing.ports`, because the Python tests run at the same time.

use std::net::{TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;

const FIRST_PORT: u16 = 10_000;
const BLOCK_SIZE: u16 = 32;
/// The start of the range for outgoing connections, if Linux does not report it.
const DEFAULT_EPHEMERAL_START: u16 = 32_768;

/// Ports that other test processes do not use while `_lock` is open.
struct Block {
    unused: Range<u16>,
    _lock: UdpSocket,
}

static BLOCKS: Mutex<Vec<Block>> = Mutex::new(Vec::new());

/// Returns a loopback address with a port unique to this test.
pub fn address() -> String {
    let mut blocks = BLOCKS.lock().unwrap();
    loop {
        if let Some(port) = blocks.last_mut().and_then(|block| block.unused.find(|port| is_available(*port)))
        {
            return format!("127.0.0.1:{port}");
        }
        blocks.push(reserve_block());
    }
}

fn reserve_block() -> Block {
    let mut starts = (FIRST_PORT..ephemeral_start() - BLOCK_SIZE).step_by(BLOCK_SIZE.into());
    let block = starts.find_map(|start| {
        let lock = UdpSocket::bind(("127.0.0.1", start)).ok()?;
        Some(Block { unused: start..start + BLOCK_SIZE, _lock: lock })
    });
    block.expect("a block of ports on loopback is free")
}

fn ephemeral_start() -> u16 {
    let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap_or_default();
    let start = range.split_whitespace().next().and_then(|start| start.parse().ok());
    start.filter(|start| *start > FIRST_PORT + BLOCK_SIZE).unwrap_or(DEFAULT_EPHEMERAL_START)
}

fn is_available(port: u16) -> bool {
    TcpListener::bind(("127.0.0.1", port)).is_ok()
}
