import { realpathSync, statSync } from 'node:fs'
import { basename, dirname, resolve, sep } from 'node:path'
import {
  formatAddress,
  isOfAnotherUser,
  isSameHost,
  isWorldWritable,
  lookupAddresses,
  stripIpv6Brackets
} from '../../../kernel/index.js'
import type { LocalTls } from '../../../wire/index.js'
import { isReadableByOwnerOf, readChecked } from '../../endpoint/checked-read.js'
import {
  DEFAULT_HTTP_PORT,
  type EndpointFile,
  findEndpointFile,
  type NodeEndpoint
} from '../../endpoint/endpoint-file.js'
import { type OptionDefinition, type ParsedArguments, UsageError } from '../../options.js'
import { type AdminClientOptions, portOf } from './admin-client.js'
import { isThisMachine } from './this-machine.js'
import { type ClientTls, tlsOptions } from './tls-options.js'

type Connection = Pick<
  AdminClientOptions,
  | 'server'
  | 'grpcAddress'
  | 'tls'
  | 'grpcTls'
  | 'actuator'
  | 'token'
  | 'tokenFile'
  | 'isLocalNode'
  | 'unreachable'
>

/** The options of every command that calls a server. */
export const CONNECTION_OPTIONS: readonly OptionDefinition[] = [
  {
    flags: '-S, --server <url>',
    variable: 'MYELIN_SERVER',
    description:
      'URL of the server (default: the node that runs in the current directory, or else http://localhost:8024)'
  },
  { flags: '-s, --https', description: 'use HTTPS if -S is not given' },
  { flags: '-i, --insecure-ssl', description: "do not verify the server's certificate" },
  {
    flags: '--cacert <file>',
    variable: 'MYELIN_CACERT',
    description: 'CA certificates (PEM) to trust instead of the public CAs'
  },
  { flags: '--cert <file>', description: 'client certificate (PEM), for mutual TLS' },
  { flags: '--key <file>', description: 'private key (PEM) for --cert' },
  {
    flags: '-t, --access-token <token>',
    variable: 'MYELIN_TOKEN',
    description:
      'access token (default: the system token in the current directory, if the server is on this machine)'
  }
]

/** Where the system token is if no endpoint file names it. */
const DEFAULT_TOKEN_FILE = 'security/.token'

/**
 * Decides where a command connects to, and with which credentials. Options and their environment variables win. The rest comes from the
 * node that runs in `directory`, but only if the command is addressed to that node. If the command is meant for that node, and the
 * node has been killed, the connection is unreachable: its port, or the default one, may belong to another node. It is also unreachable
 * if the user's token would go to a port that an endpoint file names, and someone else may have written that file.
 */
export async function resolveConnection(
  args: ParsedArguments,
  directory: string | undefined
): Promise<Connection> {
  const file = directory === undefined ? undefined : findEndpointFile(directory)
  const explicit = args.text('server')
  const server = explicit ?? defaultServer(file?.endpoint, args.has('https'))
  if (!/^https?:\/\/[^/]/i.test(server) || !URL.canParse(server))
    throw new UsageError(
      `-S must have the form http://host:port, with an IPv6 address in brackets, not "${server}"`
    )
  const url = new URL(server)
  const given: Connection = {
    server,
    grpcAddress: args.text('grpc'),
    tls: tlsOptions(args),
    token: args.text('access-token')
  }
  if (directory === undefined) return given
  if (explicit === undefined && file?.isRunning === false)
    return {
      ...given,
      unreachable: `the node in this directory is not running, or is still starting: process ${file.endpoint.pid}, which wrote ${file.path}, has ended. Start the node, specify another one with -S, or delete that file`
    }
  if (file?.isRunning && (await leadsTo(url, file.endpoint))) {
    for (const port of [file.endpoint.grpc, file.endpoint.actuator])
      if (port && !(await isThisMachine(port.host)))
        throw new Error(`${file.path} names ${port.host}, which is not on this machine. Delete that file`)
    if (given.token === undefined || file.isOwn) return completeFrom(file, given, explicit === undefined)
    if (explicit !== undefined) return given
    if (portOf(url) === DEFAULT_HTTP_PORT) {
      // Without the file, the token would go to this port in plain text, so trusting the file's certificates exposes it no further.
      const { tls, grpcTls } = args.has('https') ? given : completeFrom(file, given, true)
      url.hostname = 'localhost'
      return { ...given, server: url.href.replace(/\/$/, ''), tls, grpcTls }
    }
    return {
      ...given,
      unreachable: `${file.path} is a copy, or was written by another user, so your token is not sent to ${server}, which it names. Specify the server with -S, or run the command without -t and MYELIN_TOKEN`
    }
  }
  if (explicit === undefined && file !== undefined)
    throw new Error(
      `${file.path} names ${url.host}, which is not on this machine. Specify the server with -S`
    )
  const tokenFile = resolve(directory, DEFAULT_TOKEN_FILE)
  const token = given.token === undefined ? firstLine(readDefaultTokenFile(directory)) : undefined
  return token !== undefined && (await isThisMachine(url.hostname)) ? { ...given, token, tokenFile } : given
}

