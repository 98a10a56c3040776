//! The `hogwash` binary: the command line for unmodified programs and, with the default features, the image-resizing service.

#[cfg(feature = "image-service")]
mod allocator;

use std::process::ExitCode;

#[cfg(feature = "image-service")]
#[global_allocator]
static ALLOCATOR: allocator::Mimalloc = allocator::Mimalloc;

#[cfg(not(feature = "image-service"))]
fn main() -> ExitCode {
    hogwash::main(programs::Alone)
}

#[cfg(feature = "image-service")]
fn main() -> ExitCode {
    #[cfg(not(live))]
    allocator::keep_memory();
    #[cfg(all(live, target_os = "linux"))]
    allocator::refuse_huge_pages();
    silence_contained_panics();
    hogwash::main_serving(system::ImageStack, &system::SERVED)
}

/// Panics of a codec on malformed images are caught, answered and counted, so their messages are suppressed.
#[cfg(feature = "image-service")]
fn silence_contained_panics() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        if !system::resize::panic_is_contained() {
            before(info);
        }
    }));
}
