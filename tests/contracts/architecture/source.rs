//! Measures a source file: finds its code, tests, functions and methods.

use proc_macro2::{Delimiter, Span, TokenStream, TokenTree};
use std::{collections::BTreeSet, ops::Range};
use syn::{
    Attribute, Expr, FnArg, ImplItemFn, Item, ItemFn, ItemImpl, Macro, Pat, Signature, TraitItemFn, Type, UseTree,
    spanned::Spanned as _,
    visit::{self, Visit},
};

/// A function, as far as the size limits need it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Function {
    /// Its name.
    pub name: String,
    /// The line of its `fn`, from 1.
    pub line: usize,
    /// Lines of code from `fn` to the closing brace, both included.
    pub lines: usize,
    /// The number of parameters, including `self`.
    pub parameters: usize,
    /// Whether a trait dictates the signature: then only the trait's own declaration is checked.
    pub dictated: bool,
}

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
    /// Every function, declared or defined.
    pub functions: Vec<Function>,
    /// The structs and enums that it defines.
    pub types: BTreeSet<String>,
    /// The types for which it has an `impl` block without a trait.
    pub extended_types: BTreeSet<String>,
    /// The modules in other files that are compiled only for tests.
    pub test_modules: Vec<String>,
    /// Its imports and re-exports.
    pub uses: Vec<Use>,
    /// The numbers of its lines of code. Blank lines, comments, tests and the rows of constant tables are left out.
    pub code_lines: BTreeSet<usize>,
    /// The bytes of the items under `#[cfg(test)]`.
    tests: Vec<Range<usize>>,
    is_in_trait_impl: bool,
}

impl Outline {
    /// Parses a file.
    pub(crate) fn of(tokens: TokenStream) -> syn::Result<Self> {
        let mut outline = Self::default();
        outline.add_code_lines(tokens.clone());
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

    fn add_code_lines(&mut self, tokens: TokenStream) {
        let mut tokens = tokens.into_iter();
        while let Some(token) = tokens.next() {
            let (start, end) = (token.span().start(), token.span().end());
            match token {
                // A doc comment becomes an attribute whose `#` spans the whole comment.
                TokenTree::Punct(mark) if mark.as_char() == '#' && mark.span().byte_range().len() > 1 => {
                    tokens.find(|token| matches!(token, TokenTree::Group(_)));
                }
                TokenTree::Group(group) => {
                    self.code_lines.extend([start.line, end.line]);
                    self.add_code_lines(group.stream());
                }
                _ => self.code_lines.extend(start.line..=end.line),
            }
        }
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
        self.uses.push(Use { name, path: [parents, last.as_slice()].concat().join("::") });
    }

    fn add_test(&mut self, span: Span) {
        let lines = span.start().line..=span.end().line;
        self.code_lines.retain(|line| !lines.contains(line));
        self.tests.push(span.byte_range());
    }

    fn add_table(&mut self, value: &Expr) {
        match value {
            Expr::Reference(reference) => self.add_table(&reference.expr),
            Expr::Array(array) => {
                let span = array.bracket_token.span.join();
                let rows = span.start().line + 1..=span.end().line;
                self.code_lines.retain(|line| !rows.contains(line));
            }
            _ => {}
        }
    }

    fn add_function(&mut self, signature: &Signature, end: Span, dictated: bool) {
        let line = signature.fn_token.span.start().line;
        let mut parameters = 0;
        for input in &signature.inputs {
            parameters += if let FnArg::Typed(typed) = input { bindings(&typed.pat) } else { 1 };
        }
        let name = signature.ident.to_string();
        let lines = self.code_lines.range(line..=end.end().line).count();
        self.functions.push(Function { name, line, lines, parameters, dictated });
    }

    /// Measures the functions in a macro, whose tokens need not be valid Rust.
    fn add_functions_in(&mut self, tokens: TokenStream) {
        let tokens: Vec<TokenTree> = tokens.into_iter().collect();
        for (index, token) in tokens.iter().enumerate() {
            match token {
                TokenTree::Group(group) => self.add_functions_in(group.stream()),
                TokenTree::Ident(word) if word == "fn" => {
                    self.functions.extend(macro_function(&tokens[index..], &self.code_lines))
                }
                _ => {}
            }
        }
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
            return self.add_test(item.span());
        }
        match item {
            Item::Struct(item) => self.types.extend([item.ident.to_string()]),
            Item::Enum(item) => self.types.extend([item.ident.to_string()]),
            Item::Use(item) => self.add_uses(&[], &item.tree),
            Item::Const(item) => self.add_table(&item.expr),
            Item::Static(item) => self.add_table(&item.expr),
            _ => {}
        }
        visit::visit_item(self, item);
    }

    fn visit_item_impl(&mut self, item: &ItemImpl) {
        if let (None, Type::Path(own)) = (&item.trait_, &*item.self_ty) {
            self.extended_types.extend(own.path.segments.last().map(|last| last.ident.to_string()));
        }
        let outer = std::mem::replace(&mut self.is_in_trait_impl, item.trait_.is_some());
        visit::visit_item_impl(self, item);
        self.is_in_trait_impl = outer;
    }

    fn visit_impl_item_const(&mut self, item: &syn::ImplItemConst) {
        self.add_table(&item.expr);
    }

