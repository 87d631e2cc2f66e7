//! `lockstep backup` and `lockstep restore`, and the archive as the only thing that is left.

use crate::support::hosts::{Hosts, flip, text_of};
use launcher::Ports;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::MetadataExt;
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use test_support::wait;

const SMALL_SEGMENTS: &str = "[log]\nsegment = \"64KiB\"\n";
const OPERATOR: &str = "--by test --why test --yes";

/// The number after these words.
fn number_after(text: &str, words: &str) -> u64 {
    let rest = text.split_once(words).unwrap_or_else(|| panic!("no {words:?} in {text}")).1;
    rest.split(|c: char| !c.is_ascii_digit()).next().unwrap().parse().unwrap()
}

fn lose_all_data(hosts: &mut Hosts) {
    hosts.stop_all();
    std::fs::remove_dir_all(hosts.path("data")).unwrap();
}

#[test]
fn a_backup_of_a_running_cluster_is_continued_and_restores_every_acknowledged_order() {
    let mut hosts = Hosts::new(3, SMALL_SEGMENTS);
    hosts.start_all();
    let mut orders = hosts.place(1, "first", 700);
    hosts.console(&format!("halt BTC-USD {OPERATOR}"));
    hosts.console("snapshot");
    hosts.console("backup --to copy");
    let first: Vec<_> = hosts
        .files("copy/log", ".seg")
        .into_iter()
        .map(|path| (std::fs::read(&path).unwrap(), path))
        .collect();
    orders.extend(hosts.place(2, "second", 700));
    hosts.settle();
    hosts.kill(1);
    hosts.console("backup --to copy");
    assert!(first.iter().all(|(bytes, path)| std::fs::read(path).unwrap() == *bytes));
    hosts.console("log verify copy/log");
    hosts.console("log verify copy/events");
    assert!(!hosts.files("copy/snapshots", ".snapshot").is_empty());
    for file in ["copy", "copy/log/seals", "data/logger-2/log", "data/logger-2/log/seals"] {
        assert_eq!(hosts.path(file).metadata().unwrap().mode() & 0o007, 0, "all users have access to {file}");
    }
    let refused = hosts.try_console("restore --from copy --accept-loss").unwrap_err();
    assert!(refused.contains("these nodes run") && refused.contains("logger-2"), "{refused}");

    lose_all_data(&mut hosts);
    let shown = hosts.console("restore --from copy");
    assert!(shown.contains("Nothing was changed") && shown.contains("revoked"), "{shown}");
    assert!(!hosts.path("data").exists());
    // The other loggers fetch it.
    hosts.console("restore --from copy --accept-loss --logger logger-2");
    hosts.start_all();
    assert_eq!(hosts.count_open(3, &orders), orders.len());
    hosts.console(&format!("halt ETH-USD {OPERATOR}"));
    hosts.open();
    let repeated = hosts
        .client(1)
        .order_until("first", |report| report.contains("|150=0|") || report.contains("|103=6|"));
    assert!(repeated.contains("|11=first0|") && repeated.contains("|103=6|"), "{repeated}");
}

#[test]
fn a_restore_to_a_chosen_frame_wins_over_a_host_that_kept_the_later_history() {
    let mut hosts = Hosts::new(3, SMALL_SEGMENTS);
    hosts.start_all();
    let kept = hosts.place(1, "kept", 100);
    hosts.settle();
    let until = number_after(&hosts.console("backup --to copy"), "frames up to ");
    let dropped = hosts.place(1, "dropped", 100);
    hosts.console("snapshot");
    hosts.console("backup --to copy");
    // The old history continues in later epochs.
    let leader = hosts.leader();
    hosts.kill(leader);
    hosts.start_all();
    hosts.stop_all();

    let forgotten = ["logger-3", "engine-3", "gateway-3"];
    forgotten
        .iter()
        .for_each(|node| std::fs::rename(hosts.path(&format!("data/{node}")), hosts.path(node)).unwrap());
    let done = hosts.console(&format!("restore --from copy --until {until} --accept-loss --logger logger-1"));
    assert_eq!(number_after(&done, "Frame "), until + 1);
    forgotten
        .iter()
        .for_each(|node| std::fs::rename(hosts.path(node), hosts.path(&format!("data/{node}"))).unwrap());
    let marked = hosts.console(&format!("log dump data/logger-1/log --from {}", until + 1));
    assert!(marked.contains("may lack"), "{marked}");

    hosts.start_all();
    assert_eq!((hosts.count_open(3, &kept), hosts.count_open(3, &dropped)), (kept.len(), 0));
    hosts.open();
    // Their ids are free again, also at the gateway that had seen them.
    assert_eq!(hosts.place(3, "dropped", 5), dropped[..5]);
    let refused = hosts.try_console("backup --to copy").unwrap_err();
    assert!(refused.contains("make a new backup in an empty place"), "{refused}");
    assert!(!refused.contains("another log"), "{refused}");
}

