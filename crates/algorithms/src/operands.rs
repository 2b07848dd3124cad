//! Converts between Python's values and the typed inputs and outputs of operations.
//!
//! Each conversion names its Python type. `samyama._engine.gds.operations` is generated from those, so mypy checks every call.

use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_graph::Value;

use crate::adjacency::{Adjacency, Topology};
use crate::array::Array;

/// A value passed to or from Python. Lists map to tuples.
#[derive(Clone)]
pub enum Operand {
    Value(Value),
    Array(Arc<Array>),
    Adjacency(Arc<Adjacency>),
    List(Vec<Operand>),
}

/// An output that becomes a Python tuple. A `Vec` of numbers stays in the engine as an [`Array`].
pub type OutputList<T> = Box<[T]>;

pub trait FromOperand<'a>: Sized {
    fn python_type() -> String;
    fn from_operand(operand: &'a Operand) -> Option<Self>;
}

pub trait IntoOperand {
    fn python_type() -> String;
    fn into_operand(self) -> Operand;
}

impl Operand {
    /// # Errors
    /// The operand has the wrong type. That is a bug, because Python validates what users pass.
    pub fn read<'a, T: FromOperand<'a>>(&'a self, name: &str) -> Result<T, ExecError> {
        T::from_operand(self)
            .ok_or_else(|| ExecError::internal(format!("`{name}`: expected {}", T::python_type())))
    }
}

