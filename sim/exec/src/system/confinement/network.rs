//! Sets up the private network.

use socket2::{Domain, Socket, Type};
use std::io::{self, Read, Write};

// From <linux/netlink.h>, <linux/rtnetlink.h> and <linux/if_addr.h>.
const AF_NETLINK: i32 = 16;
const AF_INET: u8 = 2;
const RTM_NEWLINK: u16 = 16;
const RTM_NEWADDR: u16 = 20;
const REQUEST_WITH_ACKNOWLEDGEMENT: u16 = 0x1 | 0x4;
const RT_SCOPE_HOST: u8 = 254;
const IFA_LOCAL: u16 = 2;
const IFF_UP: [u8; 4] = 1_u32.to_ne_bytes();
const LOOPBACK_INDEX: [u8; 4] = 1_u32.to_ne_bytes();
const HEADER_BYTES: usize = 16;

/// Does what `ip link set lo up` and `ip address add 127.0.0.2/8 dev lo` do. With no address but 127.0.0.1, glibc
/// would resolve no IPv4 name for a caller that sets `AI_ADDRCONFIG`.
pub fn start_loopback() -> io::Result<()> {
    let any_family_and_type = [0; 4];
    request(RTM_NEWLINK, &[any_family_and_type, LOOPBACK_INDEX, IFF_UP, IFF_UP].concat())?;
    let prefix_bits = 8;
    let address = [[AF_INET, prefix_bits, 0, RT_SCOPE_HOST], LOOPBACK_INDEX].concat();
    let attribute_bytes: u16 = 8;
    let attribute = [attribute_bytes.to_ne_bytes(), IFA_LOCAL.to_ne_bytes()].concat();
    request(RTM_NEWADDR, &[address, attribute, vec![127, 0, 0, 2]].concat())
}

fn request(kind: u16, body: &[u8]) -> io::Result<()> {
    let mut message = Vec::from(((HEADER_BYTES + body.len()) as u32).to_ne_bytes());
    message.extend(kind.to_ne_bytes());
    message.extend(REQUEST_WITH_ACKNOWLEDGEMENT.to_ne_bytes());
    message.resize(HEADER_BYTES, 0);
    message.extend(body);
    let mut socket = Socket::new(Domain::from(AF_NETLINK), Type::DGRAM, None)?;
    socket.write_all(&message)?;
    // The header of the reply is followed by 0, or by a negated error number.
    let mut reply = [0; HEADER_BYTES + size_of::<i32>()];
    socket.read_exact(&mut reply)?;
    match i32::from_ne_bytes(*reply.last_chunk().expect("the reply is longer")) {
        0 => Ok(()),
        code => Err(io::Error::from_raw_os_error(-code)),
    }
}
