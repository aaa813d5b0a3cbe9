//! Decides whether a start resumes the chain in its directory, or what the genesis of a new chain holds.

use super::{fork_gates, likeness, node_build, plan::fit_stakes, unmet};
use crate::{
    StartArgs,
    directory::{ChainSpec, Found, ownership},
    flags::{Flag, Persona, chain_settings, environment::Environment, inflation, test_validator},
    genesis::{
        accounts::{Brought, Console, GateDoubt, SourceFacts, wallet},
        builds::Builds,
        plan::Plan,
    },
};
use anyhow::{Context as _, bail, ensure};
use solana_address::Address;
use std::path::Path;
use sundog_console::{
    Layout,
    claim::or_another_directory,
    events::{self, Code, Problem},
};
use sundog_runtime::{Rules, genesis::ChainSettings};
use sundog_storage::files;
use sundog_types::LAMPORTS_PER_SOL;

pub(crate) struct ChainResolver<'a> {
    pub args: &'a StartArgs,
    pub layout: &'a Layout,
    /// What a forked cluster said about itself.
    pub source: SourceFacts,
    pub gate_doubt: Option<GateDoubt>,
    pub watched: Option<&'a Builds>,
    /// The build that the nodes start with, if it is not this one.
    pub node_binary: Option<&'a Path>,
    pub progress: Console,
    pub notify: &'a dyn Fn(&str),
}