#[test]
fn a_restore_can_end_between_two_orders_that_share_a_frame() {
    let mut hosts = Hosts::new(1, SMALL_SEGMENTS);
    hosts.start_all();
    hosts.place(1, "first", 1);
    let names = ["shared-a", "shared-b", "shared-c", "shared-d"];
    let mut client = hosts.client(1);
    client.orders(&names);
    client.take_message(|message| message.contains("|11=shared-d|"));
    drop(client);
    hosts.settle();
    hosts.console("backup --to copy");
    let dump = hosts.console("log dump copy/log");
    // A line begins with the command's epoch, sequence number and chain hash.
    let position = |name| -> Vec<&str> {
        let line = dump.lines().find(|line| line.contains(name)).unwrap_or_else(|| panic!("{name}: {dump}"));
        line.split([':', ' ']).take(3).collect()
    };
    let (kept, dropped) = (position("shared-b"), position("shared-c"));
    assert_eq!(kept[2], dropped[2], "the orders share a frame: {dump}");

    lose_all_data(&mut hosts);
    let done = hosts.console(&format!("restore --from copy --until {} --accept-loss", kept[1]));
    assert_eq!(number_after(&done, "Frame ").to_string(), dropped[1]);
    hosts.start_all();
    let names = names.map(str::to_owned);
    assert_eq!((hosts.count_open(1, &names[..2]), hosts.count_open(1, &names[2..])), (2, 0));
}

#[test]
fn a_damaged_backup_says_where_it_ends() {
    let mut hosts = Hosts::new(1, SMALL_SEGMENTS);
    hosts.start_all();
    hosts.place(1, "order", 1_500);
    let all = number_after(&hosts.console("backup --to copy"), "frames up to ");
    flip(&hosts.files("copy/log", ".seg")[1], 5_000);
    let shown = hosts.try_console("restore --from copy").unwrap_err();
    let intact = number_after(&shown, "add --until ");
    assert!(shown.contains("DAMAGE") && intact < all, "{shown}");
    let shown = hosts.console(&format!("restore --from copy --until {intact}"));
    assert_eq!(number_after(&shown, "ends with frame "), intact);
    let refused = hosts.try_console(&format!("restore --from copy --until {all}")).unwrap_err();
    assert!(refused.contains("the last intact frame"), "{refused}");
    let refused = hosts.try_console("restore --from copy --until 2020-01-01T00:00:00Z").unwrap_err();
    assert!(refused.contains("--until is before frame 1"), "{refused}");
}

#[test]
fn the_check_of_a_backup_fails_whichever_file_is_missing_or_damaged() {
    let mut hosts = Hosts::new(1, SMALL_SEGMENTS);
    hosts.start_all();
    for run in ["a", "b", "c"] {
        hosts.place(1, run, 5);
        hosts.console("backup --to copy");
    }
    hosts.console("snapshot");
    hosts.console("backup --to copy");
    let segments = [hosts.files("copy/log", ".seg"), hosts.files("copy/events", ".seg")].concat();
    assert!(segments.len() >= 6, "{segments:?}");
    for file in &segments {
        std::fs::rename(file, hosts.path("away")).unwrap();
        for command in ["restore --from copy", "backup --to copy"] {
            let error = hosts.try_console(command).unwrap_err();
            assert!(
                error.lines().last().unwrap().starts_with("error: "),
                "{command} without {file:?}: {error}"
            );
        }
        std::fs::rename(hosts.path("away"), file).unwrap();
    }
    for file in segments.iter().chain(&hosts.files("copy/snapshots", ".snapshot")) {
        let offset = journal::HEADER_LEN as u64 + 20;
        flip(file, offset);
        assert!(hosts.try_console("restore --from copy").is_err(), "{file:?}");
        flip(file, offset);
    }
    hosts.console("restore --from copy");

    // This snapshot has valid checksums, and a state that the application cannot read.
    let store = archive::SnapshotStore::open_read_only(&hosts.path("copy/snapshots"));
    let good = store.read(store.list().unwrap()[0]).unwrap();
    let mut unreadable = store.begin(good.head().info, good.ledger(), b"").unwrap();
    unreadable.write_all(b"no state").unwrap();
    store.verify(unreadable.commit().unwrap().info.position.seq).unwrap();
    let error = hosts.try_console("restore --from copy").unwrap_err();
    assert!(error.contains("this program cannot load"), "{error}");
}

