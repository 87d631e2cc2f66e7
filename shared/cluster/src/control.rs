//! Encodes control messages: bincode with a checksum, a version and a size limit.

use serde::{Serialize, de::DeserializeOwned};

/// The maximum size of a control message in bytes. It fits in a datagram.
pub const MAX_CONTROL_LEN: usize = 1_400;

/// The maximum size of a record of the control log in bytes.
pub const MAX_RECORD_LEN: usize = 13_000;

/// The version of the encoding. Nodes reject messages of other versions and log that version. Nodes of
/// different releases work in one cluster, so existing messages must not change; new ones are added at the
/// end of [`crate::Message`]. A test compares them with those of the first release.
pub const VERSION: u16 = 1;

/// The size of the header: the checksum of all bytes after it, and the version.
const HEADER_LEN: usize = 4 + 2;

/// Why a control message cannot be encoded or decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ControlError {
    /// The message is shorter than its header.
    #[error("a control message of {0} bytes is too short")]
    Truncated(usize),
    /// The checksum does not match.
    #[error("a control message's checksum does not match its bytes")]
    Corrupt,
    /// The message uses a different encoding version.
    #[error(
        "version {0} of the messages between nodes is used there, and version {VERSION} by this build: the two cannot work \
         together, run the same release"
    )]
    Version(u16),
    /// The message exceeds the size limit, or does not decode as the expected type.
    #[error("a control message is malformed")]
    Shape,
}

fn codec<const LIMIT: usize>() -> impl bincode::config::Config {
    bincode::config::standard().with_limit::<LIMIT>()
}

/// Encodes a message for a datagram: CRC-32, version, fields.
pub fn encode<T: Serialize>(message: &T) -> Result<Vec<u8>, ControlError> {
    encode_within::<MAX_CONTROL_LEN, T>(message)
}

/// Decodes a message from a datagram.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ControlError> {
    decode_within::<MAX_CONTROL_LEN, T>(bytes)
}

/// Like [`encode`], with another size limit, for TCP connections and files. The limit includes the header.
pub fn encode_within<const LIMIT: usize, T: Serialize>(message: &T) -> Result<Vec<u8>, ControlError> {
    let fields = bincode::serde::encode_to_vec(message, codec::<LIMIT>()).map_err(|_| ControlError::Shape)?;
    if fields.len() + HEADER_LEN > LIMIT {
        return Err(ControlError::Shape);
    }
    let mut bytes = [&[0; 4], &VERSION.to_le_bytes()[..], &fields].concat();
    let sum = crc32fast::hash(&bytes[4..]);
    bytes[..4].copy_from_slice(&sum.to_le_bytes());
    Ok(bytes)
}

