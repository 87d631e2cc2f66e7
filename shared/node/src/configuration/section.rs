//! The macro with which the cluster and applications declare the tables of the configuration file.

/// Defines a TOML table whose keys are all optional. Defaults use the same notation as the configuration
/// file.
#[macro_export]
macro_rules! section {
    ($(#[$doc:meta])* $name:ident { $($(#[$key_doc:meta])* $key:ident: $type:ty $(= $default:literal)?,)* }) => {
        #[derive(Debug, serde::Deserialize)]
        #[serde(default)]
        $(#[$doc])*
        pub(crate) struct $name {
            $($(#[$key_doc])* pub(crate) $key: $type,)*
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($key: $crate::section!(@default $($default)?),)* }
            }
        }
    };
    (@default) => { Default::default() };
    (@default $written:literal) => {
        toml::Value::from($written).try_into().expect("defaults are constants, and every test that reads a configuration reads them")
    };
}
