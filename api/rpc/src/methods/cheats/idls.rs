//! Methods that register and return Anchor IDLs.

use super::{address, apply, cheater, take_address};
use crate::{
    Chain, RpcError,
    idl::{Idl, registry::Versions},
    methods::{send::newest, write_with_context},
    params::Params,
    text::Writer,
};
use serde_json::Value;

/// `surfnet_registerIdl`
pub(in crate::methods) fn register_idl(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    cheater(chain)?;
    params.arity(1, 2)?;
    let idl = Idl::parse_strict(params.take(0)?)
        .map_err(|why| RpcError::invalid_params(format!("Invalid params: {why}.")))?;
    let program = address(idl.address())?;
    let bank = chain.bank(newest(chain));
    let slot = params.take::<Option<u64>>(1)?.unwrap_or(bank.slot().get());
    let mut versions = Versions::of(&*bank, &program)?;
    versions.insert(slot, idl);
    apply(chain, vec![versions.store(&*bank, &program, slot)?])
}

/// `surfnet_getActiveIdl`
pub(in crate::methods) fn get_active_idl(
    chain: &dyn Chain,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    cheater(chain)?;
    params.arity(1, 2)?;
    let program = take_address(&mut params, 0)?;
    let bank = chain.bank(newest(chain));
    let slot = params.take::<Option<u64>>(1)?.unwrap_or(bank.slot().get());
    let idl = Versions::of(&*bank, &program)?.active(slot).next().map(Idl::to_json);
    write_with_context(chain, slot, text, |text| text.json(&idl))
}
