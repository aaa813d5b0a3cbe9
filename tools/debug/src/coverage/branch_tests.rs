//! Which jumps become branches, on assembled code. `tests/tracing/branches.rs` has the tests that execute programs.

use super::{
    branches::{BRANCHES_MAX, Branches},
    decisions::{self, Edge, Fork, Role, Site},
};

const JEQ: u8 = 0x15;
const JNE: u8 = 0x55;
const JGT: u8 = 0x25;
const JEQ_32: u8 = 0x16;

/// An instruction, and where it comes from.
#[derive(Clone)]
struct Row([u8; 8], Site);

fn row(line: u32, opcode: u8, registers: u8, offset: i16, immediate: i32) -> Row {
    let bytes = [
        &[opcode, registers][..],
        &offset.to_le_bytes(),
        &immediate.to_le_bytes(),
    ]
    .concat();
    let lines = Vec::from_iter((line > 0).then_some(line));
    let site = Site {
        outer_line: lines.first().copied(),
        lines,
        function: Some("a::run".into()),
        ..Site::default()
    };
    Row(bytes.try_into().unwrap(), site)
}

/// Compares a register with a constant, and may skip some instructions.
fn jump(line: u32, opcode: u8, register: u8, skipped: i16) -> Row {
    row(line, opcode, register, skipped, 7)
}

fn set(line: u32, register: u8) -> Row {
    row(line, 0xb7, register, 0, 1)
}

fn exit(line: u32) -> Row {
    row(line, 0x95, 0, 0, 0)
}

fn call(line: u32, skipped: i32) -> Row {
    row(line, 0x85, 0x10, 0, skipped)
}

/// A function that only calls `abort`, as a v0 build has it before relocation.
fn aborting(name: &str) -> Row {
    let Row(bytes, site) = call(0, -1);
    Row(
        bytes,
        Site {
            function: Some(name.into()),
            ..site
        },
    )
}

impl Row {
    fn inlined(self, dependency: &str) -> Self {
        Self(
            self.0,
            Site {
                dependency: Some(dependency.into()),
                ..self.1
            },
        )
    }

    fn reading(self, text: &str) -> Self {
        Self(
            self.0,
            Site {
                role: Role::of(text),
                ..self.1
            },
        )
    }
}

fn forks(rows: &[Row], is_v2: bool) -> Vec<Fork> {
    let code = Vec::from_iter(rows.iter().flat_map(|row| row.0));
    decisions::find(&code, is_v2, &Vec::from_iter(rows.iter().map(|row| row.1.clone())))
}

/// `expected` has each decision's line and number of branches.
#[track_caller]
fn check(rows: &[Row], expected: &[(u32, usize)]) {
    assert_eq!(
        Vec::from_iter(forks(rows, false).iter().map(|fork| (fork.line, fork.branches.len()))),
        expected
    );
}

#[test]
fn a_check_whose_error_has_no_instruction_has_two_branches() {
    check(&[set(1, 0), jump(2, JEQ, 1, 1), set(4, 0), exit(5)], &[(2, 2)]);
}

#[test]
fn a_32_bit_jump_is_arithmetic_in_v2() {
    let rows = [jump(2, JEQ_32, 1, 1), set(4, 0), exit(5)];
    assert_eq!([false, true].map(|is_v2| forks(&rows, is_v2).len()), [1, 0]);
}

#[test]
fn two_conditions_on_one_line_stay_apart_even_in_one_register() {
    check(
        &[jump(2, JNE, 1, 3), set(2, 1), jump(2, JNE, 1, 1), set(4, 0), exit(5)],
        &[(2, 2), (2, 2)],
    );
    check(
        &[jump(2, JNE, 1, 2), jump(2, JNE, 2, 1), set(4, 0), exit(5)],
        &[(2, 2), (2, 2)],
    );
}

