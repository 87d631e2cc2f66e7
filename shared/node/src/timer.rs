//! A one-shot kernel timer, precise to the microsecond. The timeout of epoll has only whole milliseconds.

use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create, timerfd_settime,
};
use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsRawFd, RawFd};
use wire::Nanos;

#[derive(Debug)]
pub(crate) struct Timer(File);

impl Timer {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self(timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::CLOEXEC)?.into()))
    }

    /// The descriptor that becomes readable when the timer expires.
    pub(crate) fn descriptor(&self) -> RawFd {
        self.0.as_raw_fd()
    }

    /// Makes the timer expire after `delay`, which must not be zero, and cancels any earlier setting.
    pub(crate) fn set(&self, delay: Nanos) -> io::Result<()> {
        let it_value = Timespec {
            tv_sec: (delay.0 / Nanos::SECOND.0).cast_signed(),
            tv_nsec: (delay.0 % Nanos::SECOND.0).cast_signed(),
        };
        let once = Itimerspec { it_interval: Timespec { tv_sec: 0, tv_nsec: 0 }, it_value };
        timerfd_settime(&self.0, TimerfdTimerFlags::empty(), &once)?;
        Ok(())
    }

    /// Blocks until the timer expires. Another thread can postpone that without waking this one.
    pub(crate) fn wait(&self) -> io::Result<()> {
        (&self.0).read_exact(&mut [0; size_of::<u64>()])
    }
}