/// The input of an operation. [`input`] implements it.
pub trait OperationInput<'a>: Sized {
    const NAME: &'static str;
    /// Returns the name and the Python type of each field.
    fn fields() -> Vec<(&'static str, String)>;
    fn read(operands: &'a [Operand]) -> Result<Self, ExecError>;
}

macro_rules! input {
    (pub struct $name:ident<$a:lifetime> { $($(#[$doc:meta])* $field:ident: $type:ty,)+ }) => {
        pub struct $name<$a> { $($(#[$doc])* $field: $type,)+ }

        impl<$a> $crate::operands::OperationInput<$a> for $name<$a> {
            const NAME: &'static str = stringify!($name);

            fn fields() -> Vec<(&'static str, String)> {
                vec![$((stringify!($field), <$type as $crate::operands::FromOperand<$a>>::python_type())),+]
            }

            fn read(operands: &$a [$crate::operands::Operand]) -> Result<Self, samyama_exec::ExecError> {
                let [$($field),+] = operands else {
                    return Err(samyama_exec::ExecError::internal("wrong number of operands"));
                };
                Ok(Self { $($field: $field.read(stringify!($field))?),+ })
            }
        }
    };
}
pub(crate) use input;

macro_rules! from_operand {
    ($($type:ty, $python:literal, $pattern:pat => $value:expr;)*) => {$(
        impl<'a> FromOperand<'a> for $type {
            fn python_type() -> String {
                $python.into()
            }

            fn from_operand(operand: &'a Operand) -> Option<Self> {
                if let $pattern = operand { $value } else { None }
            }
        }
    )*};
}

from_operand! {
    bool, "bool", Operand::Value(Value::Boolean(flag)) => Some(*flag);
    i64, "int", Operand::Value(Value::Integer(number)) => Some(*number);
    usize, "int", Operand::Value(Value::Integer(count)) => usize::try_from(*count).ok();
    f64, "float", Operand::Value(value) => value.as_f64();
    &'a str, "str", Operand::Value(Value::String(string)) => Some(string);
    &'a Value, "object", Operand::Value(value) => Some(value);
    &'a Adjacency, "Array", Operand::Adjacency(adjacency) => Some(adjacency);
    &'a Array, "Array", Operand::Array(array) => Some(array);
    &'a [i64], "Array", Operand::Array(array) => if let Array::Integers(items) = &**array { Some(items) } else { None };
    &'a [f64], "Array", Operand::Array(array) => if let Array::Floats(items) = &**array { Some(items) } else { None };
    Topology<'a>, "tuple[Array, Array | None]", pair @ Operand::List(_) =>
        FromOperand::from_operand(pair).map(|(adjacency, weights)| Topology { adjacency, weights });
}

macro_rules! into_operand {
    ($($type:ty, $python:literal, $this:ident => $operand:expr;)*) => {$(
        impl IntoOperand for $type {
            fn python_type() -> String {
                $python.into()
            }

            fn into_operand(self) -> Operand {
                let $this = self;
                $operand
            }
        }
    )*};
}

into_operand! {
    bool, "bool", flag => Operand::Value(Value::Boolean(flag));
    usize, "int", count => Operand::Value(Value::Integer(count as i64));
    f64, "float", number => Operand::Value(Value::Float(number));
    Arc<str>, "str", string => Operand::Value(Value::String(string));
    Adjacency, "Array", adjacency => Operand::Adjacency(Arc::new(adjacency));
    Array, "Array", array => Operand::Array(Arc::new(array));
    Vec<i64>, "Array", items => Array::Integers(items).into_operand();
    Vec<f64>, "Array", items => Array::Floats(items).into_operand();
    Vec<u32>, "Array", positions => Array::Integers(positions.into_iter().map(i64::from).collect()).into_operand();
}

impl<'a, T: FromOperand<'a>> FromOperand<'a> for Option<T> {
    fn python_type() -> String {
        format!("{} | None", T::python_type())
    }

    fn from_operand(operand: &'a Operand) -> Option<Self> {
        if matches!(operand, Operand::Value(Value::Null)) {
            Some(None)
        } else {
            T::from_operand(operand).map(Some)
        }
    }
}

impl<T: IntoOperand> IntoOperand for Option<T> {
    fn python_type() -> String {
        format!("{} | None", T::python_type())
    }

    fn into_operand(self) -> Operand {
        self.map_or(Operand::Value(Value::Null), T::into_operand)
    }
}

impl<'a, T: FromOperand<'a>> FromOperand<'a> for Vec<T> {
    fn python_type() -> String {
        format!("tuple[{}, ...]", T::python_type())
    }

    fn from_operand(operand: &'a Operand) -> Option<Self> {
        if let Operand::List(items) = operand { items.iter().map(T::from_operand).collect() } else { None }
    }
}

impl<T: IntoOperand> IntoOperand for OutputList<T> {
    fn python_type() -> String {
        format!("tuple[{}, ...]", T::python_type())
    }

    fn into_operand(self) -> Operand {
        Operand::List(self.into_iter().map(T::into_operand).collect())
    }
}

macro_rules! tuple {
    ($($item:ident: $type:ident),+) => {
        impl<'a, $($type: FromOperand<'a>),+> FromOperand<'a> for ($($type),+) {
            fn python_type() -> String {
                format!("tuple[{}]", [$($type::python_type()),+].join(", "))
            }

            fn from_operand(operand: &'a Operand) -> Option<Self> {
                let Operand::List(items) = operand else { return None };
                let [$($item),+] = &items[..] else { return None };
                Some(($($type::from_operand($item)?),+))
            }
        }

        impl<$($type: IntoOperand),+> IntoOperand for ($($type),+) {
            fn python_type() -> String {
                format!("tuple[{}]", [$($type::python_type()),+].join(", "))
            }

            fn into_operand(self) -> Operand {
                let ($($item),+) = self;
                Operand::List(vec![$($item.into_operand()),+])
            }
        }
    };
}

tuple!(a: A, b: B);
tuple!(a: A, b: B, c: C);
tuple!(a: A, b: B, c: C, d: D);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operand_of_another_type_is_an_error_and_not_null() {
        let pair = (vec![1_i64], None::<f64>).into_operand();
        assert_eq!(pair.read::<(&[i64], Option<f64>)>("pair").unwrap(), (&[1][..], None));
        assert!(pair.read::<(Option<&[f64]>, Option<f64>)>("pair").is_err());
        let error = pair.read::<(&[i64], f64)>("pair").unwrap_err();
        assert!(error.message.contains("`pair`: expected tuple[Array, float]"));
        assert!(Operand::Value(Value::Integer(-1)).read::<usize>("count").is_err());
    }
}
