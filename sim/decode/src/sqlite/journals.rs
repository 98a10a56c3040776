//! The write-ahead log and the rollback journal.

use super::number;

/// With its last bit set, checksums are over big-endian words.
const LOG_MAGIC: u32 = 0x377F_0682;
const LOG_VERSION: u32 = 3_007_000;
const LOG_HEADER: usize = 32;
const FRAME_HEADER: usize = 24;
const JOURNAL_MAGIC: [u8; 8] = [0xD9, 0xD5, 0x05, 0xF9, 0x20, 0xA1, 0x63, 0xD7];

pub(super) fn is_page_size(size: usize) -> bool {
    size.is_power_of_two() && (512..=1 << 16).contains(&size)
}

fn checksum(mut sums: [u32; 2], bytes: &[u8], is_big_endian: bool) -> [u32; 2] {
    let word =
        |bytes: [u8; 4]| if is_big_endian { u32::from_be_bytes(bytes) } else { u32::from_le_bytes(bytes) };
    for [a, b, c, d, e, f, g, h] in bytes.as_chunks().0.iter().copied() {
        sums[0] = sums[0].wrapping_add(word([a, b, c, d])).wrapping_add(sums[1]);
        sums[1] = sums[1].wrapping_add(word([e, f, g, h])).wrapping_add(sums[0]);
    }
    sums
}

fn stored(words: &[u32]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_be_bytes()).collect()
}

/// Puts `page` in its place, if the file has that.
fn set_page(main: &mut [u8], number: usize, page: &[u8]) {
    let place = number.checked_sub(1).and_then(|index| main.get_mut(index * page.len()..number * page.len()));
    place.into_iter().for_each(|place| place.copy_from_slice(page));
}

/// Adds the commits of `log` to `main`.
pub(super) fn apply(main: &mut Vec<u8>, log: &[u8]) -> Option<()> {
    let (header, frames) = log.split_at_checked(LOG_HEADER)?;
    let (is_big_endian, size) =
        (header[3] & 1 == 1, number(header, 8, 4).filter(|size| is_page_size(*size))?);
    let (mut sums, mut open) = (checksum([0; 2], &header[..24], is_big_endian), Vec::new());
    let most = main.len() + log.len() + (1 << 30);
    for frame in frames.chunks_exact(FRAME_HEADER + size) {
        let (head, page) = frame.split_at(FRAME_HEADER);
        sums = checksum(checksum(sums, &head[..8], is_big_endian), page, is_big_endian);
        if head[8..16] != header[16..24] || head[16..] != stored(&sums) {
            break;
        }
        open.push((number(head, 0, 4)?, page));
        let length = number(head, 4, 4)? * size;
        if (1..most).contains(&length) {
            main.resize(length, 0);
            open.drain(..).for_each(|(number, page)| set_page(main, number, page));
        }
    }
    Some(())
}

/// A write-ahead log with one commit, which writes the first `page`. `pages` is the database's size.
pub fn log_of_first_page(page: &[u8], pages: u32, salt: u32) -> Vec<u8> {
    let header = stored(&[LOG_MAGIC, LOG_VERSION, page.len() as u32, 0, salt, !salt]);
    let (first, head) = (checksum([0; 2], &header, false), stored(&[1, pages]));
    let second = checksum(checksum(first, &head, false), page, false);
    [&header, &stored(&first), &head, &header[16..], &stored(&second), page].concat()
}

/// Takes the unfinished commit of `journal` out of `main`.
pub(super) fn roll_back(main: &mut Vec<u8>, journal: &[u8]) -> Option<()> {
    let size =
        number(journal, 24, 4).filter(|size| journal.starts_with(&JOURNAL_MAGIC) && is_page_size(*size))?;
    let (sector, mut at) = (number(journal, 20, 4).filter(|sector| *sector >= 32)?, 0);
    main.truncate(number(journal, 16, 4)? * size);
    while journal.get(at..)?.starts_with(&JOURNAL_MAGIC) {
        let (count, nonce) = (number(journal, at + 8, 4)?, number(journal, at + 12, 4)?);
        at += sector;
        for record in journal.get(at..)?.chunks_exact(size + 8).take(count) {
            let page = &record[4..4 + size];
            let sum: usize =
                page[1..].iter().rev().skip(199).step_by(200).map(|byte| usize::from(*byte)).sum();
            (number(record, 4 + size, 4)? == (nonce + sum) & 0xFFFF_FFFF).then_some(())?;
            set_page(main, number(record, 0, 4)?, page);
            at += record.len();
        }
        at = at.next_multiple_of(sector);
    }
    Some(())
}
