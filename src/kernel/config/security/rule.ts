import type { Settings } from '../../settings.js'

/** A key that is set, with the value that counts. */
export interface Setting {
  /** The key in lower case, without separators and list index, so that all spellings are equal: `serversslclientauth`. */
  readonly id: string
  /** The key as it is written. */
  readonly key: string
  /** Placeholders are replaced, and the items of a list joined with commas. May be secret: no message shows it. */
  readonly value: string
}

/** What the node does with the settings that take effect. */
export interface Protection {
  readonly settings: Settings
  readonly hasGrpcTls: boolean
  readonly hasHttps: boolean
  readonly hasAccessControl: boolean
}

/** What follows from ignoring a setting. `text` continues a sentence that begins with the key, and says what to do. */
export interface Outcome {
  readonly action: 'refuse' | 'warn'
  readonly text: string
}

/** The first rule whose `keys` match the `id` of a setting decides. Undefined: the setting takes effect, or asks for nothing stricter. */
export interface Rule {
  readonly keys: RegExp
  judge(setting: Setting, protection: Protection): Outcome | undefined
}

/** Ignoring the setting would leave the node more open than was asked. */
export function refuse(text: string): Outcome {
  return { action: 'refuse', text }
}

/** The setting has no effect, and the node is as closed as was asked. */
export function warn(text: string): Outcome {
  return { action: 'warn', text }
}

export function isOff(value: string): boolean {
  return /^(|false|no|off|0|none|disabled)$/i.test(value)
}
