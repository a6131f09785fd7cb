import { describe, expect, test } from 'vitest'
import { Views } from '../../../src/base/bytes/views.ts'
import { YearLastDates } from '../../../src/formats/input/dates.ts'
import { JsonReader } from '../../../src/formats/input/json/reader.ts'
import { InputTable } from '../../../src/records/input-table.ts'
import { readText } from '../../support/input.ts'

async function valuesOf(...input: Parameters<typeof readText>): Promise<(string | null)[]> {
  return (await readText(...input)).records.map(({ value }) => value && value.toString())
}

describe('line 1 is the header', () => {
  test.each([
    ['csv', 'team,2025\nred,Ada\n,\ngreen,Ed\ngold,Gus\n', '{"2025":"Ada","team":"red"}'],
    ['csv', 'team,2025\n\nred,Ada\ngreen,Ed\n', '{"2025":"Ada","team":"red"}'],
    ['csv', 'word,next\nlock,door\nkey,value\na,b\n', '{"word":"lock","next":"door"}'],
    ['csv', 'word,next\nkey,value\na,b\n', '{"word":"key","next":"value"}'],
    ['csv', 'Word,Next\nKey,Value\nCat,Dog\n', '{"Word":"Key","Next":"Value"}'],
    ['csv', 'Word,Next\nLock,Door\nKey,Value\nCat,Dog\n', '{"Word":"Lock","Next":"Door"}'],
    ['csv', 'type,a,b\nmap,key,value\nlist,head,tail\n', '{"type":"map","a":"key","b":"value"}'],
    ['csv', 'a,b,c\n,key,value\n,,5\n', '{"a":null,"b":"key","c":"value"}'],
    ['tsv', 'city\nAustin, TX\nDenver, CO\n', '{"city":"Austin, TX"}'],
    ['tsv', 'price\n1,50\n2,75\n', '{"price":"1,50"}'],
    ['csv', 'tags\na|b\nc|d\n', '{"tags":"a|b"}'],
  ] as const)('of the %s %j', async (format, text, first) => {
    expect((await valuesOf(text, format))[0]).toBe(first)
  })

  test.each([
    ['name;city;price\nAda;Bonn;1,50\nBob;Ulm;2,75\nSum;4,25\n', 4],
    ['name,city,note\nAda,Bonn\nBob,Ulm\nCy,Kiel\n', 2],
  ])('although %j has short rows', async (text, line) => {
    await expect(readText(text, 'csv')).rejects.toThrow(`line ${line}: it has 2 fields`)
  })

  test.each([
    'People\nname;age\nAda;36\n',
    'People\n\nname;city\nAda;Bonn\n',
    'People\nname;city\nAda;Bonn\n',
    'Account,12345678\n\nname,city\nAda,Bonn\n',
    'Report,Staff,2026-01-02\nname,age\nAda,36\n',
    'People;\nname;city\nAda;Bonn\n',
  ])('unless it is evidently a title, as in %j', async (text) => {
    expect(await valuesOf(text, 'csv')).toEqual([expect.stringContaining('"name":"Ada"')])
  })
})

test.each([
  ['Sales 2026\nteam;town\nred;Bonn\n', '{"team":"red","town":"Bonn"}'],
  ['Prices\nitem;cost\npen;$5\nink;n/a\npad;$7\n', '{"item":"pen","cost":"$5"}'],
  ['Created,2026-01-02\nkey,value\na,x\n', 'x'],
  ['Report,Staff\nkey,value\na,x\n', 'x'],
  ['report;staff\r\nValue;Key\r\nx;a\r\n', 'x'],
  ['Report,Staff\n\nkey,value\na,x\n', 'x'],
  ['report,staff\n\nkey,value\na,x\n', 'x'],
  ['Report,Staff\nAuthor,Ada\nkey,value\na,x\n', 'x'],
  ['report,staff\nauthor,ada\nkey,value\na,1\n', '1'],
  ['Report,Staff,Bonn\nkey,value,topic\na,1,new\n', '1'],
])('the title of %j is skipped', async (text, first) => {
  expect((await valuesOf(text, 'csv'))[0]).toBe(first)
})

