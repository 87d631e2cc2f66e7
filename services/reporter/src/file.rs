//! Tables as Parquet files. The metadata of a file says which events it covers.

use crate::table::{Column, ColumnSchema, ColumnType, TableData, Values};
use bytes::Bytes;
use follower::EventPosition;
use parquet::basic::{Compression, ZstdLevel};
use parquet::data_type::{
    BoolType, ByteArray, ByteArrayType, FixedLenByteArray, FixedLenByteArrayType, Int64Type,
};
use parquet::errors::ParquetError;
use parquet::file::metadata::{KeyValue, ParquetMetaDataReader};
use parquet::file::properties::WriterProperties;
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::parser::parse_message_type;
use std::fmt::Write as _;
use std::sync::Arc;
use wire::{Chain, Epoch, Outbound, Position, Seq};

/// The size of an amount in bytes.
const AMOUNT_LEN: usize = size_of::<i128>();

/// The keys of the metadata.
const CLUSTER_KEY: &str = "lockstep.cluster";
const FROM_KEY: &str = "lockstep.from";
const UPTO_KEY: &str = "lockstep.upto";

/// The events that a file covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventRange {
    /// The cluster's id: [`wire::cluster_id`] of its name.
    pub cluster: u64,
    /// The first event.
    pub from: Outbound,
    /// The last event.
    pub upto: EventPosition,
}

/// The file was not written by a reporter.
#[derive(Debug, thiserror::Error)]
pub enum MetadataError {
    /// The file is not valid Parquet.
    #[error("it cannot be read as Parquet: {0}")]
    Parquet(#[from] ParquetError),
    /// Its metadata does not say which events it covers.
    #[error("its metadata has no \"{0}\", or not as a reporter writes it")]
    Key(&'static str),
}

impl EventRange {
    fn to_metadata(self) -> Vec<KeyValue> {
        let EventPosition { outbound, cause } = self.upto;
        vec![
            KeyValue::new(CLUSTER_KEY.to_owned(), format!("{:016x}", self.cluster)),
            KeyValue::new(FROM_KEY.to_owned(), self.from.to_string()),
            KeyValue::new(UPTO_KEY.to_owned(), format!("{outbound} {cause}")),
        ]
    }

    /// Reads the events that a file covers from its metadata.
    ///
    /// # Errors
    /// The file was not written by a reporter.
    pub fn of(file: &Bytes) -> Result<Self, MetadataError> {
        let metadata = ParquetMetaDataReader::new().parse_and_finish(file)?;
        let pairs = metadata.file_metadata().key_value_metadata().map(Vec::as_slice).unwrap_or_default();
        let value = |key: &'static str| {
            let pair = pairs.iter().find(|pair| pair.key == key);
            pair.and_then(|pair| pair.value.as_deref()).ok_or(MetadataError::Key(key))
        };
        let cluster =
            u64::from_str_radix(value(CLUSTER_KEY)?, 16).map_err(|_| MetadataError::Key(CLUSTER_KEY))?;
        let from = value(FROM_KEY)?.parse().map_err(|_| MetadataError::Key(FROM_KEY))?;
        let upto = place(value(UPTO_KEY)?).ok_or(MetadataError::Key(UPTO_KEY))?;
        Ok(Self { cluster, from: Outbound(from), upto })
    }
}

/// Parses "event epoch:sequence:chain".
fn place(text: &str) -> Option<EventPosition> {
    let (outbound, cause) = text.split_once(' ')?;
    let mut parts = cause.split(':');
    let (epoch, seq, chain) = (parts.next()?, parts.next()?, parts.next()?);
    let cause = Position {
        epoch: Epoch(epoch.parse().ok()?),
        seq: Seq(seq.parse().ok()?),
        chain: Chain(u64::from_str_radix(chain, 16).ok()?),
    };
    Some(EventPosition { outbound: Outbound(outbound.parse().ok()?), cause })
}

/// Encodes a table as a Parquet file. The same rows and range always give the same bytes.
///
/// # Errors
/// Passes on errors from the Parquet encoder. None are expected, since it writes only to memory.
pub fn write(table: &TableData, range: EventRange) -> Result<Vec<u8>, ParquetError> {
    let schema = parse_message_type(&schema(table.columns.iter().map(|column| &column.schema)))?;
    let properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(ZstdLevel::default()))
        .set_created_by("lockstep reporter".to_owned())
        .set_key_value_metadata(Some(range.to_metadata()))
        .build();
    let mut file = SerializedFileWriter::new(Vec::new(), Arc::new(schema), Arc::new(properties))?;
    let mut group = file.next_row_group()?;
    for column in &table.columns {
        let mut to =
            group.next_column()?.ok_or_else(|| ParquetError::General("a column is missing".to_owned()))?;
        fill(&mut to, column)?;
        to.close()?;
    }
    group.close()?;
    file.into_inner()
}

/// The schema in Parquet's syntax.
fn schema<'a>(schema: impl Iterator<Item = &'a ColumnSchema>) -> String {
    let mut text = "message report {\n".to_owned();
    for ColumnSchema { name, kind, optional } in schema {
        let repetition = if *optional { "optional" } else { "required" };
        let (physical, logical) = match kind {
            ColumnType::Number => ("int64", ""),
            ColumnType::Amount => ("fixed_len_byte_array(16)", " (decimal(38,12))"),
            ColumnType::Text => ("byte_array", " (string)"),
            ColumnType::Time => ("int64", " (timestamp(nanos,true))"),
            ColumnType::Flag => ("boolean", ""),
        };
        writeln!(text, "{repetition} {physical} {name}{logical};").expect("a string takes everything");
    }
    text + "}"
}

fn fill(to: &mut SerializedColumnWriter<'_>, column: &Column) -> Result<(), ParquetError> {
    let present = column.schema.optional.then_some(&column.present[..]);
    match &column.values {
        Values::Numbers(numbers) => to.typed::<Int64Type>().write_batch(numbers, present, None)?,
        Values::Flags(flags) => to.typed::<BoolType>().write_batch(flags, present, None)?,
        Values::Amounts(amounts) => {
            let bytes =
                Bytes::from(amounts.iter().flat_map(|amount| amount.to_be_bytes()).collect::<Vec<_>>());
            let one = |at| {
                FixedLenByteArray::from(ByteArray::from(bytes.slice(at * AMOUNT_LEN..(at + 1) * AMOUNT_LEN)))
            };
            let amounts: Vec<_> = (0..amounts.len()).map(one).collect();
            to.typed::<FixedLenByteArrayType>().write_batch(&amounts, present, None)?
        }
        Values::Texts { bytes, ends } => {
            let bytes = Bytes::copy_from_slice(bytes);
            let begins = [0].into_iter().chain(ends.iter().copied());
            let texts: Vec<_> =
                begins.zip(ends).map(|(begin, end)| ByteArray::from(bytes.slice(begin..*end))).collect();
            to.typed::<ByteArrayType>().write_batch(&texts, present, None)?
        }
    };
    Ok(())
}
