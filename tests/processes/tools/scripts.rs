//! `localnet.sh` and `.ci/full`, with stand-ins for the programs that they call.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, process::Command};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// A shell writes the file. If this process did, another test's fork could hold it open, and it would not run.
fn stand_in(path: &Path, script: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    let write = r#"printf '#!/bin/sh\n%s\n' "$0" >"$1""#;
    assert!(
        Command::new("sh")
            .args(["-c", write, script])
            .arg(path)
            .status()
            .unwrap()
            .success()
    );
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// The exit code, and all that was printed.
fn outcome(command: &mut Command) -> (i32, String) {
    let output = command.output().unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8([output.stderr, output.stdout].concat()).unwrap(),
    )
}

#[test]
fn the_localnet_script_names_a_missing_tool_and_announces_only_the_first_build() {
    let machine = tempfile::tempdir().unwrap();
    let start = |rustc: &str, cc: &str| {
        for (name, script) in [("rustc", rustc), ("cc", cc), ("cargo", "echo cargo ran")] {
            stand_in(&machine.path().join(name), script);
        }
        let mut script = Command::new(format!("{ROOT}/localnet.sh"));
        script.env(
            "PATH",
            format!("{}:{}", machine.path().display(), std::env::var("PATH").unwrap()),
        );
        outcome(
            script
                .env("CARGO_TARGET_DIR", machine.path())
                .env_remove("CC")
                .env_remove("RUSTC"),
        )
    };

    for (rustc, cc, expected_code, expected) in [
        ("exit 127", "true", 1, "install it from https://rustup.rs"),
        (
            "echo rustc 1.84.1 '(e71f9a9a9 2025-01-27)'",
            "true",
            1,
            "but this is 1.84.1; ",
        ),
        ("echo rustc 1.200.0", "false", 1, "xcode-select --install"),
        ("echo rustc 1.200.0-nightly", "true", 0, "The first build takes"),
    ] {
        let (code, said) = start(rustc, cc);
        assert!(code == expected_code && said.contains(expected), "{said}");
        assert_eq!(said.contains("cargo ran"), code == 0, "{said}");
    }

    stand_in(&machine.path().join("release/sundog"), "");
    assert_eq!(start("echo rustc 1.200.0", "true"), (0, "cargo ran\n".to_owned()));
}

#[test]
fn the_full_checks_report_every_part_and_resume_with_those_that_failed() {
    let checkout = tempfile::tempdir().unwrap();
    let file = |name: &str| checkout.path().join(name);
    stand_in(&file(".ci/part"), r#"echo "$1" >>ran; [ "$1" != "$BROKEN" ]"#);
    fs::copy(format!("{ROOT}/.ci/full"), file(".ci/full")).unwrap();
    let full = |arguments: &[&str], broken: &str| {
        fs::write(file("ran"), "").unwrap();
        let (code, said) = outcome(
            Command::new("bash")
                .arg(file(".ci/full"))
                .args(arguments)
                .env("BROKEN", broken),
        );
        (code, fs::read_to_string(file("ran")).unwrap(), said)
    };
    assert_eq!([full(&["--resume"], "").0, full(&["nonsense"], "").0], [2, 2]);

    let (code, ran, said) = full(&[], "mutants");
    assert_eq!((code, ran.lines().count()), (1, 13), "{said}");
    assert!(
        said.contains("\nmutants       FAILED") && said.contains("\nstranger      passed"),
        "{said}"
    );

    let (code, ran, said) = full(&["--resume"], "");
    assert_eq!((code, ran.as_str()), (0, "build\nmutants\n"), "{said}");
    assert!(
        said.contains("\nmutants       passed") && said.contains("\nstranger      passed"),
        "{said}"
    );

    let (code, ran, said) = full(&["deny"], "build");
    assert_eq!((code, ran.as_str()), (1, "build\n"), "{said}");
    assert!(said.contains("\ndeny          not run"), "{said}");
}
