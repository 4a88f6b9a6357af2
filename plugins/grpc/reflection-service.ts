import { type FileDescriptor, fileDescriptors } from '../../src/wire/generated/descriptors.js'
import {
  type ServerReflectionRequest as Request,
  ServerReflectionRequest,
  ServerReflectionResponse
} from '../../src/wire/generated/grpc/reflection/v1/reflection.js'
import type { GrpcMethod, GrpcService, StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, GrpcStatus } from '../../src/wire/index.js'

type Response = NonNullable<ServerReflectionResponse['messageResponse']>

/** Implements server reflection for tools such as grpcurl. v1 and v1alpha have identical messages under different names. */
export class ReflectionService implements GrpcService {
  readonly methods: readonly GrpcMethod[] = ['grpc.reflection.v1', 'grpc.reflection.v1alpha'].map(name => ({
    kind: 'bidiStream',
    path: `/${name}.ServerReflection/ServerReflectionInfo`,
    anyContext: true,
    operation: 'AUTHENTICATED',
    audit: false,
    open: call => this.#open(call)
  }))

  constructor(private readonly services: () => readonly string[]) {}

  #open(call: StreamCall): StreamListener {
    return {
      onMessage: bytes => {
        const request = decodeMessage(ServerReflectionRequest, bytes)
        if (!call.write(this.#respond(request))) call.pause()
      },
      onDrain: () => call.resume(),
      onHalfClose: () => call.end(),
      onCancel: () => {}
    }
  }

  #respond(request: Request): Buffer {
    return encodeMessage(ServerReflectionResponse, {
      validHost: request.host,
      originalRequest: request,
      messageResponse: this.#lookUp(request.messageRequest)
    })
  }

  #lookUp(request: Request['messageRequest']): Response {
    switch (request?.$case) {
      case 'listServices':
        return {
          $case: 'listServicesResponse',
          value: { service: this.services().map(name => ({ name })) }
        }
      case 'fileByFilename':
        return withImports(fileNamed(request.value), `Unknown file "${request.value}"`)
      case 'fileContainingSymbol':
        return withImports(fileDefining(request.value), `Unknown symbol "${request.value}"`)
      case 'fileContainingExtension':
      case 'allExtensionNumbersOfType':
        return failure(GrpcStatus.NOT_FOUND, 'No extensions are defined')
      default:
        return failure(GrpcStatus.INVALID_ARGUMENT, 'The request does not specify what to look up')
    }
  }
}

const fileNamed = (name: string) => fileDescriptors.find(file => file.name === name)
const fileDefining = (symbol: string) => fileDescriptors.findLast(file => file.symbols.includes(symbol))

/** Responds with the descriptors of a file and its transitive imports, starting with the file itself. */
function withImports(file: FileDescriptor | undefined, missing: string): Response {
  if (file === undefined) return failure(GrpcStatus.NOT_FOUND, missing)
  const files = new Set([file])
  for (const { dependencies } of files)
    for (const dependency of dependencies.flatMap(name => fileNamed(name) ?? [])) files.add(dependency)
  const fileDescriptorProto = [...files].map(({ base64 }) => Buffer.from(base64, 'base64'))
  return { $case: 'fileDescriptorResponse', value: { fileDescriptorProto } }
}

function failure(errorCode: number, errorMessage: string): Response {
  return { $case: 'errorResponse', value: { errorCode, errorMessage } }
}
