//! Makes a killed process's sockets close at once.
//!
//! Linux frees a process's memory before it closes its files, and freeing a few hundred megabytes takes tens of
//! milliseconds. Clients would wait that long before they could try another host. Memory is freed only by its last
//! user, however. So a *keeper* process shares the address space, holds no file but a pipe, and exits when that
//! pipe closes. The killed process then closes its files immediately, and the keeper frees the memory afterwards.
//!
//! If both are killed together, as the OOM killer does, the sockets close as late as they would without a keeper.

use std::ffi::{c_int, c_void};
use std::io::{self, PipeWriter};
use std::os::fd::AsRawFd;

/// The keeper's stack, in words of 16 bytes. It makes a few system calls, and runs no signal handler.
const STACK_WORDS: usize = 4 << 10;

/// The keeper process. Dropping this ends it.
#[derive(Debug)]
pub struct MemoryKeeper {
    /// `None` once the process has been reaped, after which the id may be another's.
    pid: Option<libc::pid_t>,
    _pipe: PipeWriter,
    _stack: Box<[u128]>,
}

impl MemoryKeeper {
    /// Starts the keeper. It appears as `memory-keeper` in process lists, with the command line and the resident
    /// size of this process, and ignores all signals but SIGKILL and SIGSTOP.
    ///
    /// # Errors
    /// The kernel is older than 5.9, or does not allow another process.
    pub fn start() -> io::Result<Self> {
        // Valgrind aborts a program that shares its memory with another process.
        if std::env::var("LD_PRELOAD").is_ok_and(|libraries| libraries.contains("vgpreload")) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        // Check that the kernel supports `close_range`, which the keeper needs.
        // SAFETY: no file descriptor has the number `u32::MAX`, so the call closes nothing.
        if unsafe { libc::syscall(libc::SYS_close_range, u32::MAX, u32::MAX, 0) } != 0 {
            return Err(io::Error::last_os_error());
        }
        let (reader, writer) = io::pipe()?;
        let mut stack = vec![0_u128; STACK_WORDS].into_boxed_slice();
        let descriptor = std::ptr::without_provenance_mut(reader.as_raw_fd().cast_unsigned() as usize);
        // SAFETY: the signal sets are plain data, for which zeros are valid. The keeper inherits the full mask, so no
        // handler of this process can run in it. Its stack is aligned, and `drop` frees it only after the keeper has
        // ended. `keep` touches no other memory of this process.
        let (pid, error) = unsafe {
            let (mut all, mut before) = (std::mem::zeroed(), std::mem::zeroed());
            libc::sigfillset(&raw mut all);
            libc::pthread_sigmask(libc::SIG_SETMASK, &raw const all, &raw mut before);
            let pid = libc::clone(keep, stack.as_mut_ptr_range().end.cast(), libc::CLONE_VM, descriptor);
            let error = io::Error::last_os_error();
            libc::pthread_sigmask(libc::SIG_SETMASK, &raw const before, std::ptr::null_mut());
            (pid, error)
        };
        if pid < 0 { Err(error) } else { Ok(Self { pid: Some(pid), _pipe: writer, _stack: stack }) }
    }

    /// Lets every other thread of the machine preempt the keeper. Freeing the memory otherwise holds a core for
    /// milliseconds at a time, just when the nodes that take over need it.
    ///
    /// # Errors
    /// The kernel refuses the scheduling policy.
    pub fn yield_to_others(&self) -> io::Result<()> {
        let Some(pid) = self.pid else { return Ok(()) };
        // SAFETY: the parameters are plain data, for which zeros are valid, and the call only reads them. The keeper has
        // not been reaped, so the id is still its own.
        let result = unsafe { libc::sched_setscheduler(pid, libc::SCHED_IDLE, &std::mem::zeroed()) };
        if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    }

    /// Whether the keeper has been killed. If so, this reaps it.
    pub fn has_ended(&mut self) -> bool {
        // SAFETY: the call writes to no memory. Only this value reaps the keeper, so the id is still its own.
        let has_ended = |pid: &mut libc::pid_t| unsafe {
            libc::waitpid(*pid, std::ptr::null_mut(), libc::__WCLONE | libc::WNOHANG) == *pid
        };
        self.pid.take_if(has_ended);
        self.pid.is_none()
    }
}

/// The keeper's main function. It shares the thread-local storage of the thread that started it, so it makes only
/// raw system calls that do not fail, and therefore never writes `errno`.
extern "C" fn keep(pipe: *mut c_void) -> c_int {
    let mut byte = 0_u8;
    // SAFETY: the keeper has its own copy of the file table and the working directory, so these calls change nothing
    // for the parent. The strings are static, and `byte` is on the keeper's stack.
    unsafe {
        // Move the pipe to descriptor 0, and close all others.
        if pipe.addr() != 0 {
            libc::syscall(libc::SYS_dup3, pipe.addr(), 0, 0);
        }
        libc::syscall(libc::SYS_close_range, 1, u32::MAX, 0);
        // Survive a SIGKILL for the parent's process group, and keep no file system busy.
        libc::syscall(libc::SYS_setpgid, 0, 0);
        libc::syscall(libc::SYS_chdir, c"/".as_ptr());
        libc::syscall(libc::SYS_prctl, libc::PR_SET_NAME, c"memory-keeper".as_ptr());
        libc::syscall(libc::SYS_read, 0, &raw mut byte, 1);
    }
    0
}

impl Drop for MemoryKeeper {
    fn drop(&mut self) {
        let Some(pid) = self.pid else { return };
        // SAFETY: the keeper sends no SIGCHLD and is invisible to an ordinary wait, so nobody else has reaped it, and
        // the id is still its own. The wait ends only when the keeper no longer uses its stack.
        unsafe {
            libc::kill(pid, libc::SIGKILL);
            while libc::waitpid(pid, std::ptr::null_mut(), libc::__WCLONE) < 0
                && io::Error::last_os_error().kind() == io::ErrorKind::Interrupted
            {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::path::Path;

    #[test]
    fn the_keeper_holds_no_file_open_and_ends_when_dropped() {
        let (reader, mut writer) = io::pipe().unwrap();
        let keeper = MemoryKeeper::start().unwrap();
        writer.write_all(b"last words").unwrap();
        drop(writer);
        assert_eq!(io::read_to_string(reader).unwrap(), "last words");
        let process = format!("/proc/{}", keeper.pid.unwrap());
        assert!(Path::new(&process).exists());
        drop(keeper);
        assert!(!Path::new(&process).exists());
    }

    #[test]
    fn a_keeper_that_yields_has_the_idle_policy() {
        let keeper = MemoryKeeper::start().unwrap();
        keeper.yield_to_others().unwrap();
        // SAFETY: the call only reads the policy of a process.
        assert_eq!(unsafe { libc::sched_getscheduler(keeper.pid.unwrap()) }, libc::SCHED_IDLE);
    }

    #[test]
    fn a_killed_keeper_is_noticed_and_leaves_no_zombie() {
        let mut keeper = MemoryKeeper::start().unwrap();
        let pid = keeper.pid.unwrap();
        assert!(!keeper.has_ended());
        // SAFETY: the keeper has not been reaped, so the id is its own.
        unsafe { libc::kill(pid, libc::SIGKILL) };
        while !keeper.has_ended() {
            std::thread::yield_now();
        }
        assert!(!Path::new(&format!("/proc/{pid}")).exists());
    }
}
