// docs/errors.md from the error tables.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const dist = process.env.MYELIN_DIST
  ? pathToFileURL(`${resolve(process.env.MYELIN_DIST)}/`)
  : new URL('../../dist/', import.meta.url)

export async function outputs() {
  const wire = await import(new URL('src/wire/index.js', dist).href)
  const { KERNEL_ERRORS } = await import(new URL('src/kernel/index.js', dist).href)
  return [{ path: 'docs/errors.md', content: document(wire, KERNEL_ERRORS) }]
}

function document({ ERROR_CODES, GrpcStatus }, kernelErrors) {
  const codes = Object.entries(ERROR_CODES).sort(([left], [right]) => numberOf(left) - numberOf(right))
  const parts = [introduction, ...codes.map(entry => wireEntry(entry, GrpcStatus))]
  if (kernelErrors !== undefined) {
    parts.push(kernelIntroduction, ...Object.entries(kernelErrors).map(kernelEntry))
  }
  return `${parts.join('\n\n')}\n`
}

const introduction = `# Errors

<!-- Generated from src/wire/error-codes.ts and src/kernel/kernel-error-table.ts; change those and run npm run fix. -->

Every error that the server sends has a code. Over gRPC, the code is in the trailer \`AxonIQ-ErrorCode\` and in brackets before the text;
in answers to commands and queries it is in \`error_code\`. Over HTTP, the code is in the body. Client libraries use the gRPC status to
decide whether to retry. The client can avoid errors marked *caller*; they are logged at INFO.

Handlers put their own codes into their answers, such as AXONIQ-4002, 4004, 4005, 5001 and 5003. The server passes them on unchanged; the
client library documents their meaning.

## Codes that clients see`

const kernelIntroduction = `## Errors at start and stop

These errors never reach a client. They end the start, or report a problem during the stop. Words in braces are placeholders.`

function wireEntry([code, { name, grpcStatus, httpStatus, callerFault, sentence, remedy }], GrpcStatus) {
  const status = Object.keys(GrpcStatus).find(key => GrpcStatus[key] === grpcStatus)
  const caller = callerFault ? ' · *caller*' : ''
  return `### ${code} ${name}\n\ngRPC ${status} · HTTP ${httpStatus}${caller}\n\n${sentence}\n\n**What to do:** ${remedy}`
}

function kernelEntry([code, { title, sentence, remedy }]) {
  return `### ${code}\n\n${title}.\n> ${sentence}\n\n**What to do:** ${remedy}`
}

function numberOf(code) {
  return Number(code.slice('AXONIQ-'.length))
}
