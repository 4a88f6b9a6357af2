import t from 'tap'
import { DynamicTable } from '../../../../src/wire/http2/hpack/dynamic-table.js'
import { FieldDecoder } from '../../../../src/wire/http2/hpack/field-decoder.js'
import { HeaderField } from '../../../../src/wire/http2/hpack/header-field.js'
import { decodeHuffman } from '../../../../src/wire/http2/hpack/huffman.js'

type Example = readonly [hex: string, fields: string, tableBytes: number]

/** The examples of RFC 7541 Appendix C, by section. The blocks of one example share a dynamic table. */
const examples: Readonly<
  Record<string, { readonly tableBytes?: number; readonly blocks: readonly Example[] }>
> = {
  'C.2.1 a literal field with indexing': {
    blocks: [['400a637573746f6d2d6b65790d637573746f6d2d686561646572', 'custom-key: custom-header', 55]]
  },
  'C.2.2 a literal field without indexing': {
    blocks: [['040c2f73616d706c652f70617468', ':path: /sample/path', 0]]
  },
  'C.2.3 a literal field that is never indexed': {
    blocks: [['100870617373776f726406736563726574', 'password: secret', 0]]
  },
  'C.2.4 an indexed field': { blocks: [['82', ':method: GET', 0]] },
  'C.3 requests without Huffman coding': {
    blocks: [
      [
        '828684410f7777772e6578616d706c652e636f6d',
        ':method: GET, :scheme: http, :path: /, :authority: www.example.com',
        57
      ],
      [
        '828684be58086e6f2d6361636865',
        ':method: GET, :scheme: http, :path: /, :authority: www.example.com, cache-control: no-cache',
        110
      ],
      [
        '828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565',
        ':method: GET, :scheme: https, :path: /index.html, :authority: www.example.com, custom-key: custom-value',
        164
      ]
    ]
  },
  'C.4 requests with Huffman coding': {
    blocks: [
      [
        '828684418cf1e3c2e5f23a6ba0ab90f4ff',
        ':method: GET, :scheme: http, :path: /, :authority: www.example.com',
        57
      ],
      [
        '828684be5886a8eb10649cbf',
        ':method: GET, :scheme: http, :path: /, :authority: www.example.com, cache-control: no-cache',
        110
      ],
      [
        '828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf',
        ':method: GET, :scheme: https, :path: /index.html, :authority: www.example.com, custom-key: custom-value',
        164
      ]
    ]
  },
  'C.5 responses without Huffman coding, with evictions': {
    tableBytes: 256,
    blocks: [
      [
        '4803333032580770726976617465611d4d6f6e2c203231204f637420323031332032303a31333a323120474d546e1768747470733a2f2f7777772e6578616d706c652e636f6d',
        ':status: 302, cache-control: private, date: Mon, 21 Oct 2013 20:13:21 GMT, location: https://www.example.com',
        222
      ],
      [
        '4803333037c1c0bf',
        ':status: 307, cache-control: private, date: Mon, 21 Oct 2013 20:13:21 GMT, location: https://www.example.com',
        222
      ],
      [
        '88c1611d4d6f6e2c203231204f637420323031332032303a31333a323220474d54c05a04677a69707738666f6f3d4153444a4b48514b425a584f5157454f50495541585157454f49553b206d61782d6167653d333630303b2076657273696f6e3d31',
        ':status: 200, cache-control: private, date: Mon, 21 Oct 2013 20:13:22 GMT, location: https://www.example.com, content-encoding: gzip, set-cookie: foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1',
        215
      ]
    ]
  },
  'C.6 responses with Huffman coding, with evictions': {
    tableBytes: 256,
    blocks: [
      [
        '488264025885aec3771a4b6196d07abe941054d444a8200595040b8166e082a62d1bff6e919d29ad171863c78f0b97c8e9ae82ae43d3',
        ':status: 302, cache-control: private, date: Mon, 21 Oct 2013 20:13:21 GMT, location: https://www.example.com',
        222
      ],
      [
        '4883640effc1c0bf',
        ':status: 307, cache-control: private, date: Mon, 21 Oct 2013 20:13:21 GMT, location: https://www.example.com',
        222
      ],
      [
        '88c16196d07abe941054d444a8200595040b8166e084a62d1bffc05a839bd9ab77ad94e7821dd7f2e6c7b335dfdfcd5b3960d5af27087f3672c1ab270fb5291f9587316065c003ed4ee5b1063d5007',
        ':status: 200, cache-control: private, date: Mon, 21 Oct 2013 20:13:22 GMT, location: https://www.example.com, content-encoding: gzip, set-cookie: foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1',
        215
      ]
    ]
  }
}