/// Decodes the result of [`encode_within`] with the same limit.
pub fn decode_within<const LIMIT: usize, T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ControlError> {
    let Some((crc, body)) = bytes.split_first_chunk::<4>() else {
        return Err(ControlError::Truncated(bytes.len()));
    };
    if crc32fast::hash(body) != u32::from_le_bytes(*crc) {
        return Err(ControlError::Corrupt);
    }
    let Some((version, fields)) = body.split_first_chunk::<2>() else {
        return Err(ControlError::Truncated(bytes.len()));
    };
    if *version != VERSION.to_le_bytes() {
        return Err(ControlError::Version(u16::from_le_bytes(*version)));
    }
    match bincode::serde::decode_from_slice(fields, codec::<LIMIT>()) {
        Ok((message, read)) if read == fields.len() => Ok(message),
        _ => Err(ControlError::Shape),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use crate::status::{Detail, Overload};
    use crate::{
        ChangeReason, DivergencePoint, EngineLimits, EngineMode, Envelope, Instruction, InstructionRefusal,
        Leadership, Message, NodeHeartbeat, NodeOperation, OperatorPermission, OperatorRequest,
        QuarantineRefusal, Quorum, Role, Status,
    };
    use serde_reflection::{ContainerFormat, Format, Named, Registry, Tracer, TracerConfig, VariantFormat};
    use wire::command::{AdoptedHistory, CommitStart};
    use wire::{Chain, Digest, Epoch, Incarnation, NodeId, Position, Seq, Term};

    /// The checksum of the encodings of all messages of the first release.
    const RELEASED: u32 = 4_026_518_082;
    /// The enums that have grown since the first release, each with the index of its first added variant.
    const ADDED_VARIANTS: [(&str, u32); 4] =
        [("Message", 20), ("NodeOperation", 3), ("InstructionRefusal", 13), ("OperatorPermission", 5)];
    /// The checksum of the encodings of all messages.
    const CURRENT: u32 = 1_017_118_786;

    /// All types in the messages between nodes.
    fn types() -> Registry {
        let mut tracer = Tracer::new(TracerConfig::default());
        tracer.trace_simple_type::<Envelope>().unwrap();
        tracer.trace_simple_type::<Status>().unwrap();
        tracer.trace_simple_type::<Instruction>().unwrap();
        // The tracer sees only the first variant of an enum within another type.
        macro_rules! trace {
            ($($choice:ty,)*) => { $(tracer.trace_simple_type::<$choice>().unwrap();)* };
        }
        trace!(
            Message,
            Detail,
            Role,
            OperatorRequest,
            EngineMode,
            Leadership,
            ChangeReason,
            Quorum,
            AdoptedHistory,
            CommitStart,
            QuarantineRefusal,
        );
        trace!(DivergencePoint, Overload, InstructionRefusal, NodeOperation, OperatorPermission,);
        tracer.registry().unwrap()
    }

    /// How bincode encodes a type. It writes no names: only the values of fields, and the numbers of
    /// variants.
    fn encoding(types: &Registry, format: &Format) -> String {
        let all = |formats: Vec<&Format>| -> String {
            let formats: Vec<_> = formats.into_iter().map(|format| encoding(types, format)).collect();
            format!("({})", formats.join(", "))
        };
        let values = |fields: &[Named<Format>]| all(fields.iter().map(|field| &field.value).collect());
        match format {
            Format::TypeName(name) => match &types[name] {
                ContainerFormat::UnitStruct => all(Vec::new()),
                ContainerFormat::NewTypeStruct(field) => encoding(types, field),
                ContainerFormat::TupleStruct(fields) => all(fields.iter().collect()),
                ContainerFormat::Struct(fields) => values(fields),
                ContainerFormat::Enum(variants) => {
                    let variants = variants.iter().map(|(number, variant)| match &variant.value {
                        VariantFormat::Unit => number.to_string(),
                        VariantFormat::NewType(field) => format!("{number}{}", all(vec![&**field])),
                        VariantFormat::Tuple(fields) => format!("{number}{}", all(fields.iter().collect())),
                        VariantFormat::Struct(fields) => format!("{number}{}", values(fields)),
                        VariantFormat::Variable(_) => panic!("{name} was not traced completely"),
                    });
                    format!("[{}]", variants.collect::<Vec<_>>().join(" | "))
                }
            },
            Format::Option(value) => format!("option {}", encoding(types, value)),
            Format::Seq(value) => format!("list {}", encoding(types, value)),
            Format::Tuple(values) => all(values.iter().collect()),
            Format::TupleArray { content, size } => format!("{size} {}", encoding(types, content)),
            primitive => format!("{primitive:?}"),
        }
    }

    fn checksum(types: &Registry) -> u32 {
        let roots = ["Envelope", "Status", "Instruction"].map(|name| Format::TypeName(name.to_owned()));
        crc32fast::hash(roots.map(|root| encoding(types, &root)).join("\n").as_bytes())
    }

    #[test]
    fn the_messages_of_the_first_release_keep_their_encoding_and_so_do_later_ones() {
        let mut types = types();
        assert_eq!(
            checksum(&types),
            CURRENT,
            "a message was added or changed: if it was added, write down this checksum"
        );
        for (name, first) in ADDED_VARIANTS {
            let Some(ContainerFormat::Enum(variants)) = types.get_mut(name) else { panic!("{types:#?}") };
            variants.retain(|variant, _| *variant < first);
        }
        assert_eq!(
            checksum(&types),
            RELEASED,
            "nodes of the first release could not decode these messages: restore the old types, and add a variant instead: {types:#?}"
        );
    }

    #[test]
    fn messages_of_the_first_release_can_be_decoded_and_it_drops_unknown_ones() {
        let present = NodeHeartbeat {
            role: Role::Engine,
            token: 300,
            incarnation: Incarnation(0),
            epoch: Epoch(2),
            position: Position { epoch: Epoch(2), seq: Seq(70_000), chain: Chain(9) },
            ready: true,
            term: Term(3),
            digest: Some(Digest(5)),
        };
        let said = Envelope { cluster: 7, from: NodeId(4), message: Message::Heartbeat(present) };
        // Checksum, version, cluster, sender, variant, role, token, incarnation, epoch, position, ready,
        // term, digest.
        let fields = [7, 4, 0, 1, 251, 44, 1, 0, 2, 2, 252, 112, 17, 1, 0, 9, 1, 3, 1, 5];
        let bytes = [&[1, 0][..], &fields].concat();
        let bytes = [&crc32fast::hash(&bytes).to_le_bytes()[..], &bytes].concat();
        assert_eq!(encode(&said).unwrap(), bytes);
        assert_eq!(decode::<Envelope>(&bytes), Ok(said));

        /// Stands in for an older release that knows only the first message variant.
        #[derive(Debug, PartialEq, serde::Deserialize)]
        enum Known {
            Present(NodeHeartbeat),
        }
        let limits = EngineLimits { token: 1, limits: vec![("names".to_owned(), 5)] };
        let later = encode(&Message::EngineLimits(limits)).unwrap();
        assert_eq!(decode::<Known>(&later), Err(ControlError::Shape));
        assert_eq!(
            decode::<Known>(&encode(&Message::Heartbeat(present)).unwrap()),
            Ok(Known::Present(present))
        );
    }

    #[test]
    fn a_message_of_another_version_and_a_damaged_one_are_refused() {
        let mut bytes = encode(&7_u32).unwrap();
        assert_eq!(decode::<u32>(&bytes), Ok(7));
        bytes[4] ^= 1;
        assert_eq!(decode::<u32>(&bytes), Err(ControlError::Corrupt));
        let sum = crc32fast::hash(&bytes[4..]);
        bytes[..4].copy_from_slice(&sum.to_le_bytes());
        assert_eq!(decode::<u32>(&bytes), Err(ControlError::Version(VERSION ^ 1)));
    }
}
