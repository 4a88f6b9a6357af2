// Benchmarks encode each request once and then patch it in place, because a general codec would cost more than the rest of a call.

type Content = string | Buffer

/** Encodes a length-delimited field: a string, bytes, or a message made of the given fields. */
export function field(number: number, ...contents: Content[]): Buffer {
  const body = message(...contents)
  return message(varint(number * 8 + 2), varint(body.length), body)
}

export function integerField(number: number, value: number): Buffer {
  return message(varint(number * 8), varint(value))
}

export function message(...contents: Content[]): Buffer {
  return Buffer.concat(
    contents.map(content => (typeof content === 'string' ? Buffer.from(content) : content))
  )
}

function varint(value: number): Buffer {
  const bytes: number[] = []
  let rest = value
  for (; rest > 127; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 128)
  return Buffer.from([...bytes, rest])
}

/** Iterates over the fields of a message without allocating. It supports only varints and length-delimited fields. */
export class FieldCursor {
  /** The value of a varint field. */
  value = 0
  /** The range of the current field's content. */
  from = 0
  to = 0
  #bytes: Buffer = Buffer.alloc(0)
  #end = 0

  reset(bytes: Buffer, from: number, to: number): this {
    this.#bytes = bytes
    this.to = from
    this.#end = to
    return this
  }

  /** Advances to the next field with this number, and returns whether there is one. */
  find(number: number): boolean {
    while (this.to < this.#end) {
      const tag = this.#varint()
      this.from = this.to
      this.value = this.#varint()
      if ((tag & 7) === 2) {
        this.from = this.to
        this.to += this.value
      } else if ((tag & 7) !== 0)
        throw new Error(`field ${tag >> 3} has the unsupported wire type ${tag & 7}`)
      if (tag >> 3 === number) return true
    }
    return false
  }

  /** Continues inside the current field. */
  enter(): this {
    return this.reset(this.#bytes, this.from, this.to)
  }

  #varint(): number {
    let value = 0
    for (let scale = 1; ; scale *= 128) {
      const byte = this.#bytes[this.to++]!
      value += (byte & 127) * scale
      if (!(byte & 128)) return value
    }
  }
}
