import type { PropertyDeclaration, Settings } from '../../../src/kernel/index.js'

const PROPERTIES = [
  {
    name: 'myelin.s3.addressing-style',
    type: 'choice',
    choices: ['auto', 'path', 'virtual'],
    defaultText: "the profile's `s3.addressing_style`, or `auto`",
    doc: 'Where requests name the bucket: `virtual` puts it in the host name, and `path` in the path. `auto` uses the path if an endpoint is configured, and otherwise the host name.'
  },
  {
    name: 'myelin.s3.server-side-encryption',
    type: 'choice',
    choices: ['AES256', 'aws:kms', 'aws:kms:dsse'],
    defaultText: '`aws:kms` if `myelin.s3.kms-key-id` is set',
    protects: 'data',
    doc: "The server-side encryption that every upload asks for. Without it, the bucket's default applies."
  },
  {
    name: 'myelin.s3.kms-key-id',
    type: 'string',
    protects: 'data',
    doc: 'The ID, ARN or alias of the KMS key for server-side encryption.'
  }
] as const satisfies readonly PropertyDeclaration[]

export default PROPERTIES

export type S3Settings = Settings<(typeof PROPERTIES)[number]['name']>

/** The choices that differ between providers and buckets. */
export interface S3Options {
  readonly addressingStyle?: string | undefined
  readonly encryption?: string | undefined
  readonly kmsKeyId?: string | undefined
}

/** Throws if the properties contradict each other. */
export function readOptions(settings: S3Settings): S3Options {
  const kmsKeyId = settings.string('myelin.s3.kms-key-id') || undefined
  const encryption = settings.string('myelin.s3.server-side-encryption') || (kmsKeyId && 'aws:kms')
  if (kmsKeyId !== undefined && encryption === 'AES256')
    throw new Error(
      'myelin.s3.kms-key-id cannot be used with myelin.s3.server-side-encryption=AES256. Remove one of them'
    )
  return { addressingStyle: settings.string('myelin.s3.addressing-style') || undefined, encryption, kmsKeyId }
}
