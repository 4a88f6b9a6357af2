// Generates docs/reference/errors.md from the error tables.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const dist = process.env.MYELIN_DIST
  ? pathToFileURL(`${resolve(process.env.MYELIN_DIST)}/`)
  : new URL('../../dist/', import.meta.url)

export async function outputs() {
  const wire = await import(new URL('src/wire/index.js', dist).href)
  const { KERNEL_ERRORS } = await import(new URL('src/kernel/index.js', dist).href)
  return [{ path: 'docs/reference/errors.md', content: document(wire, KERNEL_ERRORS) }]
}

function document({ ERROR_CODES, GrpcStatus }, kernelErrors) {
  const codes = Object.entries(ERROR_CODES).sort(([left], [right]) => numberOf(left) - numberOf(right))
  const blocks = [introduction, ...codes.map(entry => wireEntry(entry, GrpcStatus))]
  if (kernelErrors !== undefined) {
    blocks.push(kernelIntroduction, ...Object.entries(kernelErrors).map(kernelEntry))
  }
  return `${blocks.join('\n\n')}\n`
}

const introduction = `# Errors

<!-- Generated from src/wire/error-codes.ts and src/kernel/kernel-error-table.ts; edit those files and run npm run fix. -->

Every error that the server returns has a code. Over gRPC, the code is in the \`AxonIQ-ErrorCode\` trailer and in brackets at the start of
the error message; in command and query responses, it is in \`error_code\`. Over HTTP, the code is in the response body. Client libraries
use the gRPC status to decide whether to retry. The statuses below apply when the call itself fails, and not to a code in a response.

Command and query handlers put their own codes in their responses, such as AXONIQ-4002, 4004, 4005, 5001 and 5003. The server forwards
these unchanged; see the documentation of the client library for their meaning.

## Errors returned to clients`

const kernelIntroduction = `## Startup and shutdown errors

These errors are never sent to clients. They either abort startup or report a problem during shutdown. Names in braces are placeholders.`

function wireEntry([code, { name, grpcStatus, httpStatus, summary, remedy }], GrpcStatus) {
  const status = Object.keys(GrpcStatus).find(key => GrpcStatus[key] === grpcStatus)
  return `### ${code} ${name}\n\ngRPC ${status} · HTTP ${httpStatus}\n\n${summary}\n\n**What to do:** ${remedy}`
}

function kernelEntry([code, { title, message, remedy }]) {
  return `### ${code}\n\n${title}.\n> ${message}\n\n**What to do:** ${remedy}`
}

function numberOf(code) {
  return Number(code.slice('AXONIQ-'.length))
}
