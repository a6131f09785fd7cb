import { describe, expect, test } from 'vitest'
import type { TextOptions } from '../../../src/formats/input/text-formats.ts'
import { readText } from '../../support/input.ts'

/** Each record as `TIME KEY VALUE`, with `now` for one that gets the time of the import. */
async function read(text: string | Buffer, options: Partial<TextOptions> = {}): Promise<string[]> {
  const format = String(text).startsWith('{') ? 'ndjson' : 'csv'
  const { records } = await readText(text, format, options)
  return records.map(
    ({ timestamp, key, value }) => `${timestamp ?? 'now'} ${String(key)} ${String(value)}`,
  )
}

const EXPORT = 'offset,timestamp,timestampType,key,value'

test.each([
  ['country,2024,2025\nDE,1500,2100\n', ['now null {"2024":"1500","2025":"2100","country":"DE"}']],
  ['team,2025\nred,17\n', ['now null {"2025":"17","team":"red"}']],
  ['id,1,2\n7,3,4\n', ['now null {"1":"3","2":"4","id":"7"}']],
  ['x,0.1,0.9\n1,2.5,3.5\n', ['now null {"x":"1","0.1":"2.5","0.9":"3.5"}']],
  ['shop,2026-01,2026-02\nnorth,5,6\n', ['now null {"shop":"north","2026-01":"5","2026-02":"6"}']],
  ['word,next\nlock,door\n', ['now null {"word":"lock","next":"door"}']],
  [
    'user,role\nada,admin\nuser,guest\n',
    ['now null {"user":"ada","role":"admin"}', 'now null {"user":"user","role":"guest"}'],
  ],
  ['user,role\nuser,guest\n', ['now null {"user":"user","role":"guest"}']],
  ['Sales 2026\n\nteam;town\nred;Bonn\n', ['now null {"team":"red","town":"Bonn"}']],
  ['firm,kind,n\nTotal,Oil,5\n', ['now null {"firm":"Total","kind":"Oil","n":"5"}']],
  ['key,value\nTotal,5\nsum,\n', ['now Total 5', 'now sum null']],
  ['value\nvalue\n7\n', ['now null value', 'now null 7']],
  ['key,value,timestamp\na,1,1767225600000\n', ['1767225600000 a 1']],
  [
    'value,timestamp\na,0\nb,45000\nc,1970-01-21\n',
    ['0 null a', '45000 null b', '1728000000 null c'],
  ],
  ['value,timestamp\na,45000\nb,50000\n', ['45000 null a', '50000 null b']],
  ['value,timestamp\na,260101\nb,263499\n', ['260101 null a', '263499 null b']],
  ['value,timestamp\na,100000\n', ['100000 null a']],
  ['id,timestamp\n7,1767225600\n', ['now null {"id":"7","timestamp":"1767225600"}']],
  [`${EXPORT},by\n0,1767225600,CreateTime,a,1,me\n1,,,b,2,me\n`, ['1767225600 a 1', 'now b 2']],
])('the table %j keeps its records', async (text, records) => {
  expect(await read(text)).toEqual(records)
})

describe('a first row of data', () => {
  test.each([
    '1001,paid,2026-01-05,19.99\n1002,open,2026-01-06,5.00\n',
    '1001,paid,2026-01-05\n',
    '1001,unknown,2026-01-05\n1002,5,2026-01-06\n',
    'Ada,NULL,7\nBob,3,8\n',
    'Ada;1.250 €\nBob;300 €\n',
    'Ada,31.01.2026\nBob,01.02.2026\n',
    'Ada,1990,2001\nBob,1985,2003\n',
    '2001,Ada\n2002,Bob\n',
    'ada@example.org,Ada\nbob@example.org,Bob\n',
    'ada,{"n":1}\nbob,{"n":2}\n',
    'Ada,paid\nBob,paid\nCy,paid\n',
  ])('is refused in %j, and both flags of the hint work', async (text) => {
    await expect(read(text)).rejects.toMatchObject({
      lineNumber: 1,
      hint: expect.stringMatching(/--no-header .* --skip-lines 0/) as string,
    })
    const rows = text.split('\n').length - 1
    expect(await read(text, { csv: { hasHeader: false } })).toHaveLength(rows)
    expect(await read(text, { csv: { skipLines: 0 } })).toHaveLength(rows - 1)
  })
})

