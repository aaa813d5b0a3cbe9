//! The file handles that the process may have.
#![allow(unsafe_code)]

/// Enough for the connections of all servers, the sockets and the ledger's files.
const WANTED: libc::rlim_t = 8_192;

/// Raises the limit of file handles to what all servers need, or as far as the system lets it, and returns it. Systems allow
/// 1,024 at first, for old programs that cannot use more.
pub fn raise() -> usize {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the pointer is valid for the whole call, which fills the structure.
    if unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &raw mut limit) } != 0 {
        return 0;
    }
    let before = limit.rlim_cur;
    limit.rlim_cur = before.max(WANTED.min(limit.rlim_max));
    // SAFETY: the pointer is valid for the whole call, which only reads the structure.
    let raised = unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &raw const limit) } == 0;
    usize::try_from(if raised { limit.rlim_cur } else { before }).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_rises_once_and_the_process_can_use_it() {
        let limit = raise();
        assert_eq!(raise(), limit);
        let open = || std::fs::File::open("/dev/null").expect("there are handles");
        let many: Vec<_> = (0..limit.min(WANTED as usize) - 200).map(|_| open()).collect();
        assert!(many.len() > 800);
    }
}
