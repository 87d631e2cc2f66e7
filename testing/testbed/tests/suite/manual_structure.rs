//! The manual's links lead somewhere, and its generated pages agree with the programs.

use crate::manual::{page_names, repository};
use crate::support;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

/// The files that may name a page: their messages and comments send readers there.
const REFERRING_FILES: [&str; 7] = ["rs", "toml", "yml", "yaml", "service", "py", "bash"];

fn read(path: &Path) -> String {
    std::fs::read_to_string(repository().join(path)).unwrap()
}

/// The lines of a page outside its fenced blocks.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    page.lines().filter(move |line| {
        is_code ^= line.trim_start().starts_with("```");
        !is_code
    })
}

/// Why a target such as `docs/a.md#part` cannot be opened. Headings have the anchors that GitHub gives them.
fn broken(target: &str) -> Option<&'static str> {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    if !repository().join(file).exists() {
        return Some("no such file");
    }
    let is_anchor = |heading: &str| {
        let kept = heading
            .trim_start_matches('#')
            .trim()
            .chars()
            .filter(|c| c.is_alphanumeric() || " -_".contains(*c));
        kept.collect::<String>().to_lowercase().replace(' ', "-") == anchor
    };
    let has_anchor = || prose(&read(Path::new(file))).filter(|line| line.starts_with('#')).any(is_anchor);
    (!anchor.is_empty() && !has_anchor()).then_some("no such heading")
}

/// The targets of a page's links within the repository, from its root.
fn links(name: &str) -> Vec<String> {
    let page = read(Path::new(name));
    let targets =
        prose(&page).flat_map(|line| line.split("](").skip(1)).filter_map(|rest| rest.split(')').next());
    let from_root = |target: &str| {
        if target.starts_with('#') {
            return format!("{name}{target}");
        }
        let mut parts: Vec<_> = name.split('/').collect();
        parts.pop();
        for part in target.split('/') {
            if part != ".." || parts.pop().is_none() {
                parts.push(part);
            }
        }
        parts.join("/")
    };
    targets.filter(|target| !target.contains("://")).map(from_root).collect()
}

/// The pages that the files below a folder name, each with its file.
fn named_pages(folder: &Path, found: &mut BTreeSet<(String, String)>) {
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.file_name().unwrap().to_string_lossy();
        if path.is_dir() && !name.starts_with('.') && !["target", "node_modules"].contains(&&*name) {
            named_pages(&path, found);
        } else if REFERRING_FILES.iter().any(|ending| path.extension().is_some_and(|own| own == *ending))
            && !path.ends_with(file!())
        {
            let text = read(&path);
            let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"/.#-".contains(c));
            let pages = words
                .map(|word| word.trim_matches(['.', '/']))
                .filter(|word| word.starts_with("docs/") && word.contains(".md"));
            found.extend(pages.map(|page| (path.display().to_string(), page.to_owned())));
        }
    }
}

#[test]
fn every_link_of_the_manual_the_alerts_and_the_messages_leads_to_a_page_and_its_heading() {
    let mut all = BTreeSet::new();
    named_pages(&repository(), &mut all);
    assert!(all.len() > 100, "{all:?}");
    for name in page_names() {
        all.extend(links(&name).into_iter().map(|target| (name.clone(), target)));
    }
    let wrong: Vec<_> =
        all.iter().filter_map(|(from, to)| Some(format!("{from}: {to}: {}", broken(to)?))).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_index_lists_every_page_in_a_folder() {
    let listed = links("docs/README.md");
    let missing: Vec<_> = page_names()
        .into_iter()
        .filter(|name| name.matches('/').count() > 1 && !listed.contains(name))
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn the_generated_pages_agree_with_the_programs() {
    if !test_support::skip::has_python() {
        return;
    }
    let mut command = Command::new(repository().join("scripts/reference"));
    let done = command.arg("--check").env("LOCKSTEP_BINARIES", support::binaries()).output().unwrap();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
}
