//! Wraps every builtin and syscall, to read the compute meter around it and to collect the VM's register traces.
//!
//! The SVM gives these functions no argument of ours, so they report to a thread-local. No bank ever uses them.

use super::{BUILTINS, LOADER, Release};
use crate::{
    rules::{Active, Rules},
    svm::{
        Features,
        trace::{Invocation, Registers, Sink, Syscall},
    },
};
#[cfg(target_arch = "x86_64")]
use solana_program_runtime::program_cache_entry::ProgramCacheEntryType;
use solana_program_runtime::{
    invoke_context::{BuiltinFunctionRegisterer, Executable, InvokeContext},
    loaded_programs::ProgramRuntimeEnvironment,
    solana_sbpf::{
        ebpf::{self, CALL_IMM},
        error::EbpfError,
        program::{BuiltinFunction, BuiltinFunctionDefinition, BuiltinProgram, SBPFVersion},
        vm::{Config, ContextObject as _, EbpfVm},
    },
    vm::calculate_heap_cost,
};
use std::{cell::RefCell, error::Error, sync::Arc};
use sundog_types::Pubkey;

type Context = InvokeContext<'static, 'static>;
type Returned = Result<u64, Box<dyn Error>>;

macro_rules! metered {
    ($($index:literal)*) => { &[$(Metered::<$index>::register),*] };
}

/// One wrapper for each syscall, because a wrapper is not told under which name it was called.
const WRAPPERS: &[BuiltinFunctionRegisterer] = metered!(
    0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 36 37 38 39 40 41
    42 43 44 45 46 47 48 49 50 51 52 53 54 55
);

thread_local! {
    static TRACER: RefCell<Option<Tracer>> = const { RefCell::new(None) };
}

/// A trace in progress. The transaction's compute budget bounds it.
struct Tracer {
    loader: Arc<BuiltinProgram<Context>>,
    /// The real syscalls, in the order of [`WRAPPERS`].
    syscalls: Vec<(Arc<str>, BuiltinFunction<Context>)>,
    invocations: Vec<Invocation>,
    running: Option<usize>,
    sink: Sink,
}

/// An engine whose builtins and syscalls report to this module, for one set of gates.
pub(in crate::svm) struct Tracing {
    pub(in crate::svm) features: Features,
    /// The syscalls without their wrappers.
    real: ProgramRuntimeEnvironment,
}

impl Tracing {
    pub(in crate::svm) fn new(active: &Active) -> Self {
        let release = Release::new(active);
        let real = release.runtime.clone();
        // The SVM's own switch for tracing also reads symbols, and panics on a program without section names.
        let mut tracing = BuiltinProgram::new_loader(Config {
            enable_register_tracing: true,
            ..real.get_config().clone()
        });
        for (index, (_, (name, _))) in real.get_function_registry().iter().enumerate() {
            WRAPPERS[index](&mut tracing, &String::from_utf8_lossy(name)).expect("the syscalls have distinct names");
        }

        let mut features = Features::new(Rules::V4_4, active.clone());
        features.engine = Arc::new(Release {
            runtime: ProgramRuntimeEnvironment::from(tracing),
            wrapper: Some(Traced::register),
            ..release
        });
        Self { features, real }
    }

    /// Returns the invocations of the one transaction that `execute` runs on this thread, with this engine.
    pub(in crate::svm) fn trace<T>(&self, sink: Sink, execute: impl FnOnce() -> T) -> (T, Vec<Invocation>) {
        let loader: Arc<BuiltinProgram<Context>> = Arc::clone(&self.real);
        let mut syscalls = Vec::new();
        for (_, (name, (function, _))) in loader.get_function_registry().iter() {
            syscalls.push((String::from_utf8_lossy(name).into(), function));
        }

        TRACER.set(Some(Tracer {
            loader,
            syscalls,
            invocations: Vec::new(),
            running: None,
            sink,
        }));
        let result = execute();
        (result, TRACER.take().expect("it was set above").invocations)
    }
}

fn with_tracer<T>(work: impl FnOnce(&mut Tracer) -> T) -> T {
    TRACER.with_borrow_mut(|tracer| work(tracer.as_mut().expect("only `trace` installs the wrappers")))
}

/// Calls a builtin or syscall through an empty VM, as the SVM does. Also returns the compute units that it used.
fn call(context: &mut Context, function: BuiltinFunction<Context>, arguments: [u64; 5]) -> (Returned, u64) {
    let before = context.get_remaining();
    let loader = with_tracer(|tracer| Arc::clone(&tracer.loader));
    let mut vm = EbpfVm::new(loader, SBPFVersion::V0, context, 0);
    vm.registers[1..=5].copy_from_slice(&arguments);
    vm.invoke_function(function);

    let units = before - vm.context().get_remaining();
    let returned = Result::from(vm.program_result).map_err(|error| match error {
        EbpfError::SyscallError(error) => error,
        error => error.into(),
    });
    (returned, units)
}

/// Stands in for the syscall with this index.
struct Metered<const INDEX: usize>;

