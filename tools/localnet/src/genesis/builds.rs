//! The programs that `--watch` follows, and the files that a build writes for them.

use solana_address::Address;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::SystemTime,
};
use sundog_console::{
    address,
    workspace::{Fixtures, MANIFEST, Workspace, cargo_target_dir, entries_of, files_in, moved_target},
};

/// The most programs that are taken from the deploy directory. The rest, by file name, are left out with a notice.
const PROGRAMS_MAX: usize = 256;
/// Where `cargo build-sbf --debug` writes, below the deploy directory.
const DEBUG_DIR: &str = "debug";

/// A program's compiled file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Build {
    pub file: PathBuf,
    /// Who may upgrade the program, if the chain does not have it yet.
    pub authority: Option<Address>,
}

/// Where to look for builds.
#[derive(Clone, Debug)]
pub(crate) struct Builds {
    root: PathBuf,
    pub deploy_dir: PathBuf,
    idl_dir: PathBuf,
    /// The programs on the command line, which win over the workspace's.
    named: BTreeMap<Address, Build>,
}

impl Builds {
    pub(crate) fn new(root: PathBuf, deploy_dir: Option<PathBuf>, named: BTreeMap<Address, Build>) -> Self {
        let target = cargo_target_dir(&root, moved_target().as_deref());
        let deploy_dir = deploy_dir.unwrap_or_else(|| target.join("deploy"));
        Self {
            root,
            deploy_dir,
            idl_dir: target.join("idl"),
            named,
        }
    }

    /// Every file whose change can matter.
    pub(crate) fn files(&self) -> Vec<PathBuf> {
        let mut files = vec![self.root.join(MANIFEST)];
        files.extend(entries_of(&self.deploy_dir));
        files.extend(entries_of(&self.deploy_dir.join(DEBUG_DIR)));
        files.extend(entries_of(&self.idl_dir));
        files.extend(
            self.named
                .values()
                .flat_map(|build| [build.file.clone(), debug_build_of(&build.file)]),
        );
        files
    }

    /// Where Anchor writes a program's IDL.
    pub(crate) fn idl_of(&self, build: &Build) -> PathBuf {
        self.idl_dir
            .join(build.file.with_extension("json").file_name().unwrap_or_default())
    }

    /// The programs as they are now, and a notice for each file that is left out.
    pub(crate) fn programs(&self) -> (BTreeMap<Address, Build>, Vec<String>) {
        let (mut programs, mut notices) = (self.named.clone(), Vec::new());
        for Build { file, .. } in self.named.values() {
            let debug = debug_build_of(file);
            if modified(&debug) > modified(file) {
                let (debug, file) = (debug.display(), file.display());
                notices.push(format!(
                    "{debug} is newer, but is not loaded; pass it instead of {file} to watch it"
                ));
            }
        }
        if let Err(error) = self.add_workspace(&mut programs, &mut notices) {
            notices.push(format!("the workspace's programs are not watched: {error:#}"));
        }
        (programs, notices)
    }

    fn add_workspace(&self, programs: &mut BTreeMap<Address, Build>, notices: &mut Vec<String>) -> anyhow::Result<()> {
        let workspace = Workspace::read(&self.root)?;
        let authority = workspace
            .as_ref()
            .and_then(Workspace::wallet)
            .map(|file| address(&file))
            .transpose()?;
        let found = match &workspace {
            Some(workspace) => {
                let fixtures = Fixtures::read(Some(workspace.manifest()), &[])?;
                workspace.programs_among(&self.deploy_dir, self.newest(), &fixtures, &mut |notice| {
                    notices.push(notice)
                })
            }
            None => self.beside_keypairs(),
        };
        if found.len() > PROGRAMS_MAX {
            notices.push(format!(
                "only the first {PROGRAMS_MAX} programs in {} are watched",
                self.deploy_dir.display()
            ));
        }

        for (given, file) in found.into_iter().take(PROGRAMS_MAX) {
            if self.is_named(Path::new(&file)) {
                continue;
            }
            match address(&given) {
                Ok(address) => {
                    _ = programs.entry(address).or_insert(Build {
                        file: file.into(),
                        authority,
                    })
                }
                Err(_) => notices.push(format!("{file} has no address in {given}; pass it with --bpf-program")),
            }
        }
        Ok(())
    }

    /// Each program's keypair file and compiled file, as `cargo build-sbf` names them.
    fn beside_keypairs(&self) -> Vec<(String, String)> {
        let mut found = Vec::new();
        for file in self.newest() {
            // A debug build keeps the address of the ordinary one.
            let name = format!("{}-keypair.json", file.file_stem().unwrap_or_default().display());
            let shared = Some(self.deploy_dir.join(&name)).filter(|keypair| keypair.exists());
            let keypair = shared.unwrap_or_else(|| file.with_file_name(&name));
            found.push((keypair.display().to_string(), file.display().to_string()));
        }
        found
    }

