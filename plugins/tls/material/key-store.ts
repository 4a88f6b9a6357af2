import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import type { pkcs12 } from 'node-forge'
import { reasonOf } from '../../../src/kernel/index.js'
import { type ConfiguredFile, UnusableFileError } from './configured-file.js'
import type { KeyPair } from './key-pair.js'

export interface KeyStoreFile extends ConfiguredFile {
  readonly password: string
  /** The alias of the key. If undefined, the first key is used. */
  readonly alias: string | undefined
}

type Forge = typeof import('node-forge')

/** Reads a key and its chain from a PKCS#12 file. Uses node-forge, because OpenSSL 3 rejects the ciphers of older files. */
export async function openKeyStore(file: KeyStoreFile, content: Buffer): Promise<KeyPair> {
  // Imported lazily: loading takes 20 ms, and most servers use no PKCS#12 file.
  const { default: forge } = await import('node-forge')
  const store = open(forge, file, content)
  const key = chooseKey(forge, store, file)
  const certificates = bagsOf(store, forge.pki.oids.certBag!).map(bag => certificateOf(forge, bag, file))
  const own = certificates.find(certificate => certificate.checkPrivateKey(key))
  if (own === undefined)
    throw new UnusableFileError(
      file,
      'contains no certificate that matches its key',
      'Recreate it with: openssl pkcs12 -export -inkey KEY -in CERTIFICATE -certfile CA -out FILE'
    )
  return { key, chain: issuersOf(own, certificates) }
}

function open(forge: Forge, file: KeyStoreFile, content: Buffer): pkcs12.Pkcs12Pfx {
  try {
    const bytes = forge.util.createBuffer(content.toString('binary'))
    return forge.pkcs12.pkcs12FromAsn1(forge.asn1.fromDer(bytes), false, file.password)
  } catch (error) {
    const reason = reasonOf(error)
    if (/password|MAC/i.test(reason))
      throw new UnusableFileError(
        file,
        'cannot be opened with the configured password',
        'Check server.ssl.key-store-password'
      )
    throw new UnusableFileError(
      file,
      `is not a valid PKCS#12 file: ${reason}`,
      'To convert a Java key store (JKS), run: keytool -importkeystore -srckeystore FILE -destkeystore FILE.p12 -deststoretype pkcs12'
    )
  }
}

function chooseKey(forge: Forge, store: pkcs12.Pkcs12Pfx, file: KeyStoreFile): KeyObject {
  const { pkcs8ShroudedKeyBag, keyBag } = forge.pki.oids
  const keys = [...bagsOf(store, pkcs8ShroudedKeyBag!), ...bagsOf(store, keyBag!)]
  const aliases = keys.map(bag => bag.attributes?.friendlyName?.[0] as string | undefined)
  const { alias } = file
  // Aliases are case-insensitive in Java.
  const index =
    alias === undefined ? 0 : aliases.findIndex(name => name?.toLowerCase() === alias.toLowerCase())
  const bag = keys[index]
  if (bag === undefined)
    throw new UnusableFileError(
      file,
      alias === undefined ? 'contains no private key' : `contains no private key named ${alias}`,
      `Check server.ssl.key-alias; available aliases: ${aliases.map(name => name ?? '(unnamed key)').join(', ') || 'none'}`
    )
  return keyOf(forge, bag)
}

/** node-forge returns keys that it cannot parse, such as EC keys, as raw ASN.1. */
function keyOf({ asn1, pki }: Forge, { key, asn1: found }: pkcs12.Bag): KeyObject {
  const info = key ? pki.wrapRsaPrivateKey(pki.privateKeyToAsn1(key)) : found
  return createPrivateKey({
    key: Buffer.from(asn1.toDer(info).getBytes(), 'binary'),
    format: 'der',
    type: 'pkcs8'
  })
}

function certificateOf({ asn1, pki }: Forge, bag: pkcs12.Bag, file: KeyStoreFile): X509Certificate {
  const found = bag.cert ? pki.certificateToAsn1(bag.cert) : bag.asn1
  try {
    return new X509Certificate(Buffer.from(asn1.toDer(found).getBytes(), 'binary'))
  } catch (error) {
    throw new UnusableFileError(
      file,
      `contains a certificate that cannot be parsed: ${reasonOf(error)}`,
      'Recreate the file'
    )
  }
}

function bagsOf(store: pkcs12.Pkcs12Pfx, bagType: string): readonly pkcs12.Bag[] {
  return store.getBags({ bagType })[bagType] ?? []
}

/** Builds the chain by following issuers from `own` as far as possible, because the certificates in a key store are unordered. */
function issuersOf(own: X509Certificate, all: readonly X509Certificate[]): readonly X509Certificate[] {
  const chain = [own]
  for (;;) {
    const last = chain.at(-1)!
    const next = all.find(other => !chain.includes(other) && last.checkIssued(other))
    if (next === undefined) return chain
    chain.push(next)
  }
}
