//! Reads a source file: finds its code, tests, types and imports.

use proc_macro2::{TokenStream, TokenTree};
use std::{collections::BTreeSet, ops::Range};
use syn::{
    Attribute, ImplItemFn, Item, UseTree,
    spanned::Spanned as _,
    visit::{self, Visit},
};

/// A name that a `use` brings into scope.
pub(crate) struct Use {
    /// The local name, or `*` for a glob.
    pub name: String,
    /// What it stands for, such as `crate::table::Table`.
    pub path: String,
}

/// What a file declares outside its tests.
#[derive(Default)]
pub(crate) struct Outline {
    /// The structs and enums that it defines.
    pub types: BTreeSet<String>,
    /// The modules in other files that are compiled only for tests.
    pub test_modules: Vec<String>,
    /// Its imports and re-exports.
    pub uses: Vec<Use>,
    /// The bytes of the items under `#[cfg(test)]`.
    tests: Vec<Range<usize>>,
}

impl Outline {
    /// Parses a file.
    pub(crate) fn of(tokens: TokenStream) -> syn::Result<Self> {
        let mut outline = Self::default();
        outline.visit_file(&syn::parse2(tokens)?);
        Ok(outline)
    }

    /// The output of [`code`] with spaces in place of the items that are compiled only for tests.
    pub(crate) fn without_tests(&self, code: &str) -> String {
        let mut kept = code.to_owned();
        for range in &self.tests {
            kept.replace_range(range.clone(), &blank(&code[range.clone()]));
        }
        kept
    }

    fn add_uses(&mut self, parents: &[String], tree: &UseTree) {
        let (name, last) = match tree {
            UseTree::Path(path) => {
                return self.add_uses(&[parents, &[path.ident.to_string()]].concat(), &path.tree);
            }
            UseTree::Group(group) => {
                return group.items.iter().for_each(|item| self.add_uses(parents, item));
            }
            UseTree::Glob(_) => ("*".to_owned(), None),
            UseTree::Name(used) if used.ident == "self" => (parents.last().cloned().unwrap_or_default(), None),
            UseTree::Name(used) => (used.ident.to_string(), Some(used.ident.to_string())),
            UseTree::Rename(used) => (used.rename.to_string(), Some(used.ident.to_string())),
        };
        self.uses.push(Use {
            name,
            path: [parents, last.as_slice()].concat().join("::"),
        });
    }
}

impl Visit<'_> for Outline {
    fn visit_item(&mut self, item: &Item) {
        if is_test(attributes(item)) {
            if let Item::Mod(module) = item
                && module.content.is_none()
            {
                self.test_modules.push(module.ident.to_string());
            }
            return self.tests.push(item.span().byte_range());
        }
        match item {
            Item::Struct(item) => self.types.extend([item.ident.to_string()]),
            Item::Enum(item) => self.types.extend([item.ident.to_string()]),
            Item::Use(item) => self.add_uses(&[], &item.tree),
            _ => {}
        }
        visit::visit_item(self, item);
    }

    fn visit_impl_item_fn(&mut self, function: &ImplItemFn) {
        if is_test(&function.attrs) {
            return self.tests.push(function.span().byte_range());
        }
        visit::visit_impl_item_fn(self, function);
    }
}

fn attributes(item: &Item) -> &[Attribute] {
    match item {
        Item::Const(item) => &item.attrs,
        Item::Enum(item) => &item.attrs,
        Item::Fn(item) => &item.attrs,
        Item::Impl(item) => &item.attrs,
        Item::Macro(item) => &item.attrs,
        Item::Mod(item) => &item.attrs,
        Item::Static(item) => &item.attrs,
        Item::Struct(item) => &item.attrs,
        Item::Trait(item) => &item.attrs,
        Item::Type(item) => &item.attrs,
        Item::Use(item) => &item.attrs,
        _ => &[],
    }
}

