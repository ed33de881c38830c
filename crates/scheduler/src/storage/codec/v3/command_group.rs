//! Declares a stored group of commands, of which some now have a place of their own in `Command`.

/// Like `frozen!` for an enum that `Command::$wrapper` holds in a box. The variants after `moved` follow the others in
/// the format, and each names the command that it stands for. `CommandV3` freezes those.
macro_rules! command_group {
    (
        enum $frozen:ident for $wrapper:ident($live:ident) {
            $($variant:ident { $($field:ident: $type:ty),* } $(except $added:ident)?,)*
        }
        moved { $($moved:ident $(($value:ident: $inner:ty))? $({ $($name:ident: $of:ty),* })? => $command:expr,)* }
        $(except $newer:pat)?
    ) => {
        $crate::storage::codec::frozen::stored_enum! {
            $frozen { $($variant { $($field: $type),* },)* $($moved $(($inner))? $({ $($name: $of),* })?,)* }
        }

        impl $frozen {
            pub(super) fn fits(live: &$live) -> bool {
                match live {
                    $($live::$variant { $($field,)* $($added)? } => {
                        $($crate::storage::codec::frozen::is_default($added) &&)? $(<$type as Frozen<_>>::fits($field))&&*
                    })*
                    $($newer => false,)?
                }
            }

            pub(super) fn freeze(live: &$live) -> Self {
                match live {
                    $($live::$variant { $($field,)* $($added)? } => {
                        $(assert!($crate::storage::codec::frozen::is_default($added), "{live:?} needs a newer format");)?
                        Self::$variant { $($field: Frozen::freeze($field)),* }
                    })*
                    $($newer => unreachable!("{live:?} needs a newer format than {}", stringify!($frozen)),)?
                }
            }

            pub(super) fn thaw(self) -> Command {
                match self {
                    $(Self::$variant { $($field),* } => {
                        Command::$wrapper(Box::new($live::$variant { $($field: $field.thaw(),)* $($added: Default::default())? }))
                    })*
                    $(Self::$moved $(($value))? $({ $($name),* })? => $command,)*
                }
            }
        }
    };
}

pub(super) use command_group;