function decode(decoder: FieldDecoder, hex: string, listBytesMax = 16_384): string | undefined {
  const bytes = Buffer.from(hex, 'hex')
  return decoder
    .decode(bytes, 0, bytes.length, listBytesMax)
    ?.map(({ name, value }) => `${name}: ${value}`)
    .join(', ')
}

for (const [name, { tableBytes, blocks }] of Object.entries(examples)) {
  t.test(`RFC 7541 ${name}`, t => {
    const decoder = new FieldDecoder(tableBytes ?? 4096)
    for (const [hex, fields, size] of blocks) {
      t.equal(decode(decoder, hex), fields)
      t.equal(decoder.table.size, size)
    }
    t.end()
  })
}

t.test('rejects invalid HPACK with a reason', t => {
  const wrong: Readonly<Record<string, readonly [hex: string, reason: RegExp]>> = {
    'index 0': ['80', /invalid table index 0/],
    'an index beyond both tables': ['be', /invalid table index 62/],
    'a name beyond both tables': ['7f0001', /invalid table index 63/],
    'an unterminated integer': ['ffffffffffffffffff', /integer that is too large/],
    'a truncated integer': ['ff', /truncated field/],
    'a string that overruns the block': ['000561', /truncated string literal/],
    'a missing string': ['00', /truncated field/],
    'a table larger than allowed': ['3fe21f', /table size/],
    'a third table size update': ['202020', /table size/],
    'a table size update after a field': ['8220', /table size/],
    'padding of more than seven bits': ['0082ffff00', /Huffman/],
    'padding with a zero bit': ['00811800', /Huffman/],
    'an end-of-string symbol within a string': ['0084ffffffff00', /Huffman/]
  }
  for (const [name, [hex, reason]] of Object.entries(wrong))
    t.throws(() => decode(new FieldDecoder(4096), hex), { message: reason }, name)
  t.end()
})

t.test('a header list over the limit is not returned, but still updates the dynamic table', t => {
  const decoder = new FieldDecoder(4096)
  t.equal(decode(decoder, `400161${'0162'}${'be'.repeat(100)}`, 1000), undefined)
  t.equal(decode(decoder, 'be', 1000), 'a: b')
  t.end()
})

t.test('the table can be cleared and used again', t => {
  const decoder = new FieldDecoder(4096)
  decode(decoder, '4001610162')
  t.equal(decode(decoder, '203fe11f'), '')
  t.throws(() => decode(decoder, 'be'))
  t.equal(decode(decoder, '4001610163be'), 'a: c, a: c')
  t.end()
})

t.test('a field that is larger than the table empties it (RFC 7541 §4.4)', async t => {
  const table = new DynamicTable(64)
  table.add(new HeaderField('a', 'b'))
  t.equal(table.length, 1)
  table.add(new HeaderField('a', 'b'.repeat(64)))
  t.same([table.length, table.size], [0, 0])
})

t.test('rejects the end-of-string symbol in either half of a byte (RFC 7541 §5.2)', async t => {
  for (const hex of ['ffffffff', '1fffffffff'])
    t.equal(decodeHuffman(Buffer.from(hex, 'hex'), 0, hex.length / 2), undefined, hex)
})
