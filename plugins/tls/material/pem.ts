import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { reasonOf } from '../../../src/kernel/index.js'
import { type ConfiguredFile, UnusableFileError } from './configured-file.js'

const CERTIFICATE =
  /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[^-]+-----END (?:X509 |TRUSTED )?CERTIFICATE-----/g

/** Parses all certificates of a PEM file, in order. Throws `UnusableFileError` if there is none or one is malformed. */
export function parsePemCertificates(file: ConfiguredFile, content: Buffer): readonly X509Certificate[] {
  const blocks = content.toString('latin1').match(CERTIFICATE) ?? []
  if (blocks.length === 0)
    throw new UnusableFileError(
      file,
      'contains no PEM certificate (-----BEGIN CERTIFICATE-----)',
      `Check ${file.property}, or convert the file with: openssl x509 -inform der -in FILE -out FILE.pem`
    )
  return blocks.map((block, index) => {
    try {
      return new X509Certificate(block)
    } catch (error) {
      const which = blocks.length === 1 ? 'a certificate' : `a certificate (number ${index + 1})`
      throw new UnusableFileError(
        file,
        `contains ${which} that cannot be parsed: ${reasonOf(error)}`,
        'Replace the file with an intact copy'
      )
    }
  })
}

/** Parses a PEM private key in PKCS#8 format, or in the legacy RSA or EC format. */
export function parsePemKey(file: ConfiguredFile, content: Buffer): KeyObject {
  try {
    return createPrivateKey(content)
  } catch (error) {
    // Detect encryption from the file content, because the error varies with the Node.js version and the cipher.
    if (/ENCRYPTED/.test(content.toString('latin1')))
      throw new UnusableFileError(
        file,
        'is encrypted, and encrypted PEM keys are not supported',
        `Decrypt it into a file that only the server's user can read: openssl pkey -in ${file.path} -out server.key`
      )
    if (content.includes('PRIVATE KEY-----'))
      throw new UnusableFileError(
        file,
        `contains a private key that cannot be parsed: ${reasonOf(error)}`,
        'Replace the file with an intact copy'
      )
    throw new UnusableFileError(
      file,
      'contains no PEM private key (-----BEGIN PRIVATE KEY-----)',
      `Set ${file.property} to the key that matches the certificate`
    )
  }
}
