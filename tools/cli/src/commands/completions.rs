//! `sundog completions`.

use clap::{Args, Command};
use clap_complete::Shell;
use sundog_terminal::say;

/// Arguments of `sundog completions`.
#[derive(Args)]
#[command(after_help = "Examples:
  source <(sundog completions bash)    (in ~/.bashrc)
  source <(sundog completions zsh)    (in ~/.zshrc, after compinit)
  sundog completions fish > ~/.config/fish/completions/sundog.fish")]
pub(crate) struct CompletionsArgs {
    /// The shell to complete in.
    shell: Shell,
}

pub(crate) fn run(args: &CompletionsArgs, command: Command) {
    say(script(args.shell, command).trim_end());
}

fn script(shell: Shell, command: Command) -> String {
    let mut command = command.mut_subcommand("localnet", |localnet| {
        // The parser finds the options of `start` on its parent, but people type them after it.
        let options = Vec::from_iter(localnet.get_arguments().filter(|arg| !arg.is_global_set()).cloned());
        localnet.mut_subcommand("start", |start| start.args(options))
    });
    // The generator panics if it cannot write, as into a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut command, "sundog", &mut script);
    String::from_utf8_lossy(&script).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Cli;
    use clap::{CommandFactory as _, ValueEnum as _};

    #[test]
    fn every_shell_gets_a_script_and_bash_completes_with_it() {
        for shell in Shell::value_variants() {
            assert!(script(*shell, Cli::command()).contains("airdrop"), "{shell}");
        }
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("sundog.bash");
        std::fs::write(&file, script(Shell::Bash, Cli::command())).expect("written");
        let complete = r#"source "$0"; COMP_WORDS=(sundog localnet start --inst); COMP_CWORD=3
            _sundog sundog --inst start; echo "${COMPREPLY[@]}""#;
        let output = std::process::Command::new("bash")
            .args(["-c", complete])
            .arg(file)
            .output()
            .expect("bash runs");
        assert_eq!(String::from_utf8_lossy(&output.stdout), "--instant\n");
    }
}
