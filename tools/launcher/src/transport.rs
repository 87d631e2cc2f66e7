//! The stream transport of a local cluster: multicast, unicast, or Aeron with a dedicated media driver.

#[cfg(feature = "aeron")]
use anyhow::Context;
#[cfg(feature = "aeron")]
use bus::aeron::MediaDriver;
use std::path::PathBuf;

/// The value of `--transport`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Transport {
    /// UDP multicast.
    #[default]
    Multicast,
    /// UDP to each member of a group.
    Unicast,
    /// Aeron over multicast.
    Aeron,
    /// Aeron's multi-destination cast.
    AeronUnicast,
}

/// The media driver, if the transport needs one. It must run before the cluster starts and until it has
/// stopped.
#[derive(Debug, Default)]
pub struct RunningTransport {
    #[cfg(feature = "aeron")]
    driver: Option<MediaDriver>,
}

impl Transport {
    /// The transport's name on the command line and in the configuration.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Multicast => "multicast",
            Self::Unicast => "unicast",
            Self::Aeron => "aeron",
            Self::AeronUnicast => "aeron-unicast",
        }
    }

    /// Whether the transport uses Aeron and so needs a media driver.
    #[must_use]
    pub const fn is_aeron(self) -> bool {
        matches!(self, Self::Aeron | Self::AeronUnicast)
    }

    /// Whether the transport needs multicast.
    #[must_use]
    pub const fn uses_multicast(self) -> bool {
        matches!(self, Self::Multicast | Self::Aeron)
    }

    /// Starts the Aeron media driver, if the transport needs one.
    #[cfg(feature = "aeron")]
    pub fn start(self) -> anyhow::Result<RunningTransport> {
        let driver = match self {
            Self::Multicast | Self::Unicast => None,
            Self::Aeron | Self::AeronUnicast => {
                let program = MediaDriver::find().map_err(anyhow::Error::msg)?;
                Some(MediaDriver::start(&program).context("cannot start a media driver")?)
            }
        };
        Ok(RunningTransport { driver })
    }

    /// Fails if the transport needs Aeron, which this build lacks. Other transports have nothing to start.
    #[cfg(not(feature = "aeron"))]
    pub fn start(self) -> anyhow::Result<RunningTransport> {
        anyhow::ensure!(
            !self.is_aeron(),
            "this program was built without Aeron: build it with `cargo build --release --bins --features aeron`"
        );
        Ok(RunningTransport::default())
    }
}

impl RunningTransport {
    /// The directory of the media driver, if there is one.
    #[must_use]
    pub fn driver_directory(&self) -> Option<PathBuf> {
        #[cfg(feature = "aeron")]
        let directory = self.driver.as_ref().map(|driver| driver.directory().to_owned());
        #[cfg(not(feature = "aeron"))]
        let directory = None;
        directory
    }
}
