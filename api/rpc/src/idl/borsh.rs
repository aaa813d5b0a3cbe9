//! Decodes Borsh data by the types of an IDL. Zero-copy accounts have no padding, so they decode the same way.

use crate::idl::{DecodeError, Idl, VALUE_BYTES_MAX};
use anchor_lang_idl::types::{
    IdlArrayLen, IdlDefinedFields, IdlField, IdlGenericArg, IdlType, IdlTypeDefGeneric, IdlTypeDefTy,
};
use serde_json::{Map, Value};

/// The deepest nesting of types. It also ends types that contain themselves.
const DEPTH_MAX: usize = 64;
/// The memory that a value may take for each byte of its data, and besides. Empty structs take no data, so an array of
/// them would otherwise be free.
const BUDGET_PER_BYTE: usize = 2 << 10;
const BUDGET_MIN: usize = 64 << 10;
/// The cost of a value in a vector that grows by doubling, and of one field in a map's half-full node.
const VALUE_COST: usize = 2 * size_of::<Value>();
const FIELD_COST: usize = 2 * size_of::<String>();
/// The cost of a map's first node, which has room for eleven fields.
const OBJECT_COST: usize = 11 * (size_of::<String>() + size_of::<Value>());

/// The generic arguments of the type that is being decoded. They are written in terms of the enclosing scope.
#[derive(Clone, Copy, Default)]
struct Scope<'a> {
    parameters: &'a [IdlTypeDefGeneric],
    arguments: &'a [IdlGenericArg],
    outer: Option<&'a Scope<'a>>,
}

impl<'a> Scope<'a> {
    /// A parameter's argument, and the scope in which to read that argument.
    fn argument(&self, wanted: &str) -> Result<(&'a IdlGenericArg, &'a Self), DecodeError> {
        let is_wanted = |parameter: &IdlTypeDefGeneric| {
            let (IdlTypeDefGeneric::Type { name } | IdlTypeDefGeneric::Const { name, .. }) = parameter;
            name == wanted
        };
        let argument = self
            .parameters
            .iter()
            .position(is_wanted)
            .and_then(|index| self.arguments.get(index));
        argument.zip(self.outer).ok_or(DecodeError::UnknownType)
    }

    /// The value of a constant parameter.
    fn constant(&self, name: &str) -> Result<usize, DecodeError> {
        match self.argument(name)? {
            (IdlGenericArg::Const { value }, outer) => value.parse().or_else(|_| outer.constant(value)),
            (
                IdlGenericArg::Type {
                    ty: IdlType::Generic(name),
                },
                outer,
            ) => outer.constant(name),
            (IdlGenericArg::Type { .. }, _) => Err(DecodeError::UnknownType),
        }
    }
}

/// Reads values from the front of some data.
pub(crate) struct Decoder<'a> {
    idl: &'a Idl,
    data: &'a [u8],
    /// The bytes of memory that further values may take.
    budget: usize,
    depth: usize,
}

impl<'a> Decoder<'a> {
    pub(crate) fn new(idl: &'a Idl, data: &'a [u8]) -> Self {
        let budget = data
            .len()
            .saturating_mul(BUDGET_PER_BYTE)
            .clamp(BUDGET_MIN, VALUE_BYTES_MAX);
        Self {
            idl,
            data,
            budget,
            depth: 0,
        }
    }

