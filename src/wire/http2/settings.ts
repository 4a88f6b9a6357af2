import type { Frame } from './frame-reader.js'
import type { FrameWriter } from './frame-writer.js'
import type { Http2Limits } from './limits.js'
import {
  ConnectionError,
  FRAME_BYTES_MAX,
  FrameType,
  Http2ErrorCode,
  Setting,
  WINDOW_BYTES_MAX
} from './protocol.js'
import type { SendScheduler } from './send-scheduler.js'

const SETTING_BYTES = 6
/** The upper bound for SETTINGS_MAX_FRAME_SIZE (RFC 9113 §6.5.2). */
const LARGEST_FRAME_BYTES = 2 ** 24 - 1

/** Writes the server's SETTINGS, which must be the first frame on the connection (RFC 9113 §3.4). */
export function writeSettings(output: FrameWriter, limits: Http2Limits): void {
  const settings = [
    [Setting.MAX_CONCURRENT_STREAMS, limits.streamsMax],
    [Setting.INITIAL_WINDOW_SIZE, limits.streamWindowBytes],
    [Setting.MAX_HEADER_LIST_SIZE, limits.headerBytesMax]
  ] as const
  let at = output.begin(settings.length * SETTING_BYTES, FrameType.SETTINGS, 0, 0)
  for (const [setting, value] of settings) {
    at = output.bytes.writeUInt16BE(setting, at)
    at = output.bytes.writeUInt32BE(value, at)
  }
}

/** Validates the client's SETTINGS and applies those that matter to a server (RFC 9113 §6.5.2). */
export function applySettings(
  { bytes, from, to }: Frame,
  connection: { readonly scheduler: SendScheduler; cancelsByReset: boolean }
): void {
  const { scheduler } = connection
  if ((to - from) % SETTING_BYTES !== 0)
    throw new ConnectionError(Http2ErrorCode.FRAME_SIZE_ERROR, `invalid SETTINGS frame length ${to - from}`)
  for (let at = from; at < to; at += SETTING_BYTES) {
    const value = bytes.readUInt32BE(at + 2)
    switch (bytes.readUInt16BE(at)) {
      case Setting.HEADER_TABLE_SIZE:
        scheduler.table.limit(value)
        break
      case Setting.ENABLE_PUSH:
        if (value > 1) throw invalidSetting('ENABLE_PUSH', value)
        break
      case Setting.INITIAL_WINDOW_SIZE:
        if (value > WINDOW_BYTES_MAX)
          throw invalidSetting('INITIAL_WINDOW_SIZE', value, Http2ErrorCode.FLOW_CONTROL_ERROR)
        scheduler.streamWindowBytes = value
        break
      case Setting.CANCELS_BY_RESET:
        connection.cancelsByReset = value === 1
        break
      case Setting.MAX_FRAME_SIZE:
        // Validated but unused: frames larger than the default gain nothing, so the server never sends them.
        if (value < FRAME_BYTES_MAX || value > LARGEST_FRAME_BYTES)
          throw invalidSetting('MAX_FRAME_SIZE', value)
    }
  }
}

function invalidSetting(
  name: keyof typeof Setting,
  value: number,
  code: Http2ErrorCode = Http2ErrorCode.PROTOCOL_ERROR
): ConnectionError {
  return new ConnectionError(code, `invalid value ${value} for setting ${name}`)
}
