//! Receiving, stamping and publishing a command allocates nothing.

use bus::mold::{self, Packet};
use bus::{GapConfig, Publisher, PublisherConfig, Session, StreamKind};
use cluster::{GatewayInstance, StreamState};
use exchange_messages::command::{LogoutReason, SessionLogout};
use sequencer::{CommandSequencer, Stamper};
use test_support::allocations::{self, CountingAllocator};
use wire::command::GatewayOpen;
use wire::frame::{self, Origin};
use wire::*;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

const INSTANCE: GatewayInstance = GatewayInstance { gateway: NodeId(5), incarnation: Incarnation(1) };

/// The packet with the instance's command of this number.
fn packet(number: u64) -> Vec<u8> {
    let GatewayInstance { gateway: source, incarnation } = INSTANCE;
    let origin = Origin { source, incarnation, source_seq: SourceSeq(number), received: Nanos(1) };
    let mut buffer = [0; MAX_FRAME_LEN];
    let length = match number {
        1 => frame::write(&mut buffer, origin, &GatewayOpen { version: 1, reserved: [0; 4] }),
        _ => {
            let reason = LogoutReason::Requested;
            let logout = SessionLogout { session: SessionId(1), client_seq: 1, reason, reserved: [0; 7] };
            frame::write(&mut buffer, origin, &logout)
        }
    };
    let session = Session::new(*b"TST", StreamKind::Commands, INSTANCE.session_number().unwrap()).unwrap();
    let mut bytes = mold::header(&session.to_bytes(), number, 1).to_vec();
    bytes.extend_from_slice(&u16::try_from(length).unwrap().to_be_bytes());
    bytes.extend_from_slice(&buffer[..length]);
    bytes
}

#[test]
fn a_command_is_received_stamped_and_published_without_an_allocation() {
    let packets: Vec<_> = (1..=10_000).map(packet).collect();
    let stamper = Stamper::new(NodeId(1), Epoch(1), Position::GENESIS, Nanos(0));
    let mut core = CommandSequencer::new(
        &exchange_schema::ExchangeSchema,
        stamper,
        [INSTANCE.gateway],
        &StreamState::default(),
        GapConfig::default(),
    );
    let session = Session::new(*b"TST", StreamKind::Sequenced, 1).unwrap();
    let mut stream = Publisher::new(&PublisherConfig { ring: 1_024, ..PublisherConfig::new(session) });
    let mut before = 0;
    for (at, bytes) in packets.iter().enumerate() {
        if at == 1 {
            // The first command has opened the stream, which allocates its receive window.
            before = allocations::count();
        }
        let packet = Packet::parse(bytes).unwrap();
        core.handle_packet(Nanos(7), INSTANCE, &packet, usize::MAX, &mut |frame| {
            stream.publish(frame);
        })
        .unwrap();
        stream.flush();
        while stream.poll_transmit().is_some() {}
    }
    assert_eq!(allocations::count(), before, "something was allocated on the way");
    assert_eq!(core.position().seq, Seq(10_000));
}
