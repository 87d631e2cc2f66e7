//! The redb file of a supervisor: its identity, its tables, and errors for damaged files.

use super::config::RaftLogError;
use cluster::control::{ControlError, decode_within, encode_within};
use redb::{Database, DatabaseError, ReadableDatabase, ReadableTable, TableDefinition};
use serde::{Serialize, de::DeserializeOwned};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The name of the file in the supervisor's directory.
const FILE: &str = "control.redb";
/// The version of the rows' encoding. It must change with the type of any row.
const FORMAT: u32 = 1;
/// The size of redb's page cache. Nearly all reads are of the newest rows.
const CACHE_LEN: usize = 8 << 20;
/// The longest row, in bytes.
const MAX_ROW_LEN: usize = 64 << 10;

/// openraft's log: index → entry.
pub(super) const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
/// The applied records: index → record. Entries without a record have no row.
pub(super) const APPLIED: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("applied");
/// Single values, by the names in [`meta`].
pub(super) const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");

/// Rows of [`META`].
pub(super) mod meta {
    pub(in super::super) const VOTE: &str = "vote";
    pub(in super::super) const PURGED: &str = "purged";
    pub(in super::super) const LAST_APPLIED: &str = "last applied";
    pub(in super::super) const MEMBERSHIP: &str = "membership";
    pub(in super::super) const SNAPSHOT: &str = "snapshot";
    /// This key is set when the store is created, and removed once the supervisor has joined its peers. It is
    /// stored so that a restart cannot lift the restrictions on the vote of a supervisor that lost its log.
    pub(in super::super) const IS_NEW: &str = "is new";
    pub(super) const FORMAT: &str = "format";
    pub(super) const CLUSTER: &str = "cluster";
    pub(super) const NODE: &str = "node";
}

