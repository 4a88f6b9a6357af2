/** What both ends of a connection need. It is all that `src/client` may import from here, and none of it imports the kernel. */
export { type Frame, FrameReader } from './frame-reader.js'
export { BufferPool, FrameWriter } from './frame-writer.js'
export { HeaderBlockAssembler } from './header-block-assembler.js'
export { FieldDecoder } from './hpack/field-decoder.js'
export type { HeaderField } from './hpack/header-field.js'
export { STATIC_TABLE } from './hpack/static-table.js'
export * from './protocol.js'
export { ReceiveWindow } from './receive-window.js'
