//! What a write must survive before it is acknowledged.

use std::{fs::File, io};

/// What an acknowledged write survives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Durability {
    /// A power cut: the write waits for the disk.
    #[default]
    PowerCut,
    /// The death of the process: the write waits only for the operating system. This is enough for a localnet, whose
    /// nodes lose power together, and it saves each vote two flushes, which take tens of milliseconds on macOS.
    ProcessCrash,
}

impl Durability {
    /// Flushes a file or directory if this level requires it.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn sync(self, file: &File) -> io::Result<()> {
        match self {
            Self::PowerCut => file.sync_all(),
            Self::ProcessCrash => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A pipe cannot be flushed, so the error shows that the system was asked.
    #[test]
    fn only_power_cut_durability_asks_the_disk() {
        let (_reader, writer) = io::pipe().expect("a pipe");
        let pipe = File::from(std::os::fd::OwnedFd::from(writer));
        assert!(Durability::PowerCut.sync(&pipe).is_err());
        assert!(Durability::ProcessCrash.sync(&pipe).is_ok());
    }
}
