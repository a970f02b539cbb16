//! An attribute that keeps `#[async_trait]` methods over DataFusion's plans quick to compile.

use proc_macro::TokenStream;
use quote::{format_ident, quote};
use syn::visit_mut::VisitMut;
use syn::{Error, FnArg, ImplItem, ImplItemFn, ItemImpl, Lifetime, parse_macro_input, parse_quote};

/// Goes below `#[async_trait]` on an `impl` whose futures hold an `Expr`, a `LogicalPlan` or a
/// `SessionState`. It changes no behaviour.
///
/// `#[async_trait]` gives each method a `where` clause, and under such a clause rustc proves anew that the
/// future is `Send`. An `Expr` reaches the whole SQL syntax tree, so that takes some ten seconds for each
/// method. This attribute moves each body into an inherent method without the clause, where the proof is
/// cached. DataFusion does the same by hand (its pull request 24325).
#[proc_macro_attribute]
pub fn outline_futures(_arguments: TokenStream, item: TokenStream) -> TokenStream {
    let mut trait_impl = parse_macro_input!(item as ItemImpl);

    let outlined = match outline_methods(&mut trait_impl) {
        Ok(outlined) => outlined,
        Err(error) => return error.into_compile_error().into(),
    };

    let self_type = &trait_impl.self_ty;
    quote!(#trait_impl impl #self_type { #(#outlined)* }).into()
}

fn outline_methods(trait_impl: &mut ItemImpl) -> syn::Result<Vec<ImplItemFn>> {
    if !trait_impl.generics.params.is_empty() {
        return Err(Error::new_spanned(&trait_impl.generics, "a generic impl gains nothing from outlining"));
    }

    let mut outlined = Vec::new();
    for item in &mut trait_impl.items {
        if let ImplItem::Fn(method) = item
            && method.sig.generics.lifetimes().any(|param| param.lifetime.ident == "async_trait")
        {
            outlined.push(outline(method));
        }
    }

    if outlined.is_empty() {
        return Err(Error::new_spanned(&trait_impl.self_ty, "put #[outline_futures] below #[async_trait]"));
    }
    Ok(outlined)
}

/// Returns a copy of the method with one lifetime and no bounds, and makes the method call it.
fn outline(method: &mut ImplItemFn) -> ImplItemFn {
    let mut copy = method.clone();
    copy.sig.ident = format_ident!("outlined_{}", method.sig.ident);
    copy.sig.generics = parse_quote!(<'async_trait>);
    OneLifetime.visit_impl_item_fn_mut(&mut copy);

    let mut arguments = Vec::new();
    for (index, input) in method.sig.inputs.iter_mut().enumerate() {
        match input {
            FnArg::Receiver(receiver) => arguments.push(syn::Ident::from(receiver.self_token)),
            FnArg::Typed(typed) => {
                // The pattern may be `_`.
                let name = format_ident!("argument_{index}");
                *typed.pat = parse_quote!(#name);
                arguments.push(name);
            }
        }
    }

    let name = &copy.sig.ident;
    method.block = parse_quote!({ Self::#name(#(#arguments),*) });
    copy
}

/// Shortens `'life0`, `'life1`, … to `'async_trait`, which they all outlive.
struct OneLifetime;

impl VisitMut for OneLifetime {
    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        let name = lifetime.ident.to_string();
        if name.strip_prefix("life").is_some_and(|number| number.parse::<u32>().is_ok()) {
            *lifetime = parse_quote!('async_trait);
        }
    }
}
