//! RSA with OAEP and SHA-1 (RFC 8017), in which MySQL wants a password that it hasn't cached.
//!
//! Nobody listens to a simulated login, so the padding isn't random, and the time isn't constant.

use super::passwords::xor;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha1::{Digest, Sha1};

const HASH_BYTES: usize = 20;
/// Where the modulus of 2048 bits or more begins in a public key's DER.
const MODULUS_AT: usize = 33;
/// The DER of the exponent 65537, which all keys of MySQL have.
const EXPONENT: &[u8] = &[2, 3, 1, 0, 1];

/// `message` for the owner of a public key. `None` if the key is of another kind, or too short.
pub(super) fn encrypt(pem: &str, message: &[u8]) -> Option<Vec<u8>> {
    let der = STANDARD.decode(pem.lines().filter(|line| !line.starts_with('-')).collect::<String>()).ok()?;
    let modulus = der.strip_suffix(EXPONENT)?.get(MODULUS_AT..)?;
    let zeros = modulus.len().checked_sub(message.len() + 2 * HASH_BYTES + 2)?;
    let seed = [0; HASH_BYTES];
    let block = masked(&[&Sha1::digest(b"")[..], &vec![0; zeros], &[1], message].concat(), &seed);
    Some(power(&[&[0], &masked(&seed, &block)[..], &block].concat(), modulus))
}

/// `bytes` under the mask that MGF1 makes of `seed`.
fn masked(bytes: &[u8], seed: &[u8]) -> Vec<u8> {
    let mask = (0_u32..).flat_map(|count| Sha1::digest([seed, &count.to_be_bytes()].concat()));
    xor(bytes, &mask.take(bytes.len()).collect::<Vec<u8>>())
}

/// `base` to the power of 65537. All numbers are big-endian, and of one length.
fn power(base: &[u8], modulus: &[u8]) -> Vec<u8> {
    let times = |one: &[u8], other: &[u8]| {
        let mut product = vec![0; modulus.len()];
        for is_set in other.iter().flat_map(|byte| (0..8).rev().map(move |bit| byte >> bit & 1 == 1)) {
            product = sum(&product, &product, modulus);
            if is_set {
                product = sum(&product, one, modulus);
            }
        }
        product
    };
    times(&(0..16).fold(base.to_vec(), |power, _| times(&power, &power)), base)
}

/// The sum of two numbers below `modulus`, reduced.
fn sum(one: &[u8], other: &[u8], modulus: &[u8]) -> Vec<u8> {
    let add = |bytes: &mut [u8], more: &[u8], sign: i16| {
        bytes.iter_mut().zip(more).rfold(0, |carry, (byte, more)| {
            let sum = i16::from(*byte) + sign * i16::from(*more) + carry;
            *byte = sum.to_le_bytes()[0];
            sum >> 8
        })
    };
    let mut sum = one.to_vec();
    if add(&mut sum, other, 1) > 0 || sum[..] >= *modulus {
        add(&mut sum, modulus, -1);
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_becomes_the_text_that_openssl_decrypts() {
        let key = "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEA0udBHkvs3pxNQxlyevYo\n\
            39G6Wkt3tYAB3ceOSvh6QK6FVA/DMX/49y+f7slrWWFTZEB6Jb59Mg7HQvdtTPb/\n\
            rQfj4PkJldOZ155+xQl2ynkUU6F5ue7/NQCazkJUET9En+BimAQESt+hKJPk5Oti\n\
            Sl4XhcoFaF8+13cXKAYORt/Cdwbj5Ln3lSpfPjiu4T7hSNSYPP3TsisYhEXXW2Yz\n\
            DOsqukjS3pGQCT4XGLmBHeI5YEwF/8MHMhhPD0JQqauNN69XcX2DFKqMKi3CFsRn\n\
            jg8TOeiU8ZXeRGnyjdZi2Ytf3qhGhFjsR4tZAxvTV2rUFPm+nWmrGpR9IQo1B6xs\n\
            iwIDAQAB";
        let text = encrypt(key, b"secret").unwrap();
        assert_eq!(STANDARD.encode(Sha1::digest(text)), "pgPF1do6RhXlgIzmsPOSBHhFdhQ=");
    }

    #[test]
    fn powers_are_those_of_python() {
        // pow(0x0123456789abcdef, 65537, 0xfffffffffffffff1)
        let (base, modulus) =
            (0x0123_4567_89ab_cdef_u64.to_be_bytes(), 0xffff_ffff_ffff_fff1_u64.to_be_bytes());
        assert_eq!(power(&base, &modulus), 0x6b56_08d9_8f7d_152e_u64.to_be_bytes());
    }
}
