//! Adapts a user's service to the `Application` trait, through which the console starts each role.

use anyhow::Context;
use app::{Agenda, NoAgenda};
use cluster_console::Application;
use cluster_console::init::LayoutArgs;
use cluster_console::up::Welcome;
use engine_state::Replayer;
use launcher::{Shape, Transport};
use node::{Configuration, ConfigurationConflict, Dialect, Started};
use sessions::{Service, ServiceFrontend, ServiceMachine, schema_of};
use std::marker::PhantomData;
use std::path::{Path, PathBuf};

pub(crate) struct Hosted<S>(pub(crate) PhantomData<fn() -> S>);

impl<S: Service> Application for Hosted<S> {
    fn dialect(&self) -> Dialect {
        Dialect::plain(schema_of::<S>())
    }

    fn agenda(&self, _: &Configuration) -> Box<dyn Agenda> {
        Box::new(NoAgenda)
    }

    fn replayer(&self, configuration: &Configuration) -> Replayer {
        Replayer::of::<ServiceMachine<S>>((), configuration.cluster_id())
    }

    fn open_gateway(&self, started: &Started) -> anyhow::Result<Box<dyn node::Service>> {
        gateway::open(started, |started, _| ServiceFrontend::open(started))
    }

    fn open_engine(&self, started: &Started) -> anyhow::Result<Box<dyn node::Service>> {
        engine::open_machine::<ServiceMachine<S>>(started, ())
    }

    fn run_engine(&self, started: &Started) -> anyhow::Result<()> {
        engine::run_machine::<ServiceMachine<S>>(started, ())
    }

    fn run_follower(&self, Started { node, .. }: &Started) -> anyhow::Result<()> {
        Err(ConfigurationConflict(format!(
            "only an exchange has the role {}: remove node \"{}\"",
            node.role, node.name
        ))
        .into())
    }

    fn binaries(&self) -> anyhow::Result<PathBuf> {
        std::env::current_exe().context("cannot find the file of this program")
    }

    fn write_development(&self, path: &Path, data: &str) -> anyhow::Result<Configuration> {
        let layout =
            LayoutArgs { shape: Shape::Development, hosts: Vec::new(), transport: Transport::Multicast };
        crate::init::write(self.dialect(), &layout, data, path, None)
    }

    fn welcome(&self, _: &Configuration, _: &Path) -> Option<Welcome> {
        None
    }

    fn restore_warning(&self) -> &'static str {
        "Everything after that frame is lost, also requests that had a reply. The numbers of later publications will be used again."
    }
}