#[test]
fn the_leading_supervisor_takes_backups_and_notices_damage_and_its_successor_continues() {
    let mut hosts = Hosts::new(3, &format!("{SMALL_SEGMENTS}{SCHEDULE}"));
    hosts.start_all();
    begin_backup(&hosts);
    let highest = |hosts: &Hosts, metric| {
        (1..=3).filter_map(|host| hosts.metric(&format!("supervisor-{host}"), metric)).fold(0.0, f64::max)
    };
    let wait_for_backup = |hosts: &Hosts, order: &str| {
        let is_copied =
            || hosts.try_console("log dump copy/events").is_ok_and(|events| events.contains(order));
        wait::until("the order is in the backup", is_copied);
        wait::until("a backup is complete", || {
            highest(hosts, "lockstep_backup_completed_timestamp_seconds") > 0.0
        });
    };
    wait_for_backup(&hosts, &hosts.place(1, "first", 1)[0]);
    let leads = |host: &usize| {
        hosts.metric(&format!("supervisor-{host}"), "lockstep_supervisor_leading") == Some(1.0)
    };
    let leader = (1..=3).find(leads).unwrap_or(1);
    hosts.kill(leader);
    wait_for_backup(&hosts, &hosts.place(leader % 3 + 1, "second", 1)[0]);
    assert_eq!(highest(&hosts, "lockstep_backup_damaged"), 0.0);
    assert!(highest(&hosts, "lockstep_backup_interval_seconds") > 0.0);
    flip(&hosts.files("copy/log", ".seg")[0], journal::HEADER_LEN as u64 + 20);
    wait::until("the damage is reported", || highest(&hosts, "lockstep_backup_damaged") == 1.0);
}

const SCHEDULE: &str = "[backup]\nto = \"copy\"\nevery = \"1s\"\n";
const OTHER_LOG: &str = "lockstep_backup_of_other_log";

/// Takes the first backup in `copy`. The schedule may lock that directory as soon as it holds a segment.
fn begin_backup(hosts: &Hosts) {
    wait::until("an operator begins a backup", || hosts.try_console("backup --to copy").is_ok());
}

/// Returns a stopped cluster that has lost all its data, and the orders that its backup `copy` holds.
fn lost_cluster_with_backup(count: usize) -> (Hosts, Vec<String>) {
    let mut hosts = Hosts::new(count, SCHEDULE);
    hosts.start_all();
    let orders = hosts.place(1, "kept", 1);
    begin_backup(&hosts);
    wait::until("the order is in the backup", || {
        hosts.try_console("log dump copy/events").is_ok_and(|events| events.contains(&orders[0]))
    });
    lose_all_data(&mut hosts);
    (hosts, orders)
}

#[test]
fn empty_hosts_are_not_founded_beside_a_backup_and_can_be_restored() {
    let (mut hosts, orders) = lost_cluster_with_backup(3);
    hosts.start_unfounded();
    let refused = hosts.try_console("found").unwrap_err();
    assert!(
        refused.contains("`lockstep restore --from copy") && refused.contains("start afresh on purpose"),
        "{refused}"
    );
    hosts.stop_all();
    hosts.console("restore --from copy --accept-loss --logger logger-2");
    hosts.start_all();
    assert_eq!(hosts.count_open(3, &orders), 1);
    assert!((1..=3).all(|host| hosts.metric(&format!("supervisor-{host}"), OTHER_LOG) == Some(0.0)));
}

