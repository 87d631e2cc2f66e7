//! A logger's process on disks that fail, return or are full. The file systems are real, on loop devices. These tests need
//! root and the tools of the file systems; without them they are skipped. Each test has its own mounts, which vanish with
//! it.

use crate::process_support::{OtherNodes, Sequencer, configuration_with, start_logger};
use crate::support::{History, cluster};
use journal::{Journal, Options, Stream};
use launcher::NodeProcess;
use rustix::process::Signal;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;
use test_support::own_process;
use test_support::skip::{has, has_python, needs, skip};
use wire::{Incarnation, Nanos};

const MIB: u64 = 1 << 20;
/// The longest wait for an expected condition.
const TIMEOUT: Duration = Duration::from_secs(60);

fn run(program: &str, arguments: &[&str]) -> std::io::Result<Output> {
    Command::new(program).args(arguments).output()
}

fn run_tool(program: &str, arguments: &[&str]) -> String {
    let output = run(program, arguments).unwrap_or_else(|error| panic!("{program}: {error}"));
    assert!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Whether the calling test has its own mounts. Otherwise this runs the test in a new process that has them.
fn has_mounts(test: &str) -> bool {
    if own_process::is_this() {
        return true;
    }
    if !has(needs::ROOT, "unshare", &["--mount", "losetup", "--find"]) {
        return false;
    }
    own_process::run(&["unshare", "--mount", "--propagation", "private"], module_path!(), test);
    false
}

/// A file system for a logger.
struct Disk {
    image: PathBuf,
    at: PathBuf,
}

impl Disk {
    /// `None` if its tools are not installed.
    fn make(kind: &str, dir: &Path, size: u64) -> Option<Self> {
        let disk = Self { image: dir.join("disk.img"), at: dir.join("data/logger-1") };
        fs::create_dir_all(&disk.at).unwrap();
        File::create(&disk.image).unwrap().set_len(size).unwrap();
        let image = disk.image.to_str().unwrap();
        let made = run(&format!("mkfs.{kind}"), &["-q", image]);
        if made.is_err() {
            skip(&format!("mkfs.{kind} (apt-get install e2fsprogs xfsprogs btrfs-progs)"));
            return None;
        }
        assert!(made.unwrap().status.success());
        disk.mount();
        Some(disk)
    }

    fn mount(&self) {
        run_tool("mount", &["-o", "loop,nodiscard", self.image.to_str().unwrap(), self.at.to_str().unwrap()]);
    }

    /// Shuts the file system down without writing cached data, like an I/O error in its metadata.
    fn shut_down(&self) {
        const SHUTDOWN: &str = "import fcntl, os, struct, sys\n\
             fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))";
        run_tool("python3", &["-c", SHUTDOWN, self.at.to_str().unwrap()]);
    }

    fn mount_again(&self) {
        run_tool("umount", &[self.at.to_str().unwrap()]);
        self.mount();
    }

    /// Fills the disk.
    fn fill(&self) {
        let mut file = File::create(self.at.join("ballast")).unwrap();
        for size in [1 << 20, 4096] {
            while file.write_all(&vec![1; size]).is_ok() {}
        }
    }

    fn verify(&self) -> logger::VerifiedJournal {
        logger::verify(&self.at.join("log"), &mut |_| {}).unwrap()
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = run("umount", &["--lazy", self.at.to_str().unwrap()]);
    }
}

/// Waits for the end of a process.
fn ended(running: &mut NodeProcess) -> bool {
    for _ in 0..TIMEOUT.as_millis() / 20 {
        if running.exit_status().unwrap().is_some() {
            return true;
        }
        std::thread::park_timeout(Duration::from_millis(20));
    }
    false
}

/// A logger syncs once at its start, on a busy machine after the first frames. Then it prepares a spare segment.
fn wait_for_first_sync(disk: &Disk, other_nodes: &mut OtherNodes) {
    let is_spare = |entry: fs::DirEntry| entry.path().extension().is_some_and(|end| end == "spare");
    for _ in 0..TIMEOUT.as_millis() / 10 {
        if fs::read_dir(disk.at.join("log")).unwrap().flatten().any(is_spare) {
            return;
        }
        other_nodes.wait(Nanos::from_millis(10));
    }
    panic!("no spare segment is prepared");
}

#[test]
fn an_incarnation_survives_a_restart_of_the_process_but_no_new_mount() {
    if !has_python() || !has_mounts("an_incarnation_survives_a_restart_of_the_process_but_no_new_mount") {
        return;
    }
    for kind in ["ext4", "xfs", "btrfs"] {
        let dir = tempfile::tempdir().unwrap();
        let Some(disk) = Disk::make(kind, dir.path(), 512 * MIB) else { continue };
        let configuration = configuration_with(
            dir.path(),
            "durability = \"written\"\nsync_every = \"3600s\"\nsegment = \"1MiB\"",
        );
        let mut other_nodes = OtherNodes::new(&configuration, configuration.node("sequencer-1").unwrap());
        let history = History::first(99);
        let mut sequencer = Sequencer::begin(&configuration, &history);

        let running = start_logger(dir.path());
        let first = other_nodes.receive_from_new_process(&[]).token;
        other_nodes.admit(first, 3);
        sequencer.publish_up_to(&mut other_nodes, 50);
        drop(running);
        let running = start_logger(dir.path());
        let second = other_nodes.receive_from_new_process(&[first]);
        assert_eq!(second.incarnation, Incarnation(3), "{kind}: only the process has ended");
        wait_for_first_sync(&disk, &mut other_nodes);
        // The kernel writes the notes within half a minute. Later data stays in the cache.
        for note in ["boot-id", "mounts"] {
            File::open(disk.at.join(note)).unwrap().sync_all().unwrap();
        }
        sequencer.publish_up_to(&mut other_nodes, 100);

        if kind != "btrfs" {
            disk.shut_down();
        }
        drop(running);
        disk.mount_again();
        if kind != "btrfs" {
            assert!(disk.verify().last.seq.0 < 100, "{kind}: what was acknowledged is gone");
        }
        let running = start_logger(dir.path());
        let third = other_nodes.receive_from_new_process(&[first, second.token]);
        assert_eq!(third.incarnation, Incarnation(0), "{kind}: no node may count on it");
        other_nodes.admit(third.token, 4);
        sequencer.publish_up_to(&mut other_nodes, 100);
        drop(running);
    }
}

/// The disk blocks of a file's pages.
fn places_of_pages(path: &Path, pages: std::ops::Range<u64>) -> Vec<u64> {
    let extents = run_tool("filefrag", &["-v", "-b4096", path.to_str().unwrap()]);
    let extents: Vec<[u64; 3]> = extents
        .lines()
        .filter_map(|line| {
            let mut numbers =
                line.split([':', '.', ' ']).filter(|word| !word.is_empty()).map(str::parse::<u64>);
            let [_, first, last, at] = std::array::from_fn(|_| numbers.next()?.ok());
            Some([first?, last?, at?])
        })
        .collect();
    let position = |page| {
        let [first, _, at] = extents.iter().find(|[first, last, _]| (*first..=*last).contains(&page))?;
        Some(at + page - first)
    };
    pages.map(|page| position(page).unwrap()).collect()
}

#[test]
fn a_failed_sync_ends_the_incarnation_and_the_log_is_written_again() {
    if !has("mkfs.ext4 and filefrag (apt-get install e2fsprogs)", "mkfs.ext4", &["-V"])
        || !has_mounts("a_failed_sync_ends_the_incarnation_and_the_log_is_written_again")
    {
        return;
    }
    // A loop device over a sparse file on a small tmpfs is full only where the file has holes.
    let (dir, store) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    run_tool("mount", &["-t", "tmpfs", "-o", "size=60m", "tmpfs", store.path().to_str().unwrap()]);
    let disk = Disk { image: store.path().join("disk.img"), at: dir.path().join("data/logger-1") };
    let image = disk.image.to_str().unwrap();
    fs::create_dir_all(&disk.at).unwrap();
    fs::write(&disk.image, vec![1; 30 * MIB as usize]).unwrap();
    run_tool(
        "mkfs.ext4",
        &["-q", "-b", "4096", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0", image],
    );
    // The tools leave holes for zeros.
    let whole = fs::read(&disk.image).unwrap();
    fs::remove_file(&disk.image).unwrap();
    let mut file = File::create(&disk.image).unwrap();
    // This happens page by page, since the kernel releases no single page of a larger piece.
    whole.chunks(4096).for_each(|page| file.write_all(page).unwrap());
    drop(file);
    disk.mount();

    let configuration = configuration_with(dir.path(), "sync_every = \"500ms\"\nsegment = \"2MiB\"");
    let mut other_nodes = OtherNodes::new(&configuration, configuration.node("sequencer-1").unwrap());
    let history = History::first(9_999);
    let mut sequencer = Sequencer::begin(&configuration, &history);
    let mut running = start_logger(dir.path());
    let first = other_nodes.receive_from_new_process(&[]).token;
    other_nodes.admit(first, 3);
    sequencer.publish_up_to(&mut other_nodes, 1_000);

    // All pages up to some that will be written soon lose their place on the disk, and there is no other. (A loop device
    // calls a write whose first pages find room a success.)
    while journal::read_watermark(&disk.at.join("log")) != Some(1_000) {
        other_nodes.wait(Nanos::from_millis(10));
    }
    let segment = disk.at.join("log/00000000000000000001.seg");
    let used = fs::read(&segment).unwrap().iter().rposition(|byte| *byte != 0).unwrap() as u64 / 4096;
    for position in places_of_pages(&segment, 0..used + 30) {
        run_tool("fallocate", &["-p", "-n", "-o", &(position * 4096).to_string(), "-l", "4096", image]);
    }
    let ballast = store.path().join("ballast");
    let mut file = File::create(&ballast).unwrap();
    while file.write_all(&[1; 4096]).is_ok() {}
    let ends = sequencer.publish_while(&mut other_nodes, 1_500, || running.exit_status().unwrap().is_none());
    assert!(ends, "it goes on after its sync has failed");
    let said = running.log_text();
    assert!(said.contains("accepts no more"), "{said}");

    // The disk accepts writes again, and the kernel still returns the pages that were never written.
    drop(file);
    fs::remove_file(&ballast).unwrap();
    let mut running = start_logger(dir.path());
    let second = other_nodes.receive_from_new_process(&[first]);
    assert_eq!(second.incarnation, Incarnation(0), "no node may count on it");
    other_nodes.admit(second.token, 4);
    sequencer.publish_up_to(&mut other_nodes, 5_000);
    running.signal(Signal::TERM);
    assert!(running.wait().unwrap().success());
    disk.mount_again();
    assert_eq!(disk.verify().last, history.position(5_000), "it is on the disk");
    drop(disk);
    let _ = run("umount", &["--lazy", store.path().to_str().unwrap()]);
}

#[test]
fn a_logger_with_a_copied_log_survives_a_full_disk() {
    if !has_mounts("a_logger_with_a_copied_log_survives_a_full_disk") {
        return;
    }
    for kind in ["ext4", "xfs"] {
        let dir = tempfile::tempdir().unwrap();
        let Some(disk) = Disk::make(kind, dir.path(), 512 * MIB) else { continue };
        let configuration = configuration_with(dir.path(), "sync_every = \"20ms\"\nsegment = \"4MiB\"");
        let mut other_nodes = OtherNodes::new(&configuration, configuration.node("sequencer-1").unwrap());
        let history = History::first(19_999);
        let mut sequencer = Sequencer::begin(&configuration, &history);
        let running = start_logger(dir.path());
        let first = other_nodes.receive_from_new_process(&[]).token;
        other_nodes.admit(first, 3);
        sequencer.publish_up_to(&mut other_nodes, 1_000);
        drop(running);

        // Like a copy by an operator: blocks are shared if the file system can, and zeros become holes.
        let (log, aside) = (disk.at.join("log"), disk.at.join("aside"));
        fs::rename(&log, &aside).unwrap();
        run_tool(
            "cp",
            &["-a", "--sparse=always", "--reflink=auto", aside.to_str().unwrap(), log.to_str().unwrap()],
        );
        let running = start_logger(dir.path());
        let second = other_nodes.receive_from_new_process(&[first]);
        other_nodes.admit(second.token, 4);
        sequencer.publish_up_to(&mut other_nodes, 2_000);
        disk.fill();
        let mut running = running;
        for upto in [3_000, 5_000, 10_000, 20_000] {
            sequencer.publish_up_to(&mut other_nodes, upto);
            assert_eq!(running.exit_status().unwrap(), None, "{kind}: it ended");
            // Some syncs happen in between.
            other_nodes.wait(Nanos::from_millis(60));
        }
        drop(running);
        disk.mount_again();
        assert_eq!(disk.verify().last, history.last(), "{kind}");
    }
}

#[test]
fn a_log_on_a_full_disk_continues_after_its_segments_are_relocated() {
    if !has_mounts("a_log_on_a_full_disk_continues_after_its_segments_are_relocated") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let Some(disk) = Disk::make("ext4", dir.path(), 16 * MIB) else { return };
    let (log, history) = (disk.at.join("log"), History::first(11_999));
    let options = Options {
        cluster: cluster(),
        stream: Stream::Frames,
        segment_len: 64 << 10,
        create: true,
        power_cut: false,
    };
    let append = |frames: &[Vec<u8>]| {
        let (mut journal, _) = Journal::open(&log, &options, &mut |_| {}).unwrap();
        frames.iter().for_each(|frame| journal.append(frame).unwrap());
        journal.sync_now().unwrap();
        let mut syncer = journal.syncer();
        while syncer.seal_once().unwrap().is_some() {}
    };
    append(&history.frames[..10_000]);
    disk.fill();
    let arguments = ["relocate", log.to_str().unwrap(), "--to", dir.path().to_str().unwrap()];
    run_tool(test_support::binaries::path_of("logger").to_str().unwrap(), &arguments);
    assert!(
        run_tool(test_support::binaries::path_of("logger").to_str().unwrap(), &arguments)
            .contains(": 0 segments")
    );
    append(&history.frames[10_000..]);
    assert_eq!(disk.verify().last, history.last());
}

#[test]
fn a_logger_ends_with_an_error_if_its_directory_is_removed_or_moved() {
    for moves in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let configuration = configuration_with(dir.path(), "sync_every = \"20ms\"\nsegment = \"1MiB\"");
        let mut other_nodes = OtherNodes::new(&configuration, configuration.node("sequencer-1").unwrap());
        let history = History::first(99);
        let mut sequencer = Sequencer::begin(&configuration, &history);
        let mut running = start_logger(dir.path());
        let first = other_nodes.receive_from_new_process(&[]).token;
        other_nodes.admit(first, 3);
        sequencer.publish_up_to(&mut other_nodes, 50);
        let data = dir.path().join("data/logger-1");
        if moves {
            fs::rename(&data, dir.path().join("aside")).unwrap();
        } else {
            fs::remove_dir_all(&data).unwrap();
        }
        assert!(ended(&mut running), "it goes on");
        let said = running.log_text();
        assert!(said.contains("removed or moved"), "{said}");
    }
}
