import { PlatformOutboundInstruction } from '../../wire/generated/control.js'
import { encodeMessage } from '../../wire/index.js'

export type InstructionRequest = NonNullable<PlatformOutboundInstruction['request']>

/** Encodes a `PlatformOutboundInstruction`. Pass an id if the client is expected to respond. */
export function encodeInstruction(request: InstructionRequest, instructionId = ''): Buffer {
  return encodeMessage(PlatformOutboundInstruction, { request, instructionId })
}