#[test]
fn a_cluster_is_founded_once_the_backup_is_moved_away_and_pages_if_that_backup_returns() {
    for is_renamed in [false, true] {
        let (mut hosts, orders) = lost_cluster_with_backup(1);
        // A second `init` would give the cluster another name.
        if is_renamed {
            let text = std::fs::read_to_string(hosts.path("cluster.toml")).unwrap();
            let before = text.lines().find(|line| line.starts_with("name = ")).unwrap();
            let renamed = text.replacen(before, "name = \"renamed\"", 1);
            std::fs::write(hosts.path("cluster.toml"), renamed).unwrap();
        }
        let expect_refusals = |hosts: &Hosts, words: &str| {
            for refused in ["found", "up"].map(|command| hosts.try_console(command).unwrap_err()) {
                assert!(refused.contains(words), "{refused}");
            }
        };
        expect_refusals(&hosts, "backup.to holds an earlier log");
        std::fs::rename(hosts.path("copy"), hosts.path("earlier")).unwrap();
        expect_refusals(&hosts, "mount its storage");
        std::fs::create_dir(hosts.path("copy")).unwrap();
        hosts.console("found");
        hosts.start_all();
        assert_eq!(hosts.count_open(1, &orders), 0);
        assert_eq!(hosts.metric("supervisor-1", OTHER_LOG), Some(0.0));

        // The storage with the earlier backup is mounted again.
        hosts.stop_all();
        std::fs::remove_dir_all(hosts.path("copy")).unwrap();
        std::fs::rename(hosts.path("earlier"), hosts.path("copy")).unwrap();
        let segments = hosts.files("copy/log", ".seg");
        hosts.start_all();
        wait::until("the other log is reported", || hosts.metric("supervisor-1", OTHER_LOG) == Some(1.0));
        assert_eq!(hosts.files("copy/log", ".seg"), segments, "the earlier backup is left alone");
    }
}

#[test]
fn no_supervisor_backs_up_to_an_empty_directory_until_an_operator_begins_a_backup_there() {
    let mut hosts = Hosts::new(3, SCHEDULE);
    std::fs::create_dir(hosts.path("copy")).unwrap();
    hosts.start_all();
    let pages = || {
        (1..=3)
            .any(|host| hosts.metric(&format!("supervisor-{host}"), "lockstep_backup_vanished") == Some(1.0))
    };
    let is_shown = || hosts.console("status --once").contains("backup.to holds no backup");
    wait::until("the missing backup is reported", || pages() && is_shown());
    assert!(!hosts.path("copy/log").exists());
    begin_backup(&hosts);
    let order = hosts.place(1, "later", 1).remove(0);
    wait::until("the schedule continues", || {
        !pages()
            && !is_shown()
            && hosts.try_console("log dump copy/events").is_ok_and(|events| events.contains(&order))
    });
}

#[test]
fn a_backup_and_a_restored_log_are_packed_and_a_saved_seal_still_holds() {
    let mut hosts = Hosts::new(1, SMALL_SEGMENTS);
    hosts.start_all();
    hosts.place(1, "order", 2_000);
    hosts.console("backup --to copy");
    hosts.stop_all();
    let verified = hosts.console("log verify data/logger-1/log");
    let chain = &verified.split_once(": chain ").unwrap().1[..64];
    let seal = format!("{chain}@{}", number_after(&verified, "sealed up to "));
    hosts.console("restore --from copy --accept-loss");
    hosts.console(&format!("log verify data/logger-1/log --expect {seal}"));
    for journal in ["copy/log", "copy/events", "data/logger-1/log", "data/logger-1/events"] {
        let version = std::fs::read(hosts.files(journal, ".seg").last().unwrap()).unwrap()[8];
        assert!(version >= 2, "{journal} is not packed");
    }
}