    /// For each program in the deploy directory, the newer of its ordinary build and its debug build.
    fn newest(&self) -> Vec<PathBuf> {
        let mut newest = BTreeMap::new();
        for file in [
            files_in(&self.deploy_dir, "so"),
            files_in(&self.deploy_dir.join(DEBUG_DIR), "so"),
        ]
        .concat()
        {
            let name = file.file_name().unwrap_or_default().to_owned();
            if newest
                .get(&name)
                .is_none_or(|known: &PathBuf| modified(&file) > modified(known))
            {
                newest.insert(name, file);
            }
        }
        newest.into_values().collect()
    }

    /// Whether the command line names either build of this file's program.
    fn is_named(&self, file: &Path) -> bool {
        let ordinary = self.deploy_dir.join(file.file_name().unwrap_or_default());
        let files = Vec::from_iter(
            [debug_build_of(&ordinary), ordinary]
                .iter()
                .filter_map(|file| file.canonicalize().ok()),
        );
        self.named
            .values()
            .any(|build| build.file.canonicalize().is_ok_and(|named| files.contains(&named)))
    }
}

fn debug_build_of(file: &Path) -> PathBuf {
    file.with_file_name(DEBUG_DIR)
        .join(file.file_name().unwrap_or_default())
}

fn modified(file: &Path) -> Option<SystemTime> {
    file.metadata().ok()?.modified().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use solana_signer::Signer as _;

    fn build(directory: &Path, name: &str) -> Address {
        let keypair = Keypair::new();
        std::fs::write(directory.join(format!("{name}.so")), "").unwrap();
        std::fs::write(
            directory.join(format!("{name}-keypair.json")),
            format!("{:?}", keypair.to_bytes()),
        )
        .unwrap();
        keypair.pubkey()
    }

    #[test]
    fn a_program_has_the_address_on_the_command_line_or_else_that_of_its_keypair() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let [found, _] = ["found", "named"].map(|name| build(root, name));
        std::fs::write(root.join("stray.so"), "").unwrap();
        let named = [(
            Address::default(),
            Build {
                file: root.join("./named.so"),
                authority: None,
            },
        )];

        let (programs, notices) = Builds::new(root.into(), Some(root.into()), named.into()).programs();
        assert_eq!(Vec::from_iter(programs.into_keys()), [Address::default(), found]);
        assert!(
            matches!(&notices[..], [stray] if stray.contains("stray.so has no address")),
            "{notices:?}"
        );
    }

    #[test]
    fn the_newer_of_an_ordinary_and_a_debug_build_is_watched_unless_the_other_is_named() {
        for is_anchor in [false, true] {
            let directory = tempfile::tempdir().unwrap();
            let root = directory.path();
            std::fs::create_dir(root.join(DEBUG_DIR)).unwrap();
            let [shop, _] = [root, &root.join(DEBUG_DIR)].map(|directory| build(directory, "shop"));
            let new = build(&root.join(DEBUG_DIR), "new");
            if is_anchor {
                std::fs::write(root.join(MANIFEST), format!("[programs.localnet]\nnew = '{new}'")).unwrap();
            }
            let [ordinary, debug] = ["shop.so", "debug/shop.so"].map(|file| root.join(file));
            let touch = |file: &Path, seconds| {
                let time = SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(seconds);
                std::fs::File::open(file).unwrap().set_modified(time).unwrap();
            };

            let builds = Builds::new(root.into(), Some(root.into()), BTreeMap::new());
            touch(&ordinary, 2);
            for (seconds, expected) in [(1, &ordinary), (3, &debug)] {
                touch(&debug, seconds);
                let (programs, notices) = builds.programs();
                assert_eq!(
                    (&programs[&shop].file, programs.len(), notices),
                    (expected, 2, Vec::new())
                );
                assert!(programs.contains_key(&new) && builds.files().contains(expected));
            }

            let named = [(
                Address::default(),
                Build {
                    file: ordinary.clone(),
                    authority: None,
                },
            )];
            let (programs, notices) = Builds::new(root.into(), Some(root.into()), named.into()).programs();
            assert_eq!((&programs[&Address::default()].file, programs.len()), (&ordinary, 2));
            assert!(
                matches!(&notices[..], [notice] if notice.contains("debug/shop.so is newer")),
                "{notices:?}"
            );
        }
    }

    #[test]
    fn programs_beyond_the_limit_get_a_notice() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        for number in 0..=PROGRAMS_MAX {
            build(root, &number.to_string());
        }
        let (programs, notices) = Builds::new(root.into(), Some(root.into()), BTreeMap::new()).programs();
        assert_eq!((programs.len(), notices.len()), (PROGRAMS_MAX, 1));
    }
}
