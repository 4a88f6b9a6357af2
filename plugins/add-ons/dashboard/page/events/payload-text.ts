import { NO_VALUE, shorten } from '../format.js'

export const FORMATS = ['JSON', 'XML', 'Text', 'Hex'] as const
type Format = (typeof FORMATS)[number]

/** Maximum indentation depth. Without a limit, a long run of opening brackets would produce output of quadratic size. */
const DEPTH_MAX = 20
const BYTES_PER_LINE = 16

export function decodeBase64(text: string): Uint8Array {
  return Uint8Array.from(atob(text), character => character.charCodeAt(0))
}

/** Returns the start of a payload for a list. */
export function previewOf(base64: string, lengthMax: number): string {
  const payload = decodeBase64(base64)
  return guessFormat(payload) === 'Hex'
    ? '(binary)'
    : shorten(formatPayload(payload, 'Text'), lengthMax) || NO_VALUE
}

/** Guesses the format of a payload, which may be truncated anywhere, even in the middle of a character. */
export function guessFormat(payload: Uint8Array): Format {
  const text = new TextDecoder().decode(payload, { stream: true })
  if (/\uFFFD|[^\P{Cc}\t\n\r]/u.test(text)) return 'Hex'
  if (/^\s*[{[]/.test(text)) return 'JSON'
  return /^\s*</.test(text) ? 'XML' : 'Text'
}

/** Formats a payload for display. Only whitespace changes, so 64-bit numbers stay exact and malformed documents stay readable. */
export function formatPayload(payload: Uint8Array, format: Format): string {
  if (format === 'Hex') return hexDump(payload)
  const text = new TextDecoder().decode(payload)
  if (format !== guessFormat(payload)) return text
  if (format === 'JSON') return indentJson(text)
  return format === 'XML' ? indentXml(text) : text
}

function indentJson(text: string): string {
  let depth = 0
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"?|\{\}|\[\]|[{}[\],:]|\s+/g, token => {
    if (token === '{' || token === '[') return token + newLine(++depth)
    if (token === '}' || token === ']') return newLine(--depth) + token
    if (token === ',') return token + newLine(depth)
    return token === ':' ? ': ' : token.trim()
  })
}

function indentXml(text: string): string {
  let depth = 0
  return text.replace(/<!\[CDATA\[.*?(?:\]\]>|$)|<[^<>]*>/gs, (tag, at: number) => {
    if (tag.startsWith('</')) depth--
    const before = text[at - 1] === '>' ? newLine(depth) : ''
    if (!/^<[/?!]|\/>$/.test(tag)) depth++
    return before + tag
  })
}

function newLine(depth: number): string {
  return `\n${'  '.repeat(Math.max(0, Math.min(depth, DEPTH_MAX)))}`
}

function hexDump(payload: Uint8Array): string {
  const lines: string[] = []
  for (let at = 0; at < payload.length; at += BYTES_PER_LINE) {
    const line = [...payload.subarray(at, at + BYTES_PER_LINE)]
    const hex = line.map(byte => byte.toString(16).padStart(2, '0')).join(' ')
    const text = String.fromCharCode(...line).replace(/[^ -~]/g, '.')
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex.padEnd(3 * BYTES_PER_LINE)} ${text}`)
  }
  return lines.join('\n')
}