describe('a row of totals', () => {
  const TABLE = 'id,shop,amount\n1,north,10\n2,south,32\n'

  test.each([
    `${TABLE}Total,,42`,
    `${TABLE}Grand Total:,,$42\r\n,,\r\n\r\n`,
    `${TABLE}3,east,n/a\n4,west,"1,000.50"\n,SUM,"1,042.50"\n`,
    `${TABLE}3,east,(2)\n4,west,-0.004\nTotal,,40.00\n`,
    'shop;n;amount\nnorth;1;1.250,50 €\nsouth;2;0,25 €\nTotal;3;1.250,75 €\n',
    `${TABLE}${'3,east,0.1\n'.repeat(30_000)}Total,,3042\n`,
  ])('is refused if it is last and has the sums (%#)', async (text) => {
    const rows = text.split('\n').filter((row) => /\w/.test(row)).length - 1
    await expect(read(text)).rejects.toThrow(new RegExp(`^line ${rows + 1}: .* row of totals`))
    expect(await read(text, { columns: { isWholeRow: true } })).toHaveLength(rows)
  })

  test.each([
    ...['Total,,14', 'Total,,42.01', 'Total,1,42', 'Total,,42\n3,east,1'],
    ...['"Total",,42', 'Total,,', 'Totality,,42', 'Summer,,42', 'Total,west,42'],
  ])('is not %j', async (rows) => {
    expect(await read(`${TABLE}${rows}\n`)).toHaveLength(2 + rows.split('\n').length)
  })

  test('is not the only row', async () => {
    expect(await read('term,searches\ntotal,0\n')).toHaveLength(1)
  })

  test('is not one that only ends a chunk', async () => {
    const start = `${TABLE}${'3,east,0\n'.repeat(30_000)}Total,,42\n`
    const { records } = await readText(`${start}4,west,1\n`, 'csv', { chunkBytes: start.length })
    expect(records).toHaveLength(30_004)
  })
})

test('a row of units is refused, but not one of missing numbers', async () => {
  const table = (row: string): string => `shop,weight,price\n${row}\nnorth,1,2\nsouth,3,4\n`
  for (const row of [',kg,$', ',-,$'])
    await expect(read(table(row))).rejects.toThrow('line 2: it looks like a row of units')
  expect(await read(table(',kg,$'), { csv: { skipLines: 0 } })).toHaveLength(3)
  for (const row of [',n/a,', ',-,-', ',failed,failed', 'east,unknown,unknown'])
    expect(await read(table(row))).toHaveLength(3)
})

test.each([
  'key,value\na,1\nkey,value\nb,2\n',
  'key,value\na,1\nb,2\nkey,value',
  '\ufeff"key","value"\r\na,1\r\n\ufeff"key","value"\nb,2\n',
])('the repeated header of %j is skipped', async (text) => {
  expect(await read(text)).toEqual(['now a 1', 'now b 2'])
})

describe('columns beside value', () => {
  test('may be the column of keys', async () => {
    expect(await read('id,value\n7,2\n', { columns: { key: 'id' } })).toEqual(['now 7 2'])
  })

  test.each([
    'key,value,unit\na,1,C\n',
    'Value,unit\n1,C\n',
    '{"value":1,"unit":"C"}',
    '{"key":"a","value":"1","unit":"C"}',
    '{"key":"a","value":"1"}\n{"key":"a","value":"1","unit":"C"}',
    '{"value":"1"}\n{"value":"1","unit":"C"}',
  ])('are refused in %j, unless the column is named', async (text) => {
    await expect(read(text)).rejects.toMatchObject({
      hint: expect.stringMatching(/--whole-row .* --value-column value/) as string,
    })
    expect((await read(text, { columns: { value: 'value' } })).at(-1)).toMatch(/ 1$/)
    expect((await read(text, { columns: { isWholeRow: true } })).at(-1)).toContain('"unit":"C"')
  })
})