test('a later row that may be the header gets a note', async () => {
  const text = 'report,staff\nauthor,ada\nkey,value\na,x\n'
  expect((await readText(text, 'csv')).notes.join()).toContain('--skip-lines 2')
  expect(await valuesOf(text, 'csv', { csv: { skipLines: 2 } })).toEqual(['x'])
})

describe('a tombstone', () => {
  test.each([
    ['ndjson', '{"key":"a","value":null}', {}],
    ['ndjson', '{"id":"a","body":null}', { key: 'id', value: 'body' }],
    ['csv', 'key,value\na,\n', {}],
  ] as const)('comes from the null that the %s %j states', async (format, text, columns) => {
    expect(await readText(text, format, { columns })).toMatchObject({
      records: [{ key: Buffer.from('a'), value: null }],
      notes: [],
    })
  })

  test.each([{}, { value: 'value' }, undefined])(
    'comes from a record of rpk, which leaves out a null value (%j)',
    async (columns) => {
      const text = '{"topic":"t","key":"a","timestamp":5,"partition":0,"offset":0}'
      expect(await valuesOf(text, 'ndjson', { columns })).toEqual([null])
    },
  )

  test.each([
    ['{"key":"a"}', '{"key":"b","value":"1"}', {}],
    ['{"key":"a"}', '{"key":"b","value":"1"}', undefined],
    ['{"key":"a","topic":"t"}', '{"key":"b","value":"1"}', { value: 'value' }],
    ['{"id":"a","type":"ping"}', '{"id":"b","body":1}', { key: 'id', value: 'body' }],
    ['{"topic":"t","partition":0,"offset":0,"timestamp":5}', '{"body":1}', { value: 'body' }],
  ])('does not come from %s, wherever it stands among %s (%j)', async (absent, other, columns) => {
    for (const before of [0, 1, 500]) {
      const text = [...Array<string>(before).fill(other), absent, other].join('\n')
      await expect(readText(text, 'ndjson', { columns })).rejects.toMatchObject({
        lineNumber: before + 1,
        message: expect.stringMatching(/no "value"|no column/) as string,
      })
    }
  })

  test.each([
    ['csv', 'key\na\n'],
    ['csv', 'key,timestamp\na,5\n'],
    ['csv', 'key,timestamp,offset\na,5,+01:00\n'],
    ['csv', 'topic,partition,offset,timestamp,key\nt,0,0,5,a\n'],
    ['ndjson', '{"topic":"t","partition":0,"offset":0,"key":"a"}'],
    ['ndjson', '{"offset":0,"timestamp":5,"timestampType":"CreateTime","key":"a"}'],
  ] as const)('does not come from the %s %j, which has no values', async (format, text) => {
    await expect(readText(text, format)).rejects.toThrow('it has a key, but no "value"')
  })

  test.each(['offset', 'sequence', 'topic', 'partition', 'producerId'])(
    'does not come from the columns key and %s',
    async (name) => {
      expect(await valuesOf(`key,${name}\na,1\n`, 'csv')).toEqual([`{"key":"a","${name}":"1"}`])
    },
  )

  test.each([
    [['{"key":"a","owner":"x"}', '{"key":"b"}', '{"key":"c","value":"1"}']],
    [['{"key":"a"}', '{"key":"b","values":[1]}']],
    [[...Array<string>(500).fill('{"key":"b"}'), '{"key":"a","owner":"x"}']],
  ])('does not come from an object that lacks an optional field (%#)', async (lines) => {
    for (const text of [lines.join('\n'), `[${lines.join()}]`]) {
      await expect(readText(text, 'json', { chunkBytes: 100 })).rejects.toThrow(/a key.* "?value/)
      expect(await valuesOf(text, 'json', { columns: { isWholeRow: true } })).toEqual(lines)
    }
  })
})

test.each([
  ['{"key":"a","value":"1"}', '{"id":1}'],
  ['{"value":"1"}', '{}'],
])('%s and %s are refused in either order', async (...lines) => {
  for (const text of [lines.join('\n'), lines.toReversed().join('\n')]) {
    await expect(readText(text, 'ndjson')).rejects.toMatchObject({
      lineNumber: 2,
      hint: '--whole-row makes a JSON value of every object',
    })
  }
})

describe('a field that a flag names', () => {
  const text = '{"n":1}\n{"n":2,"User":"ada"}\n{"n":3}\n'

  test('is a null key where it is absent', async () => {
    const { records } = await readText(text, 'ndjson', { columns: { key: 'user' }, chunkBytes: 3 })
    expect(records.map(({ key }) => key && String(key))).toEqual([null, 'ada', null])
  })

  test.each(['key', 'value', 'timestamp'])('as the %s must be in some object', async (field) => {
    await expect(readText(text, 'ndjson', { columns: { [field]: 'usr' } })).rejects.toThrow(
      'line 1: there is no column "usr"',
    )
  })

  test('holds up a pipe only until an object has it', () => {
    const reader = new JsonReader({
      columns: { key: 'user' },
      encodings: { key: 'utf8', value: 'utf8' },
      onNote: () => undefined,
    })
    const table = new InputTable()
    reader.read(new Views(Buffer.from('{"n":1}\n')), false, table)
    expect(table.count).toBe(0)
    reader.read(new Views(Buffer.from(text)), false, table)
    expect(table.count).toBe(3)
  })
})

test.each(['key,values', 'time,valve', 'timestamp,headers'])(
  'the columns %s are no misspelt fields of a record',
  async (names) => {
    const [first = '', second = ''] = names.split(',')
    expect(await valuesOf(`${names}\na,1\n`, 'csv')).toEqual([
      JSON.stringify({ [first]: 'a', [second]: '1' }),
    ])
  },
)

test('{"base64"} is bytes in the column of values, whether it is named or not', async () => {
  const text = '{"value":{"base64":"aGk="},"body":{"base64":"aGk="}}'
  expect(await valuesOf(text, 'ndjson', { columns: { value: 'value' } })).toEqual(['hi'])
  expect(await valuesOf(text, 'ndjson', { columns: { value: 'body' } })).toEqual([
    '{"base64":"aGk="}',
  ])
})

test.each(['Timestamp', 'Headers'])(
  'a column %s that holds something else is left out',
  async (name) => {
    const { records, notes } = await readText(`${name},body\nsoon,a\nlate,b\n`, 'csv', {
      columns: { value: 'body' },
    })
    expect(records).toHaveLength(2)
    expect(notes).toEqual([expect.stringContaining(`the column "${name}" is left out`)])
  },
)

test('a column Headers that has held headers is refused at a row with something else', async () => {
  const text = 'Headers,body\n"{""a"":""b""}",1\nsoon,2\n'
  await expect(readText(text, 'csv', { columns: { value: 'body' } })).rejects.toThrow(
    'line 3: headers "soon" is not',
  )
})

describe('dates with the year last', () => {
  async function timesOf(texts: readonly string[], dates?: YearLastDates): Promise<string[]> {
    const table = `value,timestamp\n${texts.map((text) => `x,"${text}"\n`).join('')}`
    const { records } = await readText(table, 'csv', { dates })
    return records.map(({ timestamp }) => new Date(Number(timestamp)).toISOString().slice(0, 16))
  }

  test.each([
    ['31.12.2026', '2026-12-31T00:00'],
    ['12/31/2026, 12:05:00 AM', '2026-12-31T00:05'],
    ['12/31/2026 1:05 pm', '2026-12-31T13:05'],
    ['31-1-2026 13:05 +01:00', '2026-01-31T12:05'],
    ['2/2/2026', '2026-02-02T00:00'],
  ])('%s', async (text, time) => {
    expect(await timesOf([text])).toEqual([time])
  })

  test('take their order from the flag or from another row, and are refused otherwise', async () => {
    expect(await timesOf(['01/02/2026'], new YearLastDates('mdy'))).toEqual(['2026-01-02T00:00'])
    expect((await timesOf(['01/02/2026', '13/02/2026']))[0]).toBe('2026-02-01T00:00')
    await expect(timesOf(['01/02/2026'])).rejects.toThrow(
      'line 2: timestamp "01/02/2026" is ambiguous',
    )
    await expect(timesOf(['13/02/2026', '02/13/2026'])).rejects.toThrow(
      'not a date with the day first',
    )
  })
})
