//! `lockstep copy-ids`: copies a gateway's index of used ids to another gateway, which then does not have to
//! rebuild it from all events.

use cluster_console::disk::size;
use exchange_frontend::copy_index;
use node::ownership::give_to_owner_of;
use std::io::Write;
use std::path::{Path, PathBuf};

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct CopyIdsArgs {
    /// The index to copy, such as data/gateway-1/ids. Its gateway may keep running.
    #[arg(value_name = "FROM")]
    from: PathBuf,
    /// A new or empty directory. Use the other gateway's, such as data/gateway-2/ids, if that gateway has
    /// never started. Otherwise move the copy there afterwards.
    #[arg(value_name = "TO")]
    to: PathBuf,
}

pub(crate) fn copy_ids(args: &CopyIdsArgs) -> anyhow::Result<()> {
    let to = std::path::absolute(&args.to)?;
    // The copy creates any missing directories. They belong to whoever owns the nearest existing one.
    let created = to.ancestors().take_while(|directory| !directory.exists()).last();
    let existing = created.and_then(Path::parent).unwrap_or(&to);
    let copied = copy_index(&args.from, &args.to)?;
    give_to_owner_of(existing, created.unwrap_or(&to))?;
    writeln!(
        launcher::stdout(),
        "copied {} ids ({}): a gateway that starts with them applies the events after number {}",
        copied.ids,
        size(copied.bytes),
        copied.applied.last
    )?;
    Ok(())
}