/// Why reading or writing the store failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum DiskError {
    #[error(transparent)]
    Redb(#[from] redb::Error),
    #[error("a row cannot be read or written: {0}")]
    Row(#[from] ControlError),
    #[error("the disk access was interrupted: {0}")]
    Cut(#[from] tokio::task::JoinError),
    #[error("{0}")]
    Broken(&'static str),
}

macro_rules! from_redb {
    ($($error:ident),*) => {
        $(impl From<redb::$error> for DiskError {
            fn from(error: redb::$error) -> Self {
                Self::Redb(error.into())
            }
        })*
    };
}
from_redb!(CommitError, DatabaseError, SetDurabilityError, StorageError, TableError, TransactionError);

/// Encodes a row, with a checksum.
pub(super) fn to_row<T: Serialize>(value: &T) -> Result<Vec<u8>, DiskError> {
    Ok(encode_within::<MAX_ROW_LEN, T>(value)?)
}

/// Decodes a row.
pub(super) fn from_row<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DiskError> {
    Ok(decode_within::<MAX_ROW_LEN, T>(bytes)?)
}

/// Whether a commit is synced.
pub(super) use redb::Durability;

/// The open store. Clones share it.
#[derive(Clone)]
pub(super) struct Disk {
    database: Arc<Database>,
}

impl Disk {
    /// Opens the store of this supervisor, or creates it.
    pub(super) fn open(directory: &Path, cluster: u64, node: u64) -> Result<Self, RaftLogError> {
        let io_error = |path: &Path| {
            let path = path.to_path_buf();
            move |source| RaftLogError::Io { path, source }
        };
        std::fs::create_dir_all(directory).map_err(io_error(directory))?;
        let path = directory.join(FILE);
        if !path.try_exists().map_err(io_error(&path))? {
            create(&path, cluster, node)?;
        }
        // Check integrity on open, so that corruption is found at startup instead of when the data is needed.
        // This reads the whole file, but the file is small.
        let database = builder().set_check_integrity_on_open(true).open(&path).map_err(open_error(&path))?;
        let disk = Self { database: Arc::new(database) };
        let damaged =
            |error: DiskError| RaftLogError::Damaged { path: path.clone(), reason: error.to_string() };
        let identity =
            |name| disk.meta::<u64>(name).transpose().unwrap_or(Err(DiskError::Broken("it has no identity")));
        let found = identity(meta::FORMAT).map_err(damaged)?;
        if found != u64::from(FORMAT) {
            let found = u32::try_from(found).unwrap_or(u32::MAX);
            return Err(RaftLogError::Format { path, found, known: FORMAT });
        }
        let found_cluster = identity(meta::CLUSTER).map_err(damaged)?;
        let found_node = identity(meta::NODE).map_err(damaged)?;
        if (found_cluster, found_node) != (cluster, node) {
            return Err(RaftLogError::Foreign { path, found_cluster, found_node, cluster, node });
        }
        Ok(disk)
    }

    /// The row of [`META`] with this name.
    pub(super) fn meta<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, DiskError> {
        let table = self.read()?.open_table(META)?;
        table.get(name)?.map(|row| from_row(row.value())).transpose()
    }

    /// A read transaction: it sees the store as it is now.
    pub(super) fn read(&self) -> Result<redb::ReadTransaction, DiskError> {
        Ok(self.database.begin_read()?)
    }

    /// Writes in one transaction. It runs on another thread, since a sync can take long and Raft must keep
    /// responding to its peers.
    ///
    /// Writes with [`Durability::None`] reach the disk with the next [`Durability::Immediate`] commit. After
    /// a crash the file has the state after one of the commits, never a mixture.
    pub(super) async fn write<T: Send + 'static>(
        &self,
        durability: Durability,
        work: impl FnOnce(&redb::WriteTransaction) -> Result<T, DiskError> + Send + 'static,
    ) -> Result<T, DiskError> {
        self.run_blocking(move |disk| {
            let mut transaction = disk.database.begin_write()?;
            transaction.set_durability(durability)?;
            let value = work(&transaction)?;
            transaction.commit()?;
            Ok(value)
        })
        .await
    }

    /// Runs long disk accesses on another thread.
    pub(super) async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, DiskError> + Send + 'static,
    ) -> Result<T, DiskError> {
        let disk = self.clone();
        tokio::task::spawn_blocking(move || work(&disk)).await?
    }
}

fn builder() -> redb::Builder {
    let mut builder = Database::builder();
    builder.set_cache_size(CACHE_LEN);
    builder
}

/// Creates an empty store atomically, by building it under a temporary name and then renaming it.
fn create(path: &Path, cluster: u64, node: u64) -> Result<(), RaftLogError> {
    let io_error = |source| RaftLogError::Io { path: path.to_path_buf(), source };
    let temporary: PathBuf = path.with_extension("unborn");
    match std::fs::remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(io_error(error)),
        _ => {}
    }
    let fill = || -> Result<(), DiskError> {
        let database = builder().create(&temporary)?;
        let transaction = database.begin_write()?;
        transaction.open_table(LOG)?;
        transaction.open_table(APPLIED)?;
        let mut table = transaction.open_table(META)?;
        table.insert(meta::FORMAT, to_row(&u64::from(FORMAT))?.as_slice())?;
        table.insert(meta::CLUSTER, to_row(&cluster)?.as_slice())?;
        table.insert(meta::NODE, to_row(&node)?.as_slice())?;
        table.insert(meta::IS_NEW, to_row(&true)?.as_slice())?;
        drop(table);
        Ok(transaction.commit()?)
    };
    fill().map_err(|error| io_error(io::Error::other(error.to_string())))?;
    atomic_file::rename(&temporary, path).map_err(io_error)
}

/// Converts redb's errors to those that an operator has to distinguish.
fn open_error(path: &Path) -> impl Fn(DatabaseError) -> RaftLogError {
    let path = path.to_path_buf();
    move |error| match error {
        DatabaseError::DatabaseAlreadyOpen => RaftLogError::InUse { path: path.clone() },
        DatabaseError::Storage(redb::StorageError::Io(source))
            if !matches!(source.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof) =>
        {
            RaftLogError::Io { path: path.clone(), source }
        }
        error => RaftLogError::Damaged { path: path.clone(), reason: error.to_string() },
    }
}