#[test]
fn a_restore_on_two_hosts_is_enough_and_the_third_is_shut_out_until_it_is_emptied() {
    let mut hosts = Hosts::new(3, SMALL_SEGMENTS);
    hosts.start_all();
    let kept = hosts.place(1, "kept", 20);
    hosts.console("backup --to copy");
    let dropped = hosts.place(1, "dropped", 20);
    hosts.stop_all();
    // Each host has a data directory of its own.
    let nodes = |host| launcher::CORE_ROLES.map(|role| format!("{role}-{host}"));
    let bring = |hosts: &Hosts, host, [from, to]: [&str; 2]| {
        std::fs::create_dir_all(hosts.path(to)).unwrap();
        for node in nodes(host).iter().filter(|node| hosts.path(from).join(node).exists()) {
            std::fs::rename(hosts.path(from).join(node), hosts.path(to).join(node)).unwrap();
        }
    };
    (1..=3).for_each(|host| bring(&hosts, host, ["data", "disks"]));
    for host in [1, 2] {
        bring(&hosts, host, ["disks", "data"]);
        hosts.console(&format!("restore --from copy --accept-loss --logger logger-{host}"));
        bring(&hosts, host, ["data", "disks"]);
    }
    (1..=3).for_each(|host| bring(&hosts, host, ["disks", "data"]));
    hosts.start(1);
    hosts.start(2);
    assert_eq!((hosts.count_open(1, &kept[..10]), hosts.count_open(2, &dropped)), (10, 0));
    hosts.start(3);
    wait::until("it is reported", || {
        hosts.console("status --once").contains("PROBLEM: a restore or a recovery lies between")
    });
    hosts.open();
    hosts.place(1, "beside", 1);
    hosts.kill(3);
    bring(&hosts, 3, ["data", "old"]);
    hosts.start_all();
    assert_eq!(hosts.count_open(3, &kept), 10);
}

#[test]
fn a_gateway_that_missed_a_restore_never_uses_its_old_index_of_ids() {
    let mut hosts = Hosts::new(1, SMALL_SEGMENTS);
    hosts.start_all();
    hosts.console("backup --to copy");
    let pay = "transfer 2 1 25 USD --session CLIENT2 --id rent";
    assert!(hosts.console(pay).contains("status=done"));
    // The lost history is longer than the new one will be, so no logger has the index's last event.
    hosts.place(1, "lost", 300);
    let indexed = |hosts: &Hosts, ids| hosts.metric("gateway-1", &format!("lockstep_gateway_{ids}"));
    wait::until("the index has them", || indexed(&hosts, "client_order_ids") >= Some(300.0));
    hosts.stop_all();
    std::fs::rename(hosts.path("data/gateway-1/ids"), hosts.path("old-ids")).unwrap();
    hosts.console("restore --from copy --accept-loss");
    std::fs::rename(hosts.path("old-ids"), hosts.path("data/gateway-1/ids")).unwrap();
    hosts.start_all();
    wait::until("an index is in use", || indexed(&hosts, "client_order_id_position") > Some(0.0));
    assert_eq!(indexed(&hosts, "client_order_ids"), Some(0.0));
    hosts.open();
    assert!(hosts.console(pay).contains("status=done"));
    assert!(hosts.console(pay).contains("status=repeated"));
}

/// Answers one request to a bucket that holds this directory, unless `failure` gives a status for its first line.
fn serve_bucket(
    stream: &TcpStream,
    root: &std::path::Path,
    failure: &dyn Fn(&str) -> Option<u16>,
) -> Option<()> {
    let head: Vec<_> =
        BufReader::new(stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let line = head.first()?;
    let target = line.split(' ').nth(1)?.replace("%2F", "/");
    let (status, body) = match (failure(line), target.split_once("prefix=")) {
        (Some(status), _) => (status, b"<Error><Code>SlowDown</Code></Error>".to_vec()),
        (None, Some((_, query))) => {
            let prefix = query.split('&').next()?;
            let entry = |file: std::fs::DirEntry| {
                let (name, size) = (file.file_name().into_string().unwrap(), file.metadata().unwrap().len());
                format!(
                    "<Contents><Key>{prefix}{name}</Key><Size>{size}</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
                )
            };
            let entries: String =
                std::fs::read_dir(root.join(prefix)).into_iter().flatten().flatten().map(entry).collect();
            (200, format!("<ListBucketResult>{entries}</ListBucketResult>").into_bytes())
        }
        (None, None) => (200, std::fs::read(root.join(target.strip_prefix("/venue/")?)).ok()?),
    };
    let head = format!(
        "HTTP/1.1 {status} X\r\nContent-Length: {}\r\nETag: \"1\"\r\nLast-Modified: Thu, 01 Jan 2026 00:00:00 GMT\r\nConnection: close\r\n\r\n",
        body.len()
    );
    let body = if line.starts_with("HEAD") { &[][..] } else { &body };
    (&*stream).write_all(&[head.as_bytes(), body].concat()).ok()
}

/// Counts the segments and snapshots below a path.
fn count_large_files(path: &std::path::Path) -> usize {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| count_large_files(&entry.path())).sum(),
        Err(_) => usize::from(path.extension().is_some()),
    }
}