function defaultServer(endpoint: NodeEndpoint | undefined, isHttps: boolean): string {
  const { host = 'localhost', port = DEFAULT_HTTP_PORT, contextPath = '', tls } = endpoint?.http ?? {}
  return `${isHttps || tls ? 'https' : 'http'}://${formatAddress(host, port)}${contextPath}`
}

/** Returns whether a URL is on this machine, and on the HTTP port of this endpoint. */
async function leadsTo(url: URL, { http }: NodeEndpoint): Promise<boolean> {
  if (portOf(url) !== http.port || !(await isThisMachine(url.hostname))) return false
  if (http.isWildcard) return true
  const [requested, bound] = await Promise.all([
    lookupAddresses(stripIpv6Brackets(url.hostname)),
    lookupAddresses(http.host)
  ])
  return requested.some(one => bound.some(other => isSameHost(one.address, other.address)))
}

/** Fills in what the user has left out. If the user has named a host, the certificate must be valid for that name. */
function completeFrom(file: EndpointFile, given: Connection, isDefaultServer: boolean): Connection {
  const { http, grpc, actuator, tokenFile } = file.endpoint
  const token = given.token === undefined && tokenFile ? firstLine(file.read(tokenFile)) : undefined
  const complete = (local: LocalTls | undefined, isDefaultHost: boolean): ClientTls => {
    if (local === undefined) return given.tls
    const [cert, key] = local.client
      ? [local.client.certificateFile, local.client.keyFile].map(file.read)
      : []
    return {
      ca: local.certificate,
      ...(isDefaultHost && { servername: local.serverName }),
      ...(cert && key && { cert, key }),
      ...given.tls
    }
  }
  return {
    ...given,
    isLocalNode: true,
    tls: complete(http.tls, isDefaultServer),
    grpcAddress: given.grpcAddress ?? (grpc && formatAddress(grpc.host, grpc.port)),
    grpcTls: complete(grpc?.tls, given.grpcAddress === undefined),
    actuator: actuator && {
      server: `${actuator.tls ? 'https' : 'http'}://${formatAddress(actuator.host, actuator.port)}`,
      tls: complete(actuator.tls, true)
    },
    ...(token !== undefined && { token, tokenFile })
  }
}

/**
 * Whoever can write to the directory could make the name lead to any file, so links are refused. Only `security` itself may lead to another
 * place in a private directory, as it does in the container image.
 */
function readDefaultTokenFile(directory: string): Buffer | undefined {
  const root = realpathSync(directory)
  const path = resolve(root, DEFAULT_TOKEN_FILE)
  const parent = statSync(directory)
  const isMovedWithin = (realPath: string) =>
    !isWorldWritable(parent) &&
    realPath.startsWith(root + sep) &&
    realPath === resolve(realpathSync(dirname(path)), basename(path))
  return readChecked(
    path,
    file =>
      (file.realPath === path || isMovedWithin(file.realPath)) &&
      file.stats.nlink === 1 &&
      !(isWorldWritable(parent) && isOfAnotherUser(file.stats)) &&
      isReadableByOwnerOf(parent, file)
  )?.content
}

function firstLine(content: Buffer | undefined): string | undefined {
  return content?.toString().split('\n')[0]?.trim() || undefined
}