#[test]
fn a_match_has_a_branch_for_each_value_and_one_for_the_rest() {
    let goto_exit = row(1, 0x05, 0, 4, 0);
    let search = [
        jump(1, JGT, 1, 2),
        jump(1, JEQ, 1, 3),
        goto_exit,
        jump(1, JEQ, 1, 2),
        jump(1, JNE, 1, 2),
    ];
    check(&[&search[..], &[set(2, 0), set(3, 0), exit(9)]].concat(), &[(1, 4)]);
}

#[test]
fn an_inlined_comparison_of_keys_is_equal_or_not_whichever_word_differs() {
    let word = |skipped| jump(2, JNE, 1, skipped).inlined("sdk::equal");
    let load = set(2, 1).inlined("sdk::equal");
    let found = forks(&[word(3), load, word(1), set(4, 0), exit(5)], false);
    let expected: [&[Edge]; 2] = [&[(0, true), (2, true)], &[(2, false)]];
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].branches, expected);
}

#[test]
fn a_dependency_that_goes_on_at_one_place_and_a_destructor_decide_nothing() {
    check(
        &[
            jump(2, JEQ, 1, 1).inlined("Vec::push"),
            set(2, 1).inlined("Vec::push"),
            set(3, 0),
            exit(4),
        ],
        &[],
    );
    check(
        &[
            jump(2, JEQ, 1, 1).inlined("core::ptr::drop_in_place"),
            set(3, 0),
            exit(4),
        ],
        &[],
    );
    check(&[jump(2, JEQ, 1, 1).reading("    } // end"), set(3, 0), exit(4)], &[]);
}

#[test]
fn a_panic_is_a_branch_only_if_the_source_asks_for_it() {
    for (text, callee, expected) in [
        ("a - b", "core::panicking::panic", &[][..]),
        ("a[1] // no assert!", "core::panicking::panic_bounds_check", &[]),
        ("assert!(a[1])", "core::panicking::panic_bounds_check", &[]),
        ("assert!(is_signer)", "core::panicking::panic", &[(2, 2)]),
    ] {
        // The panic is in the middle of the function, so only its callee shows that it never returns.
        check(
            &[jump(2, JEQ, 1, 1), call(2, 1).reading(text), exit(3), aborting(callee)],
            expected,
        );
    }

    let Row(bytes, site) = aborting("a::fail");
    check(
        &[
            jump(2, JEQ, 1, 1),
            call(2, 1),
            exit(3),
            Row(
                bytes,
                Site {
                    outer_line: Some(9),
                    ..site
                },
            ),
        ],
        &[(2, 2)],
    );
}

#[test]
fn a_jump_without_a_line_is_listed_at_the_start_of_its_function_unless_that_is_foreign() {
    check(
        &[set(1, 0), set(2, 1), jump(0, JEQ, 1, 1), set(0, 0), exit(5)],
        &[(1, 2)],
    );
    check(&[set(0, 0), jump(0, JEQ, 1, 1), set(0, 0), exit(0)], &[]);
}

#[test]
fn jumps_out_of_the_code_and_endless_loops_are_no_branches() {
    for skipped in [i16::MIN, i16::MAX] {
        check(&[jump(1, JEQ, 1, skipped), call(1, skipped.into()), exit(2)], &[]);
    }
    check(&[jump(1, JEQ, 1, 1), row(2, 0x05, 0, -1, 0), exit(3)], &[]);
}

#[test]
fn a_build_that_is_read_again_keeps_its_branches_and_those_beyond_the_limit_are_refused() {
    let fork = |counter, count| Fork {
        counter,
        line: 0,
        caller: None,
        branches: vec![vec![(0, true)]; count],
    };
    let (mut branches, mut directions) = (Branches::default(), [[None; 2]]);
    for _ in 0..2 {
        assert!(branches.add(b"one", &[fork(0, BRANCHES_MAX - 2), fork(1, 2)], &mut directions));
    }
    assert!(!branches.add(b"two", &[fork(1, 2)], &mut directions));
    assert_eq!((branches.hits.len(), branches.decisions().count()), (BRANCHES_MAX, 2));
}
