//! The little that the vault needs of a Solana SDK, for a compiler without Solana's target.
#![no_std]

use core::{mem::MaybeUninit, panic::PanicInfo, slice};

const ACCOUNTS_MAX: usize = 3;
/// The room behind an account's data, and its rent epoch.
const TRAILER_BYTES: usize = 10 * 1024 + 8;

unsafe extern "C" {
    fn sol_log_(text: *const u8, length: usize);
    fn sol_panic_(file: *const u8, length: usize, line: u64, column: u64) -> !;
    fn sol_sha256(parts: *const [usize; 2], count: usize, digest: *mut u8) -> u64;
    fn sol_get_clock_sysvar(clock: *mut [u64; 5]) -> u64;
    fn sol_invoke_signed_c(
        call: &[usize; 5],
        infos: *const [usize; 7],
        count: usize,
        seeds: usize,
        signers: usize,
    ) -> u64;
}

pub enum ProgramError {
    Custom(u32),
    InvalidInstructionData,
    AccountDataTooSmall,
    NotEnoughAccountKeys,
    ArithmeticOverflow,
}

impl From<ProgramError> for u64 {
    #[inline(never)]
    fn from(error: ProgramError) -> Self {
        match error {
            ProgramError::Custom(code) => code.into(),
            ProgramError::InvalidInstructionData => 3 << 32,
            ProgramError::AccountDataTooSmall => 5 << 32,
            ProgramError::NotEnoughAccountKeys => 11 << 32,
            ProgramError::ArithmeticOverflow => 24 << 32,
        }
    }
}

/// An account as the loader serializes it. Its data follows.
#[repr(C)]
struct Account {
    original: u8,
    is_signer: u8,
    is_writable: u8,
    executable: u8,
    padding: u32,
    key: [u8; 32],
    owner: [u8; 32],
    lamports: u64,
    length: usize,
}

pub struct Input {
    accounts: [Option<&'static mut Account>; ACCOUNTS_MAX],
    pub data: &'static [u8],
}

impl Input {
    /// Reads the entrypoint's argument. Repeated accounts are left out.
    pub unsafe fn read(input: *mut u8) -> Self {
        let mut accounts = [None, None, None];
        unsafe {
            let mut next = input.add(8);
            for index in 0..*input.cast::<usize>() {
                if *next != u8::MAX {
                    next = next.add(8);
                    continue;
                }
                let account = &mut *next.cast::<Account>();
                next = next.add(size_of::<Account>() + account.length.next_multiple_of(8) + TRAILER_BYTES);
                if index < ACCOUNTS_MAX {
                    accounts[index] = Some(account);
                }
            }
            Self { accounts, data: slice::from_raw_parts(next.add(8), *next.cast()) }
        }
    }

    /// The first 8 bytes of the first account.
    pub fn first_word(&mut self) -> Result<&mut u64, ProgramError> {
        let account = self.accounts[0].as_deref_mut().ok_or(ProgramError::NotEnoughAccountKeys)?;
        if account.length < 8 {
            return Err(ProgramError::AccountDataTooSmall);
        }
        Ok(unsafe { &mut *((address(account) + size_of::<Account>()) as *mut u64) })
    }
}

fn address<T>(value: &T) -> usize {
    value as *const T as usize
}

/// Calls the program in one of the accounts, with all of them.
pub fn invoke(input: &Input, program: usize, data: &[u8]) -> Result<(), ProgramError> {
    let program = input.accounts[program].as_deref().ok_or(ProgramError::NotEnoughAccountKeys)?;
    let mut metas = [MaybeUninit::uninit(); ACCOUNTS_MAX];
    let mut infos = [MaybeUninit::uninit(); ACCOUNTS_MAX];
    let mut count = 0;
    for account in input.accounts.iter().filter_map(Option::as_deref) {
        let (key, signer, writable) = (address(&account.key), account.is_signer as usize, account.is_writable as usize);
        let data = address(account) + size_of::<Account>();
        metas[count].write([key, writable | signer << 8]);
        infos[count].write([
            key,
            address(&account.lamports),
            account.length,
            data,
            address(&account.owner),
            0,
            signer | writable << 8,
        ]);
        count += 1;
    }
    let call = [address(&program.key), address(&metas), count, data.as_ptr() as usize, data.len()];
    unsafe { sol_invoke_signed_c(&call, infos.as_ptr().cast(), count, 0, 0) };
    Ok(())
}

pub fn log(text: &str) {
    unsafe { sol_log_(text.as_ptr(), text.len()) }
}

pub fn rehash(digest: &mut [u8; 32]) {
    unsafe { sol_sha256(&[address(digest), 32], 1, digest.as_mut_ptr()) };
}

pub fn slot() -> u64 {
    let mut clock = MaybeUninit::uninit();
    unsafe {
        sol_get_clock_sysvar(clock.as_mut_ptr());
        clock.assume_init()[0]
    }
}

#[panic_handler]
fn panic(info: &PanicInfo<'_>) -> ! {
    let (file, line, column) = info.location().map_or(("", 0, 0), |at| (at.file(), at.line(), at.column()));
    unsafe { sol_panic_(file.as_ptr(), file.len(), line.into(), column.into()) }
}

#[macro_export]
macro_rules! entrypoint {
    ($process:ident) => {
        #[unsafe(no_mangle)]
        unsafe extern "C" fn entrypoint(input: *mut u8) -> u64 {
            match $process(&mut unsafe { $crate::Input::read(input) }) {
                Ok(()) => 0,
                Err(error) => error.into(),
            }
        }
    };
}
