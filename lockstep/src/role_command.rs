//! The command of each role. Packages install links such as `lockstep-engine` to this program, which then
//! runs a node as that role's separate binary does. The prefix avoids a clash with the system's `logger`.

use cluster::Role;

const ROLES: [Role; 9] = [
    Role::Sequencer,
    Role::Engine,
    Role::Logger,
    Role::Gateway,
    Role::Supervisor,
    Role::Publisher,
    Role::Reporter,
    Role::Relay,
    Role::Web,
];

/// The role whose command has this name.
pub(crate) fn role_of(program_name: &str) -> Option<Role> {
    let name = program_name.strip_prefix("lockstep-")?;
    ROLES.into_iter().find(|role| role.name() == name)
}