    /// The data that has not been read.
    pub(crate) fn rest(&self) -> &'a [u8] {
        self.data
    }

    pub(crate) fn account(&mut self, type_name: &str) -> Result<Value, DecodeError> {
        self.defined(type_name, &[], &Scope::default())
    }

    pub(crate) fn arguments(&mut self, arguments: &[IdlField]) -> Result<Value, DecodeError> {
        self.object(
            arguments.iter().map(|field| (field.name.clone(), &field.ty)),
            &Scope::default(),
        )
    }

    fn spend(&mut self, bytes: usize) -> Result<(), DecodeError> {
        self.budget = self.budget.checked_sub(bytes).ok_or(DecodeError::TooLarge)?;
        Ok(())
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (bytes, rest) = self.data.split_first_chunk().ok_or(DecodeError::Truncated)?;
        self.data = rest;
        Ok(*bytes)
    }

    fn flag(&mut self) -> Result<bool, DecodeError> {
        match self.take()? {
            [0] => Ok(false),
            [1] => Ok(true),
            _ => Err(DecodeError::InvalidFlag),
        }
    }

    fn length(&mut self) -> Result<usize, DecodeError> {
        Ok(u32::from_le_bytes(self.take()?) as usize)
    }

    /// Bytes after their length.
    fn bytes(&mut self) -> Result<&'a [u8], DecodeError> {
        let length = self.length()?;
        let (bytes, rest) = self.data.split_at_checked(length).ok_or(DecodeError::Truncated)?;
        self.data = rest;
        // A byte that is not UTF-8 becomes a replacement character of three bytes.
        self.spend(length.saturating_mul(3))?;
        Ok(bytes)
    }

    fn text(&mut self, text: String) -> Result<Value, DecodeError> {
        self.spend(text.len())?;
        Ok(Value::String(text))
    }

    fn value(&mut self, ty: &IdlType, scope: &Scope<'_>) -> Result<Value, DecodeError> {
        if self.depth == DEPTH_MAX {
            return Err(DecodeError::TooLarge);
        }
        self.spend(VALUE_COST)?;
        self.depth += 1;
        let value = match ty {
            IdlType::Option(inner) => {
                if self.flag()? {
                    self.value(inner, scope)?
                } else {
                    Value::Null
                }
            }
            IdlType::Vec(item) => {
                let length = self.length()?;
                self.list(item, length, scope)?
            }
            IdlType::Array(item, IdlArrayLen::Value(length)) => self.list(item, *length, scope)?,
            IdlType::Array(item, IdlArrayLen::Generic(name)) => {
                self.spend(scope.parameters.len())?;
                self.list(item, scope.constant(name)?, scope)?
            }
            IdlType::Defined { name, generics } => self.defined(name, generics, scope)?,
            IdlType::Generic(name) => {
                self.spend(scope.parameters.len())?;
                let (IdlGenericArg::Type { ty }, outer) = scope.argument(name)? else {
                    return Err(DecodeError::UnknownType);
                };
                self.value(ty, outer)?
            }
            primitive => self.primitive(primitive)?,
        };
        self.depth -= 1;
        Ok(value)
    }

    fn primitive(&mut self, ty: &IdlType) -> Result<Value, DecodeError> {
        let text = match ty {
            IdlType::Bool => return Ok(self.flag()?.into()),
            IdlType::U8 => return Ok(u8::from_le_bytes(self.take()?).into()),
            IdlType::I8 => return Ok(i8::from_le_bytes(self.take()?).into()),
            IdlType::U16 => return Ok(u16::from_le_bytes(self.take()?).into()),
            IdlType::I16 => return Ok(i16::from_le_bytes(self.take()?).into()),
            IdlType::U32 => return Ok(u32::from_le_bytes(self.take()?).into()),
            IdlType::I32 => return Ok(i32::from_le_bytes(self.take()?).into()),
            IdlType::U64 => return Ok(u64::from_le_bytes(self.take()?).into()),
            IdlType::I64 => return Ok(i64::from_le_bytes(self.take()?).into()),
            IdlType::String => return Ok(String::from_utf8_lossy(self.bytes()?).into()),
            IdlType::Bytes => return Ok(format!("0x{}", hex::encode(self.bytes()?)).into()),
            IdlType::U128 => u128::from_le_bytes(self.take()?).to_string(),
            IdlType::I128 => i128::from_le_bytes(self.take()?).to_string(),
            IdlType::U256 | IdlType::I256 => hex::encode(self.take::<32>()?),
            IdlType::F32 => f32::from_le_bytes(self.take()?).to_string(),
            IdlType::F64 => f64::from_le_bytes(self.take()?).to_string(),
            IdlType::Pubkey => bs58::encode(self.take::<32>()?).into_string(),
            _ => return Err(DecodeError::UnknownType),
        };
        self.text(text)
    }

    fn list(&mut self, item: &IdlType, length: usize, scope: &Scope<'_>) -> Result<Value, DecodeError> {
        // The length is only a claim, so nothing is reserved for it.
        let mut items = Vec::new();
        for _ in 0..length {
            items.push(self.value(item, scope)?);
        }
        Ok(Value::Array(items))
    }

    fn defined(&mut self, name: &str, arguments: &[IdlGenericArg], outer: &Scope<'_>) -> Result<Value, DecodeError> {
        // Charging for the name bounds the time of the lookups too.
        self.spend(name.len())?;
        let definition = self.idl.definition(name)?;
        let scope = Scope {
            parameters: &definition.generics,
            arguments,
            outer: Some(outer),
        };
        match &definition.ty {
            IdlTypeDefTy::Struct { fields } => self.fields(fields.as_ref(), &scope),
            IdlTypeDefTy::Type { alias } => self.value(alias, &scope),
            IdlTypeDefTy::Enum { variants } => {
                let [index] = self.take()?;
                let variant = variants.get(usize::from(index)).ok_or(DecodeError::UnknownVariant)?;
                self.spend(OBJECT_COST + variant.name.len())?;
                let fields = self.fields(variant.fields.as_ref(), &scope)?;
                Ok(Value::Object(Map::from_iter([(variant.name.clone(), fields)])))
            }
        }
    }

    fn fields(&mut self, fields: Option<&IdlDefinedFields>, scope: &Scope<'_>) -> Result<Value, DecodeError> {
        match fields {
            None => Ok(Value::Null),
            Some(IdlDefinedFields::Named(fields)) => {
                self.object(fields.iter().map(|field| (field.name.clone(), &field.ty)), scope)
            }
            Some(IdlDefinedFields::Tuple(types)) => self.object(
                types
                    .iter()
                    .enumerate()
                    .map(|(index, ty)| (format!("field_{index}"), ty)),
                scope,
            ),
        }
    }

    fn object<'t>(
        &mut self,
        fields: impl Iterator<Item = (String, &'t IdlType)>,
        scope: &Scope<'_>,
    ) -> Result<Value, DecodeError> {
        self.spend(OBJECT_COST)?;
        let mut object = Map::new();
        for (name, ty) in fields {
            self.spend(FIELD_COST + name.len())?;
            object.insert(name, self.value(ty, scope)?);
        }
        Ok(Value::Object(object))
    }
}
