//! Malformed pictures: seeded mutations of valid ones, which are drawn here.

use crate::pictures::{bmp, one_of_each};
use hogwash_system::resize::{Limits, Request, resize};
use sim::rng::Stream;

/// Sizes, counts and offsets are mostly within this many bytes of a file's start or end.
const HEAD_BYTES: usize = 128;
/// What a length or a count is most likely to mishandle.
const EDGES: [u8; 5] = [0, 1, 0x7f, 0x80, 0xff];

/// `each` mutations of a picture in each format, with names that say how to make them again.
pub(crate) fn malformed(each: u64) -> Vec<(String, Vec<u8>)> {
    let painted = bmp(40, 30, |x, y| [x as u8 * 6, y as u8 * 8, (x * y) as u8]);
    let lossy = Request::parse([("fmt", "webp"), ("q", "70")]).expect("a known format");
    let mut valid = one_of_each(1);
    valid.push(resize(&painted, &lossy, &Limits::default()).expect("a valid picture").bytes.to_vec());
    let mut all = Vec::new();
    for (number, picture) in valid.iter().enumerate() {
        for seed in 0..each {
            let name = format!("picture {number}, seed {seed}");
            let bytes = mutated(picture.clone(), &mut Stream::named(seed, &name));
            all.push((name, bytes));
        }
    }
    all
}

fn mutated(mut bytes: Vec<u8>, rng: &mut Stream) -> Vec<u8> {
    for _ in 0..rng.below(1..4) {
        let length = bytes.len();
        let mut below = |end: usize| rng.below(0..end as u64) as usize;
        let (anywhere, near) = (below(length), below(length.min(HEAD_BYTES)));
        let index = [anywhere, near, near, length - 1 - near][below(4)];
        let end = length.min(index + 1 + below(4));
        match below(6) {
            0 => bytes.truncate(index + 1),
            1 => bytes[index] ^= 1 << below(8),
            2 => bytes[index] = below(256) as u8,
            3 => drop(bytes.splice(index..index, bytes[index..end].to_vec())),
            _ => bytes[index..end].fill(EDGES[below(EDGES.len())]),
        }
    }
    bytes
}
