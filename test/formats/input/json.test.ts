import { describe, expect, test } from 'vitest'
import { InvalidLineError } from '../../../src/formats/input/record-groups.ts'
import type { Encoding } from '../../../src/read/print/record-json.ts'
import { type KeptRecord, readText } from '../../support/input.ts'

/** The record of a line as `append --input ndjson` reads it, when it is line 12. */
async function recordOf(
  line: string,
  encoding: Encoding = 'utf8',
): Promise<KeptRecord | undefined> {
  const options = { columns: undefined, encodings: { key: encoding, value: encoding } }
  return (await readText('{"value":""}\n'.repeat(11) + line, 'ndjson', options)).records[11]
}

const keyOf = async (key: unknown, encoding: Encoding): Promise<unknown> =>
  (await recordOf(JSON.stringify({ key, value: null }), encoding))?.key

describe('a key', () => {
  test('takes {"base64"} under every encoding', async () => {
    for (const encoding of ['utf8', 'base64', 'hex'] as const) {
      expect(await keyOf({ base64: 'wyg=' }, encoding)).toEqual(Buffer.from([0xc3, 0x28]))
    }
  })

  test('takes hex in capitals', async () => {
    expect(await keyOf('C3', 'hex')).toEqual(Buffer.from([0xc3]))
  })

  test.each([
    ['half a pair \ud800', 'utf8'],
    ['wyg', 'base64'],
    ['wy g=', 'base64'],
    ['wyh=', 'base64'],
    ['w_g=', 'base64'],
    ['c', 'hex'],
    ['zz', 'hex'],
    ['c3 28', 'hex'],
    [7, 'utf8'],
    [true, 'utf8'],
    [[], 'utf8'],
    [{}, 'utf8'],
    [{ base64: 7 }, 'utf8'],
    [{ base64: 'wyg=', more: 1 }, 'utf8'],
    [{ base64: '?' }, 'utf8'],
  ] as const)('refuses %j as %s', async (value, encoding) => {
    await expect(keyOf(value, encoding)).rejects.toThrow(InvalidLineError)
    await expect(keyOf(value, encoding)).rejects.toThrow(/^line 12: (key is|a string has half)/)
  })
})

describe('a line', () => {
  test('takes key, value, headers and timestamp, and ignores the other fields of an export', async () => {
    const line =
      '{"offset":7,"timestamp":-1,"key":"a","value":"b","headers":[["h","1"],["h",null],' +
      '[{"base64":"wyg="},""]],"producerId":9,"isControl":false}'
    expect(await recordOf(line)).toEqual({
      timestamp: -1n,
      key: Buffer.from('a'),
      value: Buffer.from('b'),
      headers: [
        { key: Buffer.from('h'), value: Buffer.from('1') },
        { key: Buffer.from('h'), value: null },
        { key: Buffer.from([0xc3, 0x28]), value: Buffer.alloc(0) },
      ],
    })
  })

  test('a missing key is null, and a missing time is absent', async () => {
    const nothing = { key: null, value: null, headers: [] }
    expect(await recordOf('{"value":null}')).toEqual(nothing)
  })

  test.each([
    ['{}', /neither "key" nor "value"/],
    ['{"timestamp":5}', /neither "key" nor "value"/],
    ['{"key":"k"}', /it has a key, but no "value"/],
    ['{"key":"k","payload":"a"}', /no "value" field, and "payload" is not a field.*"value":null/],
  ])('refuses %s, in which a field is missing', async (line, message) => {
    await expect(recordOf(line)).rejects.toThrow(message)
  })

  test.each(['kye', 'header', 'time_stamp', 'unit'])(
    'is refused if its %s would be lost',
    async (name) => {
      await expect(recordOf(`{"value":"a","${name}":1}`)).rejects.toMatchObject({
        message: `line 12: a record has no place for the column "${name}"`,
        hint: expect.stringMatching(
          /^"kafkats import" with --whole-row .* --value-column value/,
        ) as unknown,
      })
    },
  )

  test('names the way to append decoded records of an internal topic', async () => {
    const line =
      '{"timestampType":"CreateTime","key":{"type":"GroupMetadata","data":{"group":"g"}},"value":null}'
    const hint = expect.stringContaining('--decoder none') as string
    await expect(recordOf(line)).rejects.toThrow(expect.objectContaining({ hint }))
  })

  test.each([
    [
      'pairs',
      [
        ['a', '1'],
        ['b', null],
      ],
    ],
    ['objects', [{ key: 'a', value: '1' }, { key: 'b' }]],
    ['keys and values in turn', ['a', '1', 'b', null]],
    ['a map', { a: '1', b: null }],
    ['JSON in a string', '[["a","1"],["b",null]]'],
  ])('takes headers as %s', async (_, headers) => {
    expect((await recordOf(JSON.stringify({ value: '', headers })))?.headers).toEqual([
      { key: Buffer.from('a'), value: Buffer.from('1') },
      { key: Buffer.from('b'), value: null },
    ])
  })

  test('takes names in any letter case, and null for what is missing', async () => {
    const record = await recordOf('{"Key":"k","VALUE":"v","Timestamp":null,"headers":null}')
    expect(record).toEqual({ key: Buffer.from('k'), value: Buffer.from('v'), headers: [] })
  })

  test('reads every digit of a timestamp', async () => {
    const line = '{"timestamp":9007199254740993,"timestamp":9223372036854775807,"value":"1"}'
    expect((await recordOf(line))?.timestamp).toBe(2n ** 63n - 1n)
  })

  test.each([
    ['{', /this is not JSON/],
    ['{"key":"a"} x', /this is not JSON/],
    ['{"key":"a","n":01}', /this is not JSON/],
    ['{"key":"a","n":[1,]}', /this is not JSON/],
    ['{"key":"a\\x"}', /this is not JSON/],
    ['[]', /"\[" is not expected/],
    ['null', /"n" is not expected/],
    ['7', /"7" is not expected/],
    ['{"value":null,"isControl":true}', /isControl: a control record cannot be appended/],
    ['{"value":null,"timestamp":1.5}', /timestamp "1.5" is not a time/],
    ['{"value":null,"timestamp":9223372036854775808}', /timestamp/],
    ['{"value":null,"timestamp":1e30}', /timestamp/],
    ['{"key":1,"value":null}', /key is a number/],
    ['{"value":{"a":1}}', /value is an object/],
    ['{"value":null,"headers":[["a"]]}', /headers\[0\] is not a \[key, value\] pair/],
    ['{"value":null,"headers":[["a","b"],"c"]}', /headers\[1\]/],
    ['{"value":null,"headers":[[null,"b"]]}', /the key of headers\[0\] is null/],
    ['{"value":null,"headers":[["a",1]]}', /the value of headers\[0\] is a number/],
  ])('refuses %s', async (line, message) => {
    let failure: unknown
    try {
      await recordOf(line)
    } catch (error) {
      failure = error
    }
    expect(failure).toBeInstanceOf(InvalidLineError)
    expect(failure).toMatchObject({ lineNumber: 12 })
    expect((failure as Error).message).toMatch(/^line 12: /)
    expect((failure as Error).message).toMatch(message)
  })
})
