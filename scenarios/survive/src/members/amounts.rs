//! Compares how much of one harm the two versions show.

/// A stop may meet this many more requests or messages by chance.
const IN_FLIGHT: u64 = 3;

/// Whether the `new` amount of some harm is more than chance could make of the `old` one.
pub(super) fn exceeds(new: u64, old: u64) -> bool {
    new > if old == 0 { 0 } else { 2 * old + IN_FLIGHT }
}