impl<const INDEX: usize> BuiltinFunctionDefinition<Context> for Metered<INDEX> {
    type Error = Box<dyn Error>;

    fn rust(context: &mut Context, a: u64, b: u64, c: u64, d: u64, e: u64) -> Returned {
        meter(context, INDEX, [a, b, c, d, e])
    }
}

#[inline(never)]
fn meter(context: &mut Context, index: usize, arguments: [u64; 5]) -> Returned {
    let ((name, function), next) = with_tracer(|tracer| (tracer.syscalls[index].clone(), tracer.invocations.len()));
    let (returned, units) = call(context, function, arguments);
    with_tracer(|tracer| {
        let callee = (next < tracer.invocations.len()).then_some(next);
        let syscall = Syscall {
            name,
            step: 0,
            arguments,
            units,
            callee,
        };
        tracer.invocations[tracer.running.expect("a program made the call")]
            .syscalls
            .push(syscall);
    });
    returned
}

/// Stands in for every builtin, including the loaders, which run deployed programs.
struct Traced;

impl BuiltinFunctionDefinition<Context> for Traced {
    type Error = Box<dyn Error>;

    fn rust(context: &mut Context, _: u64, _: u64, _: u64, _: u64, _: u64) -> Returned {
        let instruction = context.transaction_context.get_current_instruction_context()?;
        let (program, position) = (*instruction.get_program_key()?, instruction.get_index_in_trace());

        // Compiled code overruns an exhausted budget until its next jump. The interpreter stops at the exact step.
        // Only x86-64 has the JIT.
        #[cfg(target_arch = "x86_64")]
        if let Some(entry) = context.program_cache_for_tx_batch.find(&program)
            && let ProgramCacheEntryType::Loaded(executable) = &entry.program
        {
            executable.take_compiled_program();
        }

        let index = with_tracer(|tracer| tracer.enter(program, position));
        let (returned, units) = call(context, entrypoint(&program), [0; 5]);
        with_tracer(|tracer| {
            let invocation = &mut tracer.invocations[index];
            invocation.units = units;
            invocation.error = returned.as_ref().err().map(ToString::to_string);
            tracer.running = invocation.caller;
        });

        context.iterate_vm_traces(&|instruction, executable, steps| {
            if instruction.get_index_in_trace() != position {
                return;
            }
            let keys = (0..).map_while(|account| instruction.get_key_of_instruction_account(account).ok().copied());
            let memory = context.memory_contexts.memory_context_abi_v1();
            let starts = memory
                .iter()
                .flat_map(|memory| &memory.accounts_metadata)
                .map(|account| account.vm_addr);
            with_tracer(|tracer| {
                let invocation = &mut tracer.invocations[index];
                invocation.accounts = keys.zip(starts).collect();
                invocation.heap_units = calculate_heap_cost(
                    context.get_compute_budget().heap_size,
                    context.get_execution_cost().heap_cost,
                );
                tracer.add_steps(index, executable, steps);
            });
        });
        returned
    }
}

/// The real builtin that runs a program.
fn entrypoint(program: &Pubkey) -> BuiltinFunction<Context> {
    let register = BUILTINS
        .iter()
        .find(|(id, ..)| id == program)
        .map_or(LOADER, |(_, _, register, _)| *register);
    let mut builtin = BuiltinProgram::new_builtin();
    register(&mut builtin, "entrypoint").expect("it is the only function");
    let (_, (function, _)) = builtin
        .get_function_registry()
        .lookup_by_name(b"entrypoint")
        .expect("it is registered");
    function
}

impl Tracer {
    /// `position` is the SVM's number for the call, which counts the transaction's own instructions first.
    fn enter(&mut self, program: Pubkey, position: usize) -> usize {
        let index = self.invocations.len();
        let caller = self.running.replace(index);
        let instruction = caller.map_or(position, |caller| self.invocations[caller].instruction);
        self.invocations.push(Invocation {
            program,
            instruction,
            caller,
            ..Invocation::default()
        });
        index
    }

    fn add_steps(&mut self, index: usize, executable: &Executable, steps: &[Registers]) {
        let (_, code) = executable.get_text_bytes();
        let shared = self
            .invocations
            .iter()
            .map(|other| &other.code)
            .find(|other| ***other == *code)
            .cloned();
        let version = executable.get_sbpf_version();
        let invocation = &mut self.invocations[index];
        invocation.code = shared.unwrap_or_else(|| code.into());
        invocation.is_v2 = version == SBPFVersion::V2;
        invocation.counters = steps.iter().map(|[.., counter]| *counter as u32).collect();

        let is_syscall = |step: &usize| {
            let instruction = ebpf::get_insn_unchecked(code, invocation.counters[*step] as usize);
            instruction.opc == CALL_IMM
                && (instruction.src == 0 || !version.static_syscalls())
                && self
                    .loader
                    .get_function_registry()
                    .lookup_by_key(instruction.imm as u32)
                    .is_some()
        };
        for (syscall, step) in invocation.syscalls.iter_mut().zip((0..steps.len()).filter(is_syscall)) {
            syscall.step = step;
        }
        (self.sink)(index, invocation, steps);
    }
}
