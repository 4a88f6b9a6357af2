import { readFileSync } from 'node:fs'
import type { ConnectionOptions, SecureContextOptions } from 'node:tls'
import { shellQuote } from '../../../kernel/index.js'
import { type ParsedArguments, UsageError } from '../../options.js'

const FILE_OPTIONS = ['cacert', 'cert', 'key']

export interface ClientTls
  extends Pick<SecureContextOptions, 'ca' | 'cert' | 'key' | 'allowPartialTrustChain'> {
  /** Whether to verify the server's certificate. */
  readonly rejectUnauthorized: boolean
  /** The name to expect in the certificate, instead of the host that the command connects to. */
  readonly servername?: string
}

/** Builds the TLS options for a command, reading the certificate and key files. The names of its options start with `prefix`. */
export function tlsOptions(args: ParsedArguments, prefix = ''): ClientTls {
  const [ca, cert, key] = FILE_OPTIONS.map(name => contentOf(args, prefix + name))
  if (key !== undefined && cert === undefined)
    throw new UsageError(`--${prefix}key requires --${prefix}cert, the matching certificate`)
  // As in curl, the --cert file may also contain the key.
  return {
    rejectUnauthorized: !args.has(`${prefix}insecure-ssl`),
    // As in curl, the --cacert file may contain an intermediate CA without its root.
    allowPartialTrustChain: true,
    ...(ca && { ca }),
    ...(cert && { cert, key: key ?? cert })
  }
}

/** Converts the options for an HTTPS request. The expected name is not sent with SNI, which does not allow an IP address (RFC 6066 §3). */
export async function httpsOptions({ servername, ...options }: ClientTls): Promise<ConnectionOptions> {
  if (servername === undefined) return options
  const { default: tls } = await import('node:tls')
  return {
    ...options,
    checkServerIdentity: (_, certificate) => tls.checkServerIdentity(servername, certificate)
  }
}

/** Returns the TLS options of a command as they would be typed into a shell, each with a leading space. */
export function formatTlsOptions(args: ParsedArguments): string {
  const files = FILE_OPTIONS.filter(name => args.text(name) !== undefined)
  const options = files.map(name => ` --${name} ${shellQuote(args.required(name))}`)
  return options.join('') + (args.has('insecure-ssl') ? ' -i' : '')
}

/** Explains a TLS error and suggests the option that fixes it. Returns undefined for any other error. */
export function describeTlsError(
  { code = '', message }: NodeJS.ErrnoException,
  url: URL
): string | undefined {
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return `the server's certificate is not valid for ${url.hostname}; set -S to a host name that is listed in the certificate (${message})`
  if (/^(UNABLE_TO_|SELF_SIGNED|DEPTH_ZERO)/.test(code))
    return "the server's certificate was issued by an unknown CA; specify the CA certificate with --cacert, or skip verification with -i"
  if (/CERTIFICATE_REQUIRED|HANDSHAKE_FAILURE/.test(code))
    return 'the server requires a client certificate; specify one with --cert and --key'
  if (code === 'ERR_SSL_WRONG_VERSION_NUMBER' || code === 'ERR_SSL_PACKET_LENGTH_TOO_LONG')
    return `${url.host} does not use TLS; try http://${url.host}`
  return undefined
}

function contentOf(args: ParsedArguments, name: string): Buffer | undefined {
  const file = args.text(name)
  if (file === undefined) return undefined
  try {
    return readFileSync(file)
  } catch (error) {
    throw new Error(`--${name}: ${(error as Error).message}`)
  }
}