#[test]
fn a_restore_outlasts_a_busy_bucket_and_continues_a_download_that_was_interrupted() {
    let mut hosts = Hosts::new(1, SMALL_SEGMENTS);
    hosts.start_all();
    for run in ["a", "b", "c"] {
        hosts.place(1, run, 5);
        hosts.console("snapshot");
        hosts.console("backup --to copy");
    }
    hosts.stop_all();
    std::fs::create_dir(hosts.path("scratch")).unwrap();
    let store = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, root) = (store.local_addr().unwrap(), hosts.path(""));
    static MOST_SCRATCH_FILES: AtomicUsize = AtomicUsize::new(0);
    static REQUESTS: Mutex<Vec<String>> = Mutex::new(Vec::new());
    std::thread::spawn(move || {
        let failure = |line: &str| {
            let mut requests = REQUESTS.lock().unwrap();
            requests.push(line.to_owned());
            MOST_SCRATCH_FILES.fetch_max(count_large_files(&root.join("scratch")), Ordering::Relaxed);
            let count = |method| {
                requests.iter().filter(|line| line.starts_with(method) && line.contains(".seg")).count()
            };
            match (count("HEAD"), count("GET")) {
                (..=5, _) if line.starts_with("HEAD") && line.contains(".seg") => Some(503),
                (_, 1..=5) if line.starts_with("GET") => Some(500),
                // The third segment.
                (_, 8) if line.starts_with("GET") && line.contains(".seg") => Some(403),
                _ => None,
            }
        };
        store.incoming().flatten().for_each(|stream| _ = serve_bucket(&stream, &root, &failure));
    });
    let restore = |options: &[&str]| {
        let mut command = hosts.command(0);
        command.envs([
            ("AWS_ACCESS_KEY_ID", "key"),
            ("AWS_SECRET_ACCESS_KEY", "key"),
            ("AWS_ALLOW_HTTP", "true"),
            ("NO_PROXY", "*"),
        ]);
        command.env("AWS_ENDPOINT", format!("http://{address}")).env("TMPDIR", hosts.path("scratch"));
        text_of(&command.args(["restore", "--from", "s3://venue/copy"]).args(options).output().unwrap())
    };
    let error = restore(&["--accept-loss"]).unwrap_err();
    assert!(
        error.contains("status 403")
            && error.contains("run the command again")
            && !error.contains("panicked"),
        "{error}"
    );
    let before = REQUESTS.lock().unwrap().len();
    restore(&["--accept-loss"]).unwrap();
    let is_first = |line: &String| line.contains("log/00000000000000000001.seg");
    assert!(!REQUESTS.lock().unwrap()[before..].iter().any(is_first), "it is downloaded once");
    assert!(!hosts.path("data/restore-download").exists());
    let is_snapshot = |line: &&String| line.starts_with("GET") && line.contains(".snapshot");
    let fetched_snapshots = || REQUESTS.lock().unwrap().iter().filter(is_snapshot).count();
    assert_eq!(fetched_snapshots(), 2);

    // A check reads every file, and holds no more than two at a time.
    restore(&[]).unwrap();
    assert_eq!(fetched_snapshots(), 2 + hosts.files("copy/snapshots", ".snapshot").len());
    assert_eq!(MOST_SCRATCH_FILES.load(Ordering::Relaxed), 2);
    for folder in ["copy/events", "copy/log"] {
        std::fs::remove_file(&hosts.files(folder, ".seg")[1]).unwrap();
        let error = restore(&[]).unwrap_err();
        assert!(error.contains("DAMAGE"), "{error}");
        assert_eq!(error.contains("the log is intact"), folder == "copy/events", "{error}");
    }
    assert_eq!(count_large_files(&hosts.path("scratch")), 0);
}