describe('times', () => {
  const table = (...times: string[]): string =>
    `key,value,timestamp\n${times.map((time) => `a,1,${time}\n`).join('')}`
  const objects = (...times: unknown[]): string =>
    times.map((timestamp) => JSON.stringify({ key: 'a', value: '1', timestamp })).join('\n')

  test.each([
    [table('1767225600'), 'line 2: timestamp 1767225600 looks like seconds'],
    [table('1767225600000', '946684800.0'), 'line 3: timestamp 946684800 looks like seconds'],
    [table('1767225600000000'), 'line 2: timestamp 1767225600000000 looks like microseconds'],
    [table('1767225600000000000'), 'looks like nanoseconds'],
    [table('202601011200'), 'line 2: timestamp 202601011200 looks like a date'],
    [table('20260101120000'), 'line 2: timestamp 20260101120000 looks like a date'],
    [table('20260101'), 'line 2: timestamp 20260101 looks like a date'],
    [table('260101', '260102'), 'line 2: timestamp 260101 looks like a date'],
    [table('260101120000'), 'line 2: timestamp 260101120000 looks like a date'],
    [table('202601', '202612'), 'line 2: timestamp 202601 looks like a date'],
    [table('01022026', '31122026'), 'line 2: timestamp 01022026 looks like a date'],
    [table('1022026', '12312026'), 'line 2: timestamp 1022026 looks like a date'],
    [table('311299'), 'line 2: timestamp 311299 looks like a date'],
    [objects(260_101), 'line 1: timestamp 260101 looks like a date'],
    [table('46023', '46024'), 'line 2: timestamp 46023 looks like the day number'],
    [objects(46_023), 'line 1: timestamp 46023 looks like the day number'],
    [table('5', ''), 'line 3: it has no timestamp'],
    [table('NaT', '5'), 'line 2: it has no timestamp'],
    [table('soon', '5'), 'line 2: it has no timestamp'],
    [table('5', 'soon'), 'line 3: timestamp "soon" is not a time'],
    [table('5 Jan 2026'), 'line 2: timestamp "5 Jan 2026" is not a time'],
    [table('5', 'soon').replace('timestamp', 'Timestamp'), 'line 3'],
    [objects(5, null), 'line 2: it has no timestamp'],
    [objects(undefined, 5), 'line 1: it has no timestamp'],
  ])('of %j are refused, unless no column is taken', async (text, message) => {
    await expect(read(text)).rejects.toThrow(message)
    expect(new Set(await read(text, { columns: { timestamp: '' } }))).toEqual(new Set(['now a 1']))
  })

  test.each([table('', ''), table('soon', 'late'), objects(null, undefined)])(
    'are those of the import if %j has none',
    async (text) => {
      expect(await read(text)).toEqual(['now a 1', 'now a 1'])
    },
  )

  test.each([
    ['s', table('1767225600', '1767225600.1239', '"1767225600,5"'), [0, 123, 500]],
    ['s', '{"key":"a","value":"1","timestamp":1.7672256001E9}', [100]],
    ['s', table('2026-01-01 00:00:01'), [1000]],
    ['ms', table('1767225600007.9'), [7]],
    ['us', table('1767225600007999', '1.767225600007e+15'), [7, 7]],
    ['ns', table('1767225600007999999'), [7]],
  ] as const)('in the unit %s are read from %j', async (timeUnit, text, later) => {
    expect(await read(text, { timeUnit })).toEqual(later.map((ms) => `${1767225600000 + ms} a 1`))
  })

  test.each([
    [table('1.76723E+09'), 'is not a time'],
    [table('9'.repeat(17)), 'too large for the unit s'],
    ['id,timestamp\n7,1767225600\n', 'a unit, but no column'],
  ])('in seconds are refused in %j', async (text, message) => {
    await expect(read(text, { timeUnit: 's' })).rejects.toThrow(message)
  })

  test('must be in a column that is named', async () => {
    await expect(read(table('soon'), { columns: { timestamp: 'timestamp' } })).rejects.toThrow(
      'is not a time',
    )
  })

  test('may be missing from some records of append', async () => {
    expect(await read(objects(5, undefined), { columns: undefined })).toEqual(['5 a 1', 'now a 1'])
  })
})

test('text that is not UTF-8 needs its charset', async () => {
  const text = Buffer.from('key,value\n1,\xa3\xf3d\x9f\n', 'latin1')
  await expect(read(text)).rejects.toMatchObject({
    message: 'line 2: it is not UTF-8',
    hint: expect.stringContaining('--charset windows-1252') as string,
  })
  expect(await read(text, { charset: 'windows-1250' })).toEqual(['now 1 Łódź'])
})
