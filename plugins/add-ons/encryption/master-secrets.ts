import { hkdfSync, randomBytes } from 'node:crypto'

/** The name of the state's entry that holds the `Header`. */
export const HEADER = 'header'
export const KEY_BYTES = 32

/** Says which master secrets a context's keys are wrapped with. It is stored as `SALT:CHECK`, with further checks during a rotation. */
export interface Header {
  /** Never changes, because the ids of the keys depend on it. */
  readonly salt: string
  /** One for each secret, starting with the one for new keys. There is none if the context has only tombstones. */
  readonly checks: readonly string[]
}

/** Parses the stored header. If there is none, returns a new one without checks. */
export function parseHeader(text: string | undefined): Header {
  const [salt = randomBytes(16).toString('base64url'), ...checks] = text?.split(':') ?? []
  return { salt, checks }
}

export function formatHeader({ salt, checks }: Header): string {
  return [salt, ...checks].join(':')
}

/** The master secrets that this node has for one context: the current one, followed by the former ones. */
export class MasterSecrets {
  /** Identify the secrets, in their order, without revealing them. Unlike checks, they are the same in every context. */
  readonly fingerprints: readonly string[]

  constructor(private readonly secrets: readonly string[]) {
    this.fingerprints = secrets.map(secret => derive(secret, '', 'fingerprint').toString('base64url', 0, 16))
  }

  /** Returns the check of the secret with this fingerprint, or undefined if this node lacks it. Defaults to the current secret. */
  checkOf(salt: string, fingerprint = this.fingerprints[0]!): string | undefined {
    const secret = this.secrets[this.fingerprints.indexOf(fingerprint)]
    return secret && derive(secret, salt, 'check').toString('base64url')
  }

  /**
   * Returns the wrapping keys, starting with the one for new keys, or undefined if this node lacks a secret that the header names. It includes
   * the keys of the other secrets, because a rotation may advance between the reads of the header and of a subject's key.
   */
  wrappingKeysFor({ salt, checks }: Header): Buffer[] | undefined {
    const own = this.fingerprints.map(fingerprint => this.checkOf(salt, fingerprint))
    const named = checks.map(check => this.secrets[own.indexOf(check)])
    if (named.includes(undefined)) return undefined
    return [...new Set([...named, ...this.secrets])].map(secret => derive(secret!, salt, 'wrap'))
  }
}

function derive(secret: string, salt: string, purpose: string): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, salt, `myelin encryption ${purpose}`, KEY_BYTES))
}