#[test]
fn the_archive_alone_restores_a_cluster_and_no_empty_one_opens_beside_it() {
    let archive = "retain = \"since-snapshot\"\n[snapshot]\ncommands = 100\nkeep = 1\n[archive]\ndirectory = \"store\"\n";
    let mut hosts = Hosts::new(1, &format!("{SMALL_SEGMENTS}{archive}"));
    hosts.start_all();
    let orders = hosts.place(1, "order", 3_000);
    wait::until("segments wait for the archive", || {
        hosts.files("data/logger-1/log/archive", ".seg").len() > 3
    });

    // The way out of a full disk needs no running cluster, and the archive later takes over the moved files.
    let relocate = "log relocate data/logger-1/log --to .";
    assert!(hosts.try_console(relocate).unwrap_err().contains("stop its logger"));
    hosts.stop_all();
    hosts.console(relocate);
    let relocated = hosts.files("moved-1", ".seg");
    hosts.start_all();
    let failing = |hosts: &Hosts| hosts.metric("logger-1", "lockstep_archive_failing");
    wait::until("the missing archive is reported", || failing(&hosts) == Some(1.0));
    std::fs::create_dir(hosts.path("store")).unwrap();
    wait::until("a relocated segment is deleted", || !relocated[0].exists());
    wait::until("segments are archived", || {
        hosts.files("store/logger-1/log", ".seg").len() > 3 && failing(&hosts) == Some(0.0)
    });
    lose_all_data(&mut hosts);
    let archived = hosts.files("store/logger-1/log", ".seg");

    hosts.start_unfounded();
    assert!(hosts.try_console("found").unwrap_err().contains("archive.directory holds an earlier log"));
    hosts.kill(1);
    hosts.console("restore --from store --accept-loss");
    hosts.start_all();
    hosts.open();
    assert_eq!(hosts.count_open(1, &orders[..200]), 200);
    wait::until("the archive continues elsewhere", || {
        !hosts.files("store/logger-1/log-2", ".seg").is_empty()
    });
    assert_eq!(hosts.files("store/logger-1/log", ".seg"), archived);
}

#[test]
fn a_copy_of_the_only_loggers_directory_starts_by_itself_after_many_starts() {
    let mut hosts = Hosts::new(1, "");
    let mut orders = Vec::new();
    for start in 0..4 {
        hosts.start_all();
        orders.extend(hosts.place(1, &format!("s{start}-"), 2));
        hosts.console("snapshot");
        hosts.console(&format!("phase {} BTC-USD {OPERATOR}", ["halted", "continuous"][start % 2]));
        hosts.stop_all();
    }
    std::fs::rename(hosts.path("data/logger-1"), hosts.path("copy")).unwrap();
    lose_all_data(&mut hosts);
    std::fs::create_dir(hosts.path("data")).unwrap();
    std::fs::rename(hosts.path("copy"), hosts.path("data/logger-1")).unwrap();
    hosts.start_all();
    assert_eq!(hosts.count_open(1, &orders), orders.len());
    hosts.console(&format!("halt BTC-USD {OPERATOR}"));
    assert!(!hosts.log(1).contains("is started again"));
}

/// A server of S3 that is not ours. It is killed on drop.
struct Minio(Child);