impl ChainResolver<'_> {
    pub(crate) fn resolve(&self, environment: &Environment) -> anyhow::Result<ChainSpec> {
        let Self { args, layout, .. } = *self;
        let replaces_agave = test_validator::has_agave_ledger(layout);
        if replaces_agave {
            self.check_agave_ledger()?;
        }

        let wallet = wallet(environment.home.as_deref(), args.solana_settings.as_deref())?;
        let found = if args.starts_over() {
            Found::Untried
        } else {
            Found::look(layout)
        };
        let mut plan = Plan::of(args, found.plan())?;
        if args.wants_cheatcodes() {
            let allowed = chain_settings::check_cheatcodes(plan.features.rules, plan.agave.is_some());
            match args.watch {
                Some(_) => allowed.context(Problem::invalid(Flag::Watch, " implies --cheatcodes"))?,
                None => allowed?,
            }
        }

        let genesis = match found {
            Found::Nothing | Found::Untried => {
                ownership::check_new_chain(layout, plan.stakes.len(), replaces_agave)?;
                if files::has_content(&layout.faucet()) {
                    files::read_keypair(&layout.faucet())?;
                }
                Some(self.new_genesis(&mut plan, wallet)?)
            }
            Found::Localnet(kept) => self.check_resume(&plan, &kept).map(|()| None)?,
            Found::Unreadable => bail!(self.cannot_resume("contains a localnet whose plan.json cannot be read; ")),
        };
        Ok(ChainSpec {
            plan,
            genesis,
            starts_over: args.starts_over(),
            erases_saves: args.reset,
            replaces_agave,
        })
    }

    /// Only a stand-in for Agave's test validator replaces Agave's files, and only where that program would.
    fn check_agave_ledger(&self) -> anyhow::Result<()> {
        let Self { args, layout, .. } = *self;
        let place = layout.dir.display();
        let problem = Problem::new(Code::CannotResume)
            .text(format!("{place} contains an Agave ledger, which Sundog cannot resume"));
        ensure!(
            args.persona == Persona::TestValidator,
            or_another_directory(problem.text("; delete it"))
        );

        if !args.reset {
            let problem = problem
                .text("; pass ")
                .flag(Flag::Reset)
                .fixes_it()
                .text(" to replace it");
            ensure!(!test_validator::would_resume(layout), or_another_directory(problem));
            (self.notify)(&format!(
                "{place} has a genesis but no test validator ledger; replacing the genesis"
            ));
        }
        Ok(())
    }

    /// Gathers the accounts and settings of a new chain, and fits its epochs and stakes to them.
    fn new_genesis(&self, plan: &mut Plan, wallet: Option<Address>) -> anyhow::Result<Brought> {
        let Self {
            args,
            ref source,
            notify,
            ..
        } = *self;
        args.settings.check_reads(args.wants_cheatcodes())?;

        let gates = fork_gates::wanted(args, plan.features.rules, source);
        let mut brought =
            args.accounts
                .read_and_clone(&plan.features, source.first_slot(), gates.as_ref(), &self.progress)?;
        if let Some(builds) = self.watched {
            brought.add_builds(builds, &plan.features);
        }
        brought.slots_per_epoch = source.slots_per_epoch().filter(|_| args.slots_per_epoch.is_none());
        brought.epoch_warmup = source.warmup && brought.slots_per_epoch.is_some();
        brought.source = source.clone();
        brought.cheatcodes = args.wants_cheatcodes();
        if !args.accounts.has_mint() {
            brought.fund(wallet);
        }
        if args.persona == Persona::TestValidator {
            brought
                .faucet_lamports
                .get_or_insert(test_validator::FAUCET_SOL * LAMPORTS_PER_SOL);
        }

        let settings = match plan.agave {
            Some(_) => args.settings.shared_with_agave(notify),
            None => args
                .settings
                .with_reads(args.settings.for_localnet(), brought.cheatcodes),
        };
        chain_settings::store(settings, &mut brought);
        brought.inflation = inflation::custom_rates(args, notify);
        likeness::apply(args, &plan.features, &mut brought, notify);
        if let Some(file) = self.node_binary
            && let Some(notice) = node_build::fit_gates(file, plan, &mut brought)?
        {
            notify(&notice);
        }
        if args.fork.fork.is_some() {
            fork_gates::notices(args, plan, &brought, self.gate_doubt.as_ref())
                .iter()
                .for_each(|line| notify(line));
        }
        for warning in brought.warn_of_missing_syscalls(&plan.features) {
            notify(&warning);
        }

        plan.slots_per_epoch = brought.slots_per_epoch.unwrap_or(plan.slots_per_epoch);
        fit_stakes(plan, args, &brought, notify);
        Ok(brought)
    }

    /// Refuses options that contradict the existing chain, and names those that have no effect on it.
    fn check_resume(&self, plan: &Plan, kept: &Plan) -> anyhow::Result<()> {
        let Self {
            args, layout, notify, ..
        } = *self;
        ensure!(
            kept.features.is_alpenglow() || !plan.features.is_alpenglow(),
            self.cannot_resume("runs Tower BFT, and live migration to Alpenglow is not supported; ")
        );
        if !kept.has_genesis_of(plan) {
            let cause = format!("has a different genesis ({kept}; the arguments ask for {plan})");
            bail!(self.cannot_resume(&format!("{cause}; omit these settings to resume it, ")));
        }

        let place = layout.dir.display();
        let genesis = files::read_genesis(&layout.genesis())?;
        if genesis.accounts.contains_key(&sundog_cheats::PROGRAM) {
            chain_settings::check_cheatcodes(Rules::of(&genesis), args.agave.is_some())?;
        } else if args.wants_cheatcodes() {
            let mut problem = Problem::new(Code::CheatcodesOff).text(format!("{place} was created without cheatcodes"));
            if !args.settings.cheatcodes {
                let flag = if args.watch.is_some() { Flag::Watch } else { Flag::Fork };
                problem = problem.text(", which ").flag(flag).text(" needs");
            }
            bail!(problem.text("; ").advise_reset());
        }
        if args.agave.is_some() {
            chain_settings::check_agave_can_join(ChainSettings::of(&genesis)?)?;
        }

        if let Some(notice) = kept.features.date_notice_for(&genesis) {
            notify(&notice);
        }
        let unmet = unmet::by_genesis(args, layout, plan, &genesis)?;
        // A script that is told "ready" would test the old build.
        let programs = Vec::from_iter(unmet.iter().filter(|flag| flag.ends_with("-program")).cloned());
        if args.awaited && !programs.is_empty() {
            let cause = format!("{place} has other programs, and a resume cannot load these: ");
            let problem = Problem::new(Code::CannotResume).text(cause).flags(&programs);
            bail!(problem.text("; omit them to resume it, ").advise_reset());
        }
        if !unmet.is_empty() {
            let cause = format!("{place} resumes with its original settings; ignored: ");
            let problem = Problem::new(Code::FlagIgnored).text(cause).flags(&unmet);
            notify(&events::warning(&problem.text("; ").advise_reset()));
        }
        Ok(())
    }

    fn cannot_resume(&self, cause: &str) -> Problem {
        let cause = format!("{} {cause}", self.layout.dir.display());
        or_another_directory(Problem::new(Code::CannotResume).text(cause).advise_reset())
    }
}
