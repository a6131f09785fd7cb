import { describe, expect, test } from 'vitest'
import { readText } from '../../support/input.ts'

async function read(...input: Parameters<typeof readText>): Promise<string[]> {
  const { records } = await readText(...input)
  return records.map(({ key, value }) => `${String(key)}=${String(value)}`)
}

test.each([
  ['csv', ',key,value\n0,a,1\n7,b,2\n', ['a=1', 'b=2']],
  ['ndjson', '{"key":1,"value":1.5}\n{"key":2,"value":{"n":[1]}}', ['1=1.5', '2={"n":[1]}']],
  ['json', '{"key":{"0":"a","1":null},"value":{"0":{"n":"ä"},"1":2}}', ['a={"n":"ä"}', 'null=2']],
  ['json', '{"key":{"7":"a"},"value":{"7":"x"}}\n', ['a=x']],
  ['json', '{"n":{"0":1,"1":2}}', ['null={"n":1}', 'null={"n":2}']],
  ['json', '{"n":{"104":1,"107":2}}', ['null={"":"104","n":1}', 'null={"":"107","n":2}']],
  ['json', '{"id":{},"name":{}}', []],
] as const)('the %s %j is a table of a data frame', async (format, text, records) => {
  expect(await read(text, format)).toEqual(records)
})

test('such an object may take many chunks', async () => {
  const cells = Array.from({ length: 30_000 }, (_, row) => `"${row}":"v${row}"`).join()
  const records = await read(`{"key":{${cells}},"value":{${cells}}}`, 'json')
  expect([records.length, records.at(-1)]).toEqual([30_000, 'v29999=v29999'])
})

test.each([
  '{"a":{"0":1},"b":{"1":2}}',
  '{"a":{"0":1},"b":2}',
  '{"a":{"0":1,"x":2}}',
  '{"a":{"0":1, "1":2}}',
  '{"a":{"0":1}, "b":2}',
  '{"a":{"0":1}}\n{"a":{"0":2}}',
])('%j is no table of columns', async (text) => {
  const lines = text.replaceAll(' ', '').split('\n')
  expect(await read(text, 'json')).toEqual(lines.map((line) => `null=${line}`))
})

test.each(['{"scores":{"7":5,"9":2}}', '{"before":{},"after":{}}'])(
  '%j with a line end is the same record alone as among others',
  async (line) => {
    expect(await read(`${line}\n`, 'ndjson', { isGuessed: true })).toEqual([`null=${line}`])
  },
)

test('a line of NDJSON is never a table of columns', async () => {
  expect(await read('{"n":{"0":1}}', 'ndjson')).toEqual(['null={"n":{"0":1}}'])
})

test('an index that holds more than numbers is not left out', async () => {
  await expect(read(',key,value\nnorth,a,1\n', 'csv')).rejects.toThrow('no place for the column ""')
})

describe.each([{}, undefined])('an export that another program has rewritten (%j)', (columns) => {
  const row = (fields: string): string =>
    `{"offset":0,"timestamp":5,"timestampType":"CreateTime",${fields}}`

  test.each([
    ['"key":7,"value":{"n": 1}', '7={"n":1}'],
    ['"key":{"id":7},"value":[true]', '{"id":7}=[true]'],
    ['"key":7,"value":{"type":"order","data":{}}', '7={"type":"order","data":{}}'],
  ])('has %s as that JSON', async (fields, record) => {
    expect(await read(row(fields), 'ndjson', { columns })).toEqual([record])
  })

  test.each([
    ['"key":61,"value":"62","keyEncoding":"hex"', 'no text in hex'],
    ['"key":null,"value":{"n":1},"valueSchemaId":7', 'the value was decoded'],
    ['"key":{"type":"GroupMetadata","data":{}},"value":null', 'an internal topic'],
    ['"key":null,"value":{"type":"TopicRecord","version":0,"data":{}}', 'an internal topic'],
  ])('is refused with %s, which shows other bytes', async (fields, cause) => {
    await expect(read(row(fields), 'ndjson', { columns })).rejects.toThrow(cause)
  })
})

test('NaN and Infinity become the strings that they are from Parquet', async () => {
  // So many lines are scanned by the loop.
  const finite = '{"n":1,"more":[]}\n'.repeat(500)
  const text = `${finite}{"n": NaN, "more": ["NaN", {"x": Infinity}]}\n{"n":-Infinity,"more":[-1]}\n`
  expect((await read(text, 'ndjson')).slice(499)).toEqual([
    'null={"n":1,"more":[]}',
    'null={"n":"NaN","more":["NaN",{"x":"Infinity"}]}',
    'null={"n":"-Infinity","more":[-1]}',
  ])
  expect(await read('{"key":"a","value":NaN}{"key":"b","value":[NaN]}', 'ndjson')).toEqual([
    'a="NaN"',
    'b=["NaN"]',
  ])
})

test.each(['NaNa', '1NaN', '-NaN', 'None', '[NaN NaN]', '{NaN:1}'])(
  '%s is no JSON',
  async (text) => {
    await expect(read(`{"n":${text}}`, 'ndjson')).rejects.toThrow('this is not JSON')
  },
)
