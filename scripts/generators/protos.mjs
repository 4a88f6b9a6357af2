import { execFile } from 'node:child_process'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { fromBinary, toBinary } from '@bufbuild/protobuf'
import {
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type
} from '@bufbuild/protobuf/wkt'

const run = promisify(execFile)
const repository = fileURLToPath(new URL('../..', import.meta.url))
const generated = 'src/wire/generated'

/** Generates the codecs, descriptors, field tables and rpc table in `src/wire/generated` from `proto/`. */
export async function outputs() {
  const directory = await mkdtemp(join(tmpdir(), 'myelin-protos-'))
  try {
    const files = await compile(directory)
    return [...(await codecs(directory)), descriptors(files), fieldTables(files), rpcTable(files)]
  } finally {
    await rm(directory, { recursive: true })
  }
}

async function codecs(directory) {
  await buf('generate', '-o', directory)
  const root = join(directory, generated)
  const entries = await readdir(root, { recursive: true, withFileTypes: true })
  const paths = entries.filter(entry => entry.isFile()).map(entry => join(entry.parentPath, entry.name))
  return Promise.all(
    paths.sort().map(async path => ({
      path: generated + path.slice(root.length),
      content: applyPatches(await readFile(path, 'utf8'), path)
    }))
  )
}

const patches = [
  {
    // ts-proto throws for integers beyond the safe range. Clients send Long.MAX_VALUE to mean "no limit", so clamp instead.
    marker: 'longToNumber(',
    from: /function longToNumber\(int64: \{ toString\(\): string \}\): number \{[\s\S]*?\n\}\n/,
    to: `function longToNumber(int64: bigint | string): number {
  const num = globalThis.Number(int64);
  return globalThis.Math.max(
    globalThis.Number.MIN_SAFE_INTEGER,
    globalThis.Math.min(globalThis.Number.MAX_SAFE_INTEGER, num),
  );
}
`
  },
  {
    // ts-proto silently ends the message at a zero tag or an unexpected end-group tag. Throw instead.
    marker: 'const tag = reader.uint32();',
    from: /if \(\(tag & 7\) === 4 \|\| tag === 0\) \{\n(\s*)break;/g,
    to: 'if ((tag & 7) === 4 || tag >>> 3 === 0) {\n$1throw new globalThis.Error("unexpected tag");'
  },
  {
    // ts-proto accepts an embedded message whose last field overruns its length. Throw instead.
    marker: 'const tag = reader.uint32();',
    from: /\n( *)return message;\n( *)\} finally \{/g,
    to: '\n$1if (reader.pos !== end) {\n$1  throw new globalThis.Error("a field extends past the end of its message");\n$1}\n$1return message;\n$2} finally {'
  }
]

/** Patches the ts-proto codecs so that they accept and reject the same messages as the scanners in `src/wire`. */
function applyPatches(source, path) {
  return patches.reduce((text, { marker, from, to }) => {
    if (!text.includes(marker)) return text
    const changed = text.replace(from, to)
    if (changed === text)
      throw new Error(`${path}: the output of ts-proto has changed; update the patches in ${import.meta.url}`)
    return changed
  }, source)
}

async function compile(directory) {
  const image = join(directory, 'image.binpb')
  await buf('build', '-o', image, '--as-file-descriptor-set', '--exclude-source-info')
  const { file } = fromBinary(FileDescriptorSetSchema, await readFile(image))
  return file.toSorted((left, right) => (left.name < right.name ? -1 : 1))
}

/** Generates the descriptor of each proto file and the symbols that it defines, for gRPC reflection. */
function descriptors(files) {
  const entries = files.map(proto => {
    const base64 = Buffer.from(toBinary(FileDescriptorProtoSchema, proto)).toString('base64')
    const fields = [
      `    name: '${proto.name}'`,
      `    dependencies: [${proto.dependency.map(name => `'${name}'`).join(', ')}]`,
      `    symbols: [\n${symbolsOf(proto)
        .map(name => `      '${name}'`)
        .join(',\n')}\n    ]`,
      `    base64:\n      '${base64}'`
    ]
    return `  {\n${fields.join(',\n')}\n  }`
  })
  const content = [
    '// Generated from proto/ by scripts/generators/protos.mjs.',
    '',
    'export interface FileDescriptor {',
    '  readonly name: string',
    '  readonly dependencies: readonly string[]',
    '  /** Fully qualified services, methods, messages and enums. */',
    '  readonly symbols: readonly string[]',
    '  /** A serialized google.protobuf.FileDescriptorProto. */',
    '  readonly base64: string',
    '}',
    '',
    'export const fileDescriptors: readonly FileDescriptor[] = [',
    entries.join(',\n'),
    ']',
    ''
  ].join('\n')
  return { path: `${generated}/descriptors.ts`, content }
}

function symbolsOf(file) {
  const names = []
  const visit = (prefix, message) => {
    const name = `${prefix}.${message.name}`
    names.push(name)
    for (const nested of message.nestedType) if (!nested.options?.mapEntry) visit(name, nested)
    for (const nested of message.enumType) names.push(`${name}.${nested.name}`)
  }
  for (const service of file.service) {
    const name = `${file.package}.${service.name}`
    names.push(name, ...service.method.map(method => `${name}.${method.name}`))
  }
  for (const message of file.messageType) visit(file.package, message)
  for (const enumeration of file.enumType) names.push(`${file.package}.${enumeration.name}`)
  return names
}

/** How each scalar type of the protocol is encoded. `src/wire/scan/validation.ts` has a rule for each of these names. */
const SCALARS = new Map([
  [Type.STRING, 'string'],
  [Type.BYTES, 'bytes'],
  [Type.BOOL, 'varint32'],
  [Type.ENUM, 'varint32'],
  [Type.INT32, 'varint32'],
  [Type.INT64, 'varint64'],
  [Type.SINT64, 'varint64'],
  [Type.DOUBLE, 'fixed64'],
  [Type.FLOAT, 'fixed32']
])

/** Generates the fields of each message of the Axon Server protocol, for `validateMessage`. */
function fieldTables(files) {
  const shortName = name => name.replace(/^\.(io\.axoniq\.axonserver\.grpc\.)?/, '')
  const lines = []
  const visit = (prefix, message) => {
    const name = `${prefix}.${message.name}`
    const fields = message.field.map(field => {
      const isMessage = field.type === Type.MESSAGE
      const isRepeated = field.label === Label.REPEATED
      const type = isMessage ? shortName(field.typeName) : SCALARS.get(field.type)
      if (type === undefined || (isRepeated && /^(varint|fixed)/.test(type)))
        throw new Error(
          `${name}.${field.name}: the validator has no rule for this type; see ${import.meta.url}`
        )
      const label = isRepeated ? ' repeated' : isMessage && message.options?.mapEntry ? ' required' : ''
      return `${field.number} ${field.name} ${type}${label}`
    })
    lines.push(`  '${shortName(name)}': '${fields.join(', ')}'`)
    for (const nested of message.nestedType) visit(name, nested)
  }
  for (const file of files.filter(({ name }) => !name.startsWith('grpc/')))
    for (const message of file.messageType) visit(`.${file.package}`, message)
  const content = [
    '// Generated from proto/ by scripts/generators/protos.mjs.',
    '',
    '/** The fields of each message type, as `NUMBER NAME TYPE [repeated|required]`. Only the message in a map entry is required. */',
    'export const messageFields = {',
    lines.join(',\n'),
    '}',
    ''
  ].join('\n')
  return { path: `${generated}/fields.ts`, content }
}

/** Generates the path, kind and codecs of each rpc of the Axon Server protocol, for `src/client`. */
function rpcTable(files) {
  const protocol = files.filter(({ name }) => !name.startsWith('grpc/'))
  const moduleOf = file => file.name.replace(/\.proto$/, '')
  const aliasOf = file => moduleOf(file).replace(/\W(\w)/g, (_, letter) => letter.toUpperCase())
  const codecNames = new Map(
    protocol.flatMap(file =>
      file.messageType.map(({ name }) => [`.${file.package}.${name}`, `${aliasOf(file)}.${name}`])
    )
  )
  const services = protocol.flatMap(file =>
    file.service.map(service => {
      const methods = service.method.map(method => {
        const path = `/${file.package}.${service.name}/${method.name}`
        const isDuplex = method.clientStreaming && method.serverStreaming
        const types = [method.inputType, method.outputType].map(type => codecNames.get(type))
        return `    ${method.name}: rpc('${path}', ${isDuplex}, ${types.join(', ')})`
      })
      return `  ${service.name}: {\n${methods.join(',\n')}\n  }`
    })
  )
  const used = protocol.filter(file => services.some(text => text.includes(` ${aliasOf(file)}.`)))
  const content = `// Generated from proto/ by scripts/generators/protos.mjs.

${used.map(file => `import * as ${aliasOf(file)} from './${moduleOf(file)}.js'`).join('\n')}

export interface Codec<T> {
  encode(message: T): { finish(): Uint8Array }
  decode(bytes: Uint8Array): T
}

/** One method of a gRPC service. */
export interface Rpc<Request, Response> {
  readonly path: string
  /** Whether both the requests and the responses are streams. */
  readonly isDuplex: boolean
  readonly request: Codec<Request>
  readonly response: Codec<Response>
}

function rpc<Request, Response>(
  path: string,
  isDuplex: boolean,
  request: Codec<Request>,
  response: Codec<Response>
): Rpc<Request, Response> {
  return { path, isDuplex, request, response }
}

/** Every rpc of the protocol, by service and method. */
export const rpcs = {
${services.join(',\n')}
}
`
  return { path: `${generated}/rpcs.ts`, content }
}

function buf(...args) {
  return run(join(repository, 'node_modules/.bin/buf'), args, { cwd: repository })
}
