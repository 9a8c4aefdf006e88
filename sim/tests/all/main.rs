//! The world from outside. One binary for all of these tests, since each costs seconds to link.

mod clock_faults;
mod connections;
mod crash;
mod determinism;
mod disk_conformance;
mod disk_faults;
mod disk_model;
mod faults_together;
mod floods;
mod link_faults;
mod mail;
mod own_protection;
mod processor_faults;
mod quiesce;
mod quota;
mod recovery;
mod retirement;
mod ring;
mod ring_adversary;
mod ring_mail;
mod second_runtime;
mod store_acts;
mod store_first_open;
mod support;
mod sweep;
mod world;