    fn visit_item_fn(&mut self, function: &ItemFn) {
        self.add_function(&function.sig, function.block.brace_token.span.close(), false);
        visit::visit_item_fn(self, function);
    }

    fn visit_impl_item_fn(&mut self, function: &ImplItemFn) {
        if is_test(&function.attrs) {
            return self.add_test(function.span());
        }
        self.add_function(&function.sig, function.block.brace_token.span.close(), self.is_in_trait_impl);
        visit::visit_impl_item_fn(self, function);
    }

    fn visit_trait_item_fn(&mut self, function: &TraitItemFn) {
        self.add_function(&function.sig, function.span(), false);
        visit::visit_trait_item_fn(self, function);
    }

    fn visit_macro(&mut self, call: &Macro) {
        self.add_functions_in(call.tokens.clone());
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
    let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}

/// A tuple that is taken apart counts by its members: it hides as many parameters.
fn bindings(pattern: &Pat) -> usize {
    if let Pat::Tuple(tuple) = pattern { tuple.elems.iter().map(bindings).sum() } else { 1 }
}

/// The function that these tokens begin with. Its parameters are counted by their colons.
fn macro_function(tokens: &[TokenTree], code_lines: &BTreeSet<usize>) -> Option<Function> {
    let group = |delimiter| {
        tokens.iter().find_map(|token| match token {
            TokenTree::Group(group) if group.delimiter() == delimiter => Some(group),
            _ => None,
        })
    };
    // `fn(u8)` is a type.
    let name = tokens.get(1).filter(|name| !matches!(name, TokenTree::Group(_)))?.to_string();
    let line = tokens[0].span().start().line;
    let lines = code_lines.range(line..=group(Delimiter::Brace)?.span().end().line).count();
    let list = group(Delimiter::Parenthesis)?.stream().to_string().replace("::", "");
    let parameters = list.matches(':').count() + find_words(&list, "self").count();
    Some(Function { name, line, lines, parameters, dictated: false })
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
    text.split('\n').map(|line| " ".repeat(line.len())).collect::<Vec<_>>().join("\n")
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
        assert_eq!(code.split_whitespace().collect::<Vec<_>>(), ["let", "a", "=", ";", "f(", ",", ",", "/", ");"]);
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
        assert_eq!(["fn a", "fn b", "fn c", "fn d"].map(|name| kept.contains(name)), [true, false, false, true]);
        assert_eq!(outline(source).code_lines, [1, 6, 9, 10].into());
        assert_eq!(outline("#[cfg(test)]\nmod world;\nmod other;\n").test_modules, ["world"]);
    }

    #[test]
    fn functions_are_measured_from_fn_to_brace() {
        let source = "fn a<T: Fn(u8, u8) -> u8>(&self, b: (u8, u8), c: Map<K, V>,) -> u8\nwhere T: X {\n  { }\n}\n";
        let expected = Function { name: "a".into(), line: 1, lines: 4, parameters: 3, dictated: false };
        assert_eq!(outline(source).functions, [expected]);
    }

    #[test]
    fn blank_lines_and_comments_are_free_but_strings_are_not() {
        let source = "//! A.\n/// B.\n#[inline]\nfn a() {\n\n// C.\n/* D\n*/\n\"one\n// two\nthree\"\n} // E.\n";
        assert_eq!(outline(source).code_lines, [3, 4, 9, 10, 11, 12].into());
        assert_eq!(outline(source).functions[0].lines, 5);
    }

    #[test]
    fn functions_in_macros_are_measured_too() {
        let source = "macro_rules! m { ($t:ty) => {\nimpl $t { fn a(&self, b: $crate::B, c: fn(u8)) {\n}\n} } }";
        let expected = Function { name: "a".into(), line: 2, lines: 2, parameters: 3, dictated: false };
        assert_eq!(outline(source).functions, [expected]);
    }

    #[test]
    fn a_tuple_counts_by_its_members() {
        let count = |source: &str| outline(source).functions[0].parameters;
        assert_eq!(count("fn a(&self, (b, (c, d)): (u8, (u8, u8)), e: (u8, u8)) {}"), 5);
        assert_eq!(count("fn a(\n    (b, _): (Map<K, V>, u8),\n) {}"), 2);
    }

    #[test]
    fn only_trait_implementations_are_exempt_from_the_parameter_limit() {
        let source = "trait T {\n fn a(&self);\n}\nimpl T for S {\n fn a(&self) {}\n}\nimpl<F: for<'x> G<'x>> S<F> {\n fn b() {}\n}\n";
        let dictated: Vec<bool> = outline(source).functions.iter().map(|function| function.dictated).collect();
        assert_eq!(dictated, [false, true, false]);
    }

    #[test]
    fn rows_of_a_table_are_not_counted() {
        let source =
            "pub const A: [(u8, u8); 3] = [\n(1, 1),\n(2, 2),\n];\nconst fn f() {\n}\nstatic B: &[u8] = &[\n1,\n];\n";
        assert_eq!(outline(source).code_lines, [1, 5, 6, 7].into());
    }

    #[test]
    fn a_search_matches_only_whole_words() {
        assert_eq!(find_words("HashMap MyHashMap HashMaps fs::read std::fs::x offs::y", "HashMap").count(), 1);
        assert_eq!(find_words("fs::read std::fs::x offs::y", "fs::").count(), 2);
    }
}
