//! The vault's account, and what each instruction does to it.

use sdk::{Input, ProgramError};

const INSUFFICIENT_FUNDS: u32 = 6001;
const FEES: [u64; 3] = [1, 5, 20];

pub struct Vault<'a> {
    balance: &'a mut u64,
}

impl<'a> Vault<'a> {
    pub fn open(input: &'a mut Input) -> Result<Self, ProgramError> {
        Ok(Self { balance: input.first_word()? })
    }

    #[inline(never)]
    pub fn deposit(&mut self, amount: u64) -> Result<(), ProgramError> {
        *self.balance = self.balance.checked_add(amount).ok_or(ProgramError::ArithmeticOverflow)?;
        sdk::log("deposited");
        Ok(())
    }

    #[inline(never)]
    pub fn withdraw(&mut self, amount: u64) -> Result<(), ProgramError> {
        self.debit(amount)?;
        sdk::log("withdrawn");
        Ok(())
    }

    fn debit(&mut self, amount: u64) -> Result<(), ProgramError> {
        if amount > *self.balance {
            return Err(ProgramError::Custom(INSUFFICIENT_FUNDS));
        }
        *self.balance -= amount;
        Ok(())
    }

    #[inline(never)]
    pub fn charge_fee(&mut self, tier: u64) -> Result<(), ProgramError> {
        self.debit(fee(tier))
    }

    #[inline(never)]
    pub fn restore(&mut self, backup: u64) -> Result<(), ProgramError> {
        *self.balance = unsafe { (backup as *const u64).read_volatile() };
        Ok(())
    }

    #[inline(never)]
    pub fn accrue(&mut self, days: u64) -> Result<(), ProgramError> {
        (0..days).for_each(|_| *self.balance += interest(*self.balance));
        sdk::log("accrued");
        Ok(())
    }
}

fn fee(tier: u64) -> u64 {
    FEES[tier as usize]
}

fn interest(balance: u64) -> u64 {
    balance * 3 / 10_000
}
