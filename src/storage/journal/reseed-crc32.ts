/** The CRC-32 polynomial. As in `zlib.crc32`, the highest bit of a number is the coefficient of x^0. */
const POLYNOMIAL = 0xedb88320
const X_TO_THE_8 = 0x0080_0000

/** Element n is x^(8 · 2^n) modulo the polynomial: the effect of 2^n zero bytes on a checksum. */
const ZERO_BYTE_POWERS = [X_TO_THE_8]
while (ZERO_BYTE_POWERS.length < 31)
  ZERO_BYTE_POWERS.push(multiply(ZERO_BYTE_POWERS.at(-1)!, ZERO_BYTE_POWERS.at(-1)!))

/**
 * Given `crc32(bytes, oldSeed)`, returns `crc32(bytes, newSeed)` without the bytes. A CRC is linear, so the two differ by the difference of
 * the seeds, advanced over `length` zero bytes. It takes about as long as the checksum of a kilobyte.
 */
export function reseedCrc32(crc: number, length: number, oldSeed: number, newSeed: number): number {
  let difference = oldSeed ^ newSeed
  for (let bit = 0; length >>> bit !== 0; bit++)
    if ((length >>> bit) & 1) difference = multiply(difference, ZERO_BYTE_POWERS[bit]!)
  return (crc ^ difference) >>> 0
}

/** Multiplies two polynomials over GF(2), modulo `POLYNOMIAL`. */
function multiply(a: number, b: number): number {
  let product = 0
  for (let rest = a | 0, term = b | 0; rest !== 0; rest <<= 1) {
    product ^= term & (rest >> 31)
    term = (term >>> 1) ^ (POLYNOMIAL & -(term & 1))
  }
  return product
}