fn is_test(attributes: &[Attribute]) -> bool {
    let mut lists = attributes
        .iter()
        .filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}

/// The code alone: comments and literals are replaced by spaces, and line breaks stay.
pub(crate) fn code(source: &str, tokens: TokenStream) -> String {
    let mut code = blank(source).into_bytes();
    copy_tokens(tokens, source.as_bytes(), &mut code);
    String::from_utf8(code).expect("only whole tokens are copied")
}

fn copy_tokens(tokens: TokenStream, source: &[u8], code: &mut [u8]) {
    for token in tokens {
        let range = token.span().byte_range();
        // A doc comment becomes an attribute, each of whose tokens spans the whole comment.
        let text = &source[range.clone()];
        if matches!(text, [b'/', b'/' | b'*', ..]) {
            continue;
        }
        match token {
            TokenTree::Literal(_) => {}
            TokenTree::Ident(_) | TokenTree::Punct(_) => code[range].copy_from_slice(text),
            TokenTree::Group(group) => {
                code[range.start] = source[range.start];
                code[range.end - 1] = source[range.end - 1];
                copy_tokens(group.stream(), source, code);
            }
        }
    }
}

/// Spaces for every byte but line breaks.
fn blank(text: &str) -> String {
    text.split('\n')
        .map(|line| " ".repeat(line.len()))
        .collect::<Vec<_>>()
        .join("\n")
}

/// The positions where `needle` occurs in `code` as whole words.
pub(crate) fn find_words<'a>(code: &'a str, needle: &'a str) -> impl Iterator<Item = usize> + 'a {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    code.match_indices(needle).map(|(at, _)| at).filter(move |at| {
        let opens = !needle.starts_with(is_word) || !code[..*at].ends_with(is_word);
        let closes = !needle.ends_with(is_word) || !code[at + needle.len()..].starts_with(is_word);
        opens && closes
    })
}

/// The line of a byte, from 1.
pub(crate) fn line_of(code: &str, at: usize) -> usize {
    code[..at].bytes().filter(|byte| *byte == b'\n').count() + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outline(source: &str) -> Outline {
        Outline::of(source.parse().unwrap()).unwrap()
    }

    #[test]
    fn comments_and_literals_are_not_code() {
        let source = "/// HashMap é\nlet a = \"HashMap\"; // HashMap\n/* HashMap /* nested */ */ f(r#\"Hash\"Map\"#, 'é', 1 / 2);\n";
        let code = code(source, source.parse().unwrap());
        assert_eq!((code.len(), code.lines().count()), (source.len(), 3));
        assert_eq!(
            code.split_whitespace().collect::<Vec<_>>(),
            ["let", "a", "=", ";", "f(", ",", ",", "/", ");"]
        );
    }

    #[test]
    fn a_lifetime_is_not_a_character() {
        let source = "fn f<'a>(x: &'a str) -> &'a str { HashMap }";
        assert_eq!(code(source, source.parse().unwrap()), source);
    }

    #[test]
    fn tests_are_no_production_code() {
        let source =
            "fn a() {}\n#[cfg(test)]\nmod tests {\n    fn b() {}\n}\nimpl S {\n#[cfg(test)]\nfn c() {}\nfn d() {}\n}\n";
        let kept = outline(source).without_tests(source);
        assert_eq!(
            ["fn a", "fn b", "fn c", "fn d"].map(|name| kept.contains(name)),
            [true, false, false, true]
        );
        assert_eq!(
            outline("#[cfg(test)]\nmod world;\nmod other;\n").test_modules,
            ["world"]
        );
    }

    #[test]
    fn a_search_matches_only_whole_words() {
        assert_eq!(
            find_words("HashMap MyHashMap HashMaps fs::read std::fs::x offs::y", "HashMap").count(),
            1
        );
        assert_eq!(find_words("fs::read std::fs::x offs::y", "fs::").count(), 2);
    }
}