impl Drop for Minio {
    fn drop(&mut self) {
        // An error means that it has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_backup_in_a_bucket_is_continued_and_restored() {
    let mut hosts = Hosts::new(1, "[log]\nsegment = \"32MiB\"\n");
    let address = format!("127.0.0.1:{}", Ports::default().tcp().unwrap());
    std::fs::create_dir_all(hosts.path("s3/venue")).unwrap();
    let mut server = Command::new("minio");
    server
        .args(["server", "--quiet", "--address", &address, "--certs-dir"])
        .arg(hosts.path("certs"))
        .arg(hosts.path("s3"));
    server.envs([
        ("MINIO_ROOT_USER", "backup"),
        ("MINIO_ROOT_PASSWORD", "backup-secret"),
        ("MINIO_BROWSER", "off"),
        ("MINIO_UPDATE", "off"),
    ]);
    let Ok(_server) = server.stdout(Stdio::null()).spawn().map(Minio) else {
        return test_support::skip::skip("MinIO (the package minio-server of conda-forge)");
    };
    let console = |hosts: &Hosts, line: &str, allow_http: &str| {
        let mut command = hosts.command(0);
        command.envs([
            ("AWS_ACCESS_KEY_ID", "backup"),
            ("AWS_SECRET_ACCESS_KEY", "backup-secret"),
            ("AWS_REGION", "us-east-1"),
            ("NO_PROXY", "*"),
        ]);
        command.env("AWS_ENDPOINT", format!("http://{address}")).env("AWS_ALLOW_HTTP", allow_http);
        text_of(&command.args(line.split(' ')).output().unwrap())
    };
    hosts.start_all();
    let mut orders = hosts.place(1, "first", 20);
    hosts.console("snapshot");
    let backup = "backup --to s3://venue/lockstep/daily";
    assert!(console(&hosts, backup, "false").unwrap_err().contains("AWS_ALLOW_HTTP"));
    wait::until("the store has started", || console(&hosts, backup, "true").is_ok());
    // Of two runs that overlap, one may fail. The restore below shows that nothing is damaged.
    for round in 0..4 {
        orders.extend(hosts.place(1, &format!("r{round}-"), 1));
        let results = std::thread::scope(|scope| {
            let first = scope.spawn(|| console(&hosts, backup, "true"));
            orders.extend(hosts.place(1, &format!("s{round}-"), 1));
            [console(&hosts, backup, "true"), first.join().unwrap()]
        });
        assert!(results.iter().any(Result::is_ok), "{results:?}");
        assert!(
            results
                .iter()
                .all(|result| result.as_ref().err().is_none_or(|error| error.contains("another backup"))),
            "{results:?}"
        );
    }
    // So much that it needs several segments.
    for seed in 1..=30 {
        hosts.console(&format!("load --clients CLIENT2,CLIENT3 --seconds 2 --seed {seed}"));
        if hosts.metric("logger-1", "lockstep_logger_log_bytes").unwrap() > f64::from(18 << 20) {
            break;
        }
    }
    orders.extend(hosts.place(1, "second", 20));
    let last = number_after(&console(&hosts, backup, "true").unwrap(), "frames up to ");

    lose_all_data(&mut hosts);
    let done = console(&hosts, "restore --from s3://venue/lockstep/daily --accept-loss", "true").unwrap();
    assert_eq!(number_after(&done, "ends with frame "), last);
    hosts.start_all();
    hosts.open();
    // The load has filled some of the orders, so their ids show that they are there.
    let mut client = hosts.client(1);
    for name in orders {
        client.order(&name);
        let report = client.take_message(|message| {
            message.contains(&format!("|11={name}|")) && !message.contains("|150=F|")
        });
        assert!(report.contains("|103=6|"), "{report}");
    }
}

#[test]
fn a_bucket_is_reached_through_the_proxy_of_the_environment() {
    let hosts = Hosts::new(1, "");
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = proxy.local_addr().unwrap();
    for (variable, endpoint, first_line) in [
        ("HTTPS_PROXY", "https://store.test", "CONNECT store.test:443 "),
        ("HTTP_PROXY", "http://store.test:9000", "store.test:9000"),
    ] {
        let mut command = hosts.command(0);
        command
            .env_remove("NO_PROXY")
            .env_remove("no_proxy")
            .env(variable, format!("http://user:secret@{address}"));
        command.envs([
            ("AWS_ACCESS_KEY_ID", "key"),
            ("AWS_SECRET_ACCESS_KEY", "key"),
            ("AWS_ENDPOINT", endpoint),
            ("AWS_ALLOW_HTTP", "true"),
        ]);
        let request = std::thread::scope(|scope| {
            let first = scope.spawn(|| {
                let (mut stream, mut head) = (proxy.accept().unwrap().0, Vec::new());
                let mut byte = [0];
                while !head.ends_with(b"\r\n\r\n") && stream.read(&mut byte).unwrap() == 1 {
                    head.push(byte[0]);
                }
                let _ = stream.write_all(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
                String::from_utf8(head).unwrap()
            });
            let mut client =
                command.args(["restore", "--from", "s3://venue/x"]).stderr(Stdio::null()).spawn().unwrap();
            wait::until("the client acts", || first.is_finished() || client.try_wait().unwrap().is_some());
            let _ = client.kill();
            client.wait().unwrap();
            if !first.is_finished() {
                drop(TcpStream::connect(address));
            }
            first.join().unwrap()
        });
        assert!(request.lines().next().is_some_and(|line| line.contains(first_line)), "{request}");
        assert!(request.contains("Basic dXNlcjpzZWNyZXQ="), "{request}");
        // Attempts that the client made before it was killed.
        proxy.set_nonblocking(true).unwrap();
        while proxy.accept().is_ok() {}
        proxy.set_nonblocking(false).unwrap();
    }
}
