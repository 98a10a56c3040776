//! Opens and examines files in directories that only the machine has, without a hand-over. A link may lead elsewhere, so the
//! world answers for all paths with one.

use crate::linux::*;
use crate::{call, exec, own, page, raw, stat, turn};

const ENOENT: isize = -2;
const EACCES: isize = -13;
const AT_FDCWD: u64 = -100_i64 as u64;
const AT_SYMLINK_NOFOLLOW: u64 = 0x100;
const O_NOFOLLOW: u64 = 0o400_000;
const O_NOATIME: u64 = 0o1_000_000;
const O_PATH: u64 = 0o10_000_000;
const RESOLVE_NO_SYMLINKS: u64 = 4;

/// The result of a call on a path, if the machine's is right.
pub unsafe fn answer(number: i64, a: &[u64; 6]) -> Option<isize> {
    unsafe {
        match number {
            call::open => open(a[0], a[1]),
            call::openat => open(a[1], a[2]),
            call::stat => status(a[0], 0, call::fstat, |file| [file, a[1], 0, 0, 0, 0]),
            call::lstat => status(a[0], AT_SYMLINK_NOFOLLOW, call::fstat, |file| [file, a[1], 0, 0, 0, 0]),
            call::newfstatat => status(a[1], a[3], call::fstat, |file| [file, a[2], 0, 0, 0, 0]),
            call::statx => status(a[1], a[2], number, |file| {
                [file, c"".as_ptr() as u64, a[2] | AT_EMPTY_PATH, a[3], a[4], 0]
            }),
            _ => None,
        }
    }
}

/// Executes a call for the status of an open file, on `path`. `flags` are those of `fstatat`.
unsafe fn status(path: u64, flags: u64, number: i64, arguments: impl Fn(u64) -> [u64; 6]) -> Option<isize> {
    unsafe {
        if !is_machines(path) {
            return None;
        }
        let how = [
            if flags & AT_SYMLINK_NOFOLLOW == 0 { O_PATH } else { O_PATH | O_NOFOLLOW },
            0,
            RESOLVE_NO_SYMLINKS,
        ];
        let file = raw(
            call::openat2,
            [AT_FDCWD, on_host(path)?, &raw const how as u64, size_of_val(&how) as u64, 0, 0],
        );
        if file < 0 {
            // The world finds nothing in a folder that the host closes either, but asking it would take simulated time.
            return matches!(file, ENOENT | EACCES).then_some(ENOENT);
        }
        let a = arguments(file as u64);
        let result = raw(number, a);
        raw(call::close, [file as u64, 0, 0, 0, 0, 0]);
        Some(stat::level(number, &a, result))
    }
}

/// Opens a plain file for reading.
unsafe fn open(path: u64, flags: u64) -> Option<isize> {
    const KIND: u32 = 0o170_000;
    const PLAIN: u32 = 0o100_000;
    unsafe {
        if flags & O_CHANGES != 0 || !is_machines(path) || is_replaced(path as *const u8) {
            return None;
        }
        let mut found = [0_u64; 18];
        let to = &raw mut found as u64;
        let result = status(path, 0, call::fstat, |file| [file, to, 0, 0, 0, 0])?;
        if result != 0 {
            return Some(result);
        }
        let ([mode, owner], user) = (*((to + 24) as *const [u32; 2]), (*turn::slot()).ids[1]);
        let is_readable =
            user == 0 || user == owner || mode & 0o044 == 0o044 || (*page()).lower.image_length == 0;
        if mode & KIND != PLAIN || !is_readable {
            return None;
        }
        let descriptor = raw(call::open, [on_host(path)?, flags & !O_NOATIME, 0, 0, 0, 0]);
        if descriptor >= 0 {
            (*own()).set_machines(descriptor as u64, true);
        }
        // The world tells the host's refusals from the node's.
        (descriptor != EACCES).then_some(descriptor)
    }
}

/// Where the kernel finds `path`: in an image, below its folder.
unsafe fn on_host(path: u64) -> Option<u64> {
    unsafe {
        let (lower, whole) = (&(*page()).lower, (&raw mut (*turn::slot()).scratch).cast::<u8>());
        if lower.image_length == 0 {
            return Some(path);
        }
        let length = Some(exec::length(path as *const u8) + 1)
            .filter(|length| lower.image_length + length <= page::SCRATCH)?;
        core::ptr::copy_nonoverlapping(lower.image.as_ptr(), whole, lower.image_length);
        core::ptr::copy_nonoverlapping(path as *const u8, whole.add(lower.image_length), length);
        Some(whole as u64)
    }
}

/// The world has its own versions of Python's compiled files, and of a JVM's class archives other than the JDK's.
unsafe fn is_replaced(path: *const u8) -> bool {
    unsafe {
        let length = exec::length(path);
        let ends_with =
            |end| length.checked_sub(4).is_some_and(|stem| exec::begins_with(path.add(stem), end));
        let is_jdks = || (0..length).any(|at| exec::begins_with(path.add(at), b"/lib/server/classes"));
        ends_with(b".pyc") || (ends_with(b".jsa") || ends_with(b".aot")) && !is_jdks()
    }
}

/// Whether `path` is absolute, in a directory that the world doesn't simulate, and without `..`.
unsafe fn is_machines(path: u64) -> bool {
    let byte = |index: usize| unsafe { *(path as *const u8).add(index) };
    if path == 0 || byte(0) != b'/' || byte(1) == b'.' {
        return false;
    }
    let length = (1..).take_while(|index| !matches!(byte(*index), 0 | b'/')).count();
    let bit = page::answered_bit((1..=length).map(byte));
    let closed = unsafe { if (*turn::slot()).ids[1] == 0 { 0 } else { (*page()).lower.closed[bit / 64] } };
    if length == 0 || (unsafe { (*page()).answered[bit / 64] } | closed) >> (bit % 64) & 1 == 1 {
        return false;
    }
    // The world has the library of Antithesis's SDKs.
    let is = |name: &[u8]| name.iter().enumerate().all(|(index, own)| byte(index) == *own);
    if is(b"/lib/libvoidstar.so\0") || is(b"/usr/lib/libvoidstar.so\0") {
        return false;
    }
    let mut rest = (length + 1..).take_while(|index| byte(*index) != 0);
    !rest.any(|index| byte(index) == b'.' && byte(index - 1) == b'/' && byte(index + 1) == b'.')
}
