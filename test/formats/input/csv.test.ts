import { describe, expect, test, vi } from 'vitest'
import { CsvReader } from '../../../src/formats/input/csv/reader.ts'
import type { TextOptions } from '../../../src/formats/input/text-formats.ts'
import {
  MAX_INPUT_COLUMNS,
  MAX_NAMES_BYTES,
  MAX_ROW_BYTES,
} from '../../../src/formats/input/limits.ts'
import { readText } from '../../support/input.ts'
import { EXHAUSTIVE } from '../../support/part.ts'

/** The records as `key=value`, and all notes in one text. */
async function read(
  text: string | Buffer,
  options: Partial<TextOptions> = {},
): Promise<{ readonly rows: string[]; readonly notes: string }> {
  const { records, notes } = await readText(text, 'csv', options)
  return {
    rows: records.map(({ key, value }) => `${String(key)}=${String(value)}`),
    notes: notes.join('\n'),
  }
}

const ADA = 'null={"id":"7","name":"Ada"}'

describe('the delimiter', () => {
  test.each([
    ['id;name;Price, net\n7;Ada;12,50\n', '{"id":"7","name":"Ada","Price, net":"12,50"}'],
    ['Name, first;Price, net\nA, B;1,5\n', '{"Name, first":"A, B","Price, net":"1,5"}'],
    ['\nid;a|b\n7;x\n', '{"id":"7","a|b":"x"}'],
    ['id\ta,b\n7\tx,y\n', '{"id":"7","a,b":"x,y"}'],
    ['"a,b";"c,d"\n"1,2";"3,4"\n', '{"a,b":"1,2","c,d":"3,4"}'],
    ['id,tags\n7,a;b;c\n', '{"id":"7","tags":"a;b;c"}'],
    ['value\na;b\n', 'a;b'],
  ])('is found in %j', async (text, value) => {
    expect(await read(text)).toEqual({ rows: [`null=${value}`], notes: '' })
  })

  test('is not taken from a title and decimal commas', async () => {
    expect((await read('Prices, net\nid;price\n1;2,5\n2;3,5\n')).rows[0]).toBe(
      'null={"id":"1","price":"2,5"}',
    )
  })

  test('is not taken from the data of a table with one column', async () => {
    expect((await read('value\na;b\nc;d\n')).rows).toEqual(['null=a;b', 'null=c;d'])
  })

  test('is asked for if two fit equally', async () => {
    const text = 'a,b;c\n1,2;3\n'
    await expect(read(text)).rejects.toMatchObject({
      hint: 'give --delimiter comma or --delimiter semicolon',
    })
    expect((await read(text, { csv: { delimiter: ';' } })).rows).toEqual([
      'null={"a,b":"1,2","c":"3"}',
    ])
  })

  test('may have blanks after it', async () => {
    const { rows, notes } = await read('id, name, city\n7, Ada, "Rome, Italy"\n')
    expect(rows).toEqual(['null={"id":"7","name":"Ada","city":"Rome, Italy"}'])
    expect(notes).toContain('blanks after the delimiters')
  })
})

describe('the header', () => {
  test.each([
    'Customers\n',
    'Customers,\n,\n',
    'Customers\nExported today\nBy shop\n\n',
    'Customers; all\n',
    'Exported,2026-01-02\n\n',
  ])('is found below %j, with a note', async (title) => {
    const { rows, notes } = await read(`${title}id,name\n7,Ada\n`)
    expect(rows).toEqual([ADA])
    expect(notes).toMatch(/^line \d names the columns/)
  })

  test.each(['#TYPE System.Management.Automation.PSCustomObject\r\n', 'sep=,\r\n', '\n \n,\n'])(
    'is found below %j',
    async (lines) => {
      expect(await read(`${lines}"id","name"\r\n"7","Ada"\r\n`)).toEqual({ rows: [ADA], notes: '' })
    },
  )

  test('is where the user says', async () => {
    expect(await read('a,b\nid,name\n7,Ada\n', { csv: { skipLines: 1 } })).toEqual({
      rows: [ADA],
      notes: '',
    })
  })

  test('may be missing', async () => {
    const numbered = { csv: { hasHeader: false }, columns: { key: '1', value: '2' } }
    expect(await read('7,Ada\n', numbered)).toEqual({ rows: ['7=Ada'], notes: '' })
    expect(
      (await read('7,Ada\n', { csv: { hasHeader: false, names: ['id', 'name'] } })).rows,
    ).toEqual([ADA])
  })

  test('is not looked for below a row that has too many fields', async () => {
    await expect(read('id,price\n1,2,50\n2,3,10\n')).rejects.toThrow('line 2: it has 3 fields')
    await expect(read('name,city\nA,B,C\nBob,Rome\nCy,Oslo\n')).rejects.toThrow(
      'line 2: it has 3 fields',
    )
  })
})

describe('columns', () => {
  test.each([',id,,name,,\n,7,,Ada,,\n', 'id,name,\n7,Ada\n', 'id,name\n7,Ada,\n'])(
    'that are empty are passed over in %j',
    async (text) => {
      expect(await read(text)).toEqual({ rows: [ADA], notes: '' })
    },
  )

  test('that reach no record are noted, unless the whole row is kept', async () => {
    const text = 'ID,value,currency\n7,12.50,EUR\n'
    const { rows, notes } = await read(text, { columns: { key: 'id', value: 'value' } })
    expect(rows).toEqual(['7=12.50'])
    expect(notes).toContain('the column "currency" is left out; --whole-row')
    expect(await read(text, { columns: { key: 'id', isWholeRow: true } })).toEqual({
      rows: ['7={"ID":"7","value":"12.50","currency":"EUR"}'],
      notes: '',
    })
  })

  test.each(['Timestamp', 'time_stamp', 'header', 'values'])(
    'may be named %s in a plain table',
    async (name) => {
      expect((await read(`id,${name}\n7,x\n`)).rows).toEqual([`null={"id":"7","${name}":"x"}`])
    },
  )

  test('give the time to a whole row if the user names one', async () => {
    const { records } = await readText('id,at\n7,2026-01-02\n', 'csv', {
      columns: { timestamp: 'at' },
    })
    expect(records[0]?.timestamp).toBe(BigInt(Date.parse('2026-01-02')))
  })

  test('have the encoding of the flags, unless the table has its own', async () => {
    const encodings = { key: 'hex', value: 'base64' } as const
    expect((await read('key,value\n61,aGk=\n', { encodings })).rows).toEqual(['a=hi'])
    expect((await read('key,value,valueEncoding\n61,aGk=,utf8\n', { encodings })).rows).toEqual([
      'a=aGk=',
    ])
  })

  test('have a limit', async () => {
    await expect(read(`${'a,'.repeat(MAX_INPUT_COLUMNS)}a\n`)).rejects.toThrow(
      'more than 100000 columns',
    )
  })
})

describe('quotes', () => {
  test.each(['27" wide', '{"qty":1}', '"Hi" she said'])('are text in %s', async (value) => {
    expect((await read(`key\tvalue\na\t${value}\n`)).rows).toEqual([`a=${value}`])
  })

  test('after a backslash need a flag', async () => {
    const text = 'key,value\na,"{\\"n\\":1,\\"s\\":\\"\\\\\\"}"\n'
    await expect(read(text)).rejects.toThrow(
      'line 2: a quote inside a quoted field has a backslash',
    )
    expect((await read(text, { csv: { quoting: 'backslash' } })).rows).toEqual([
      'a={"n":1,"s":"\\"}',
    ])
  })

  test('can all be text', async () => {
    expect((await read('key,value\n"a,"b"\n', { csv: { quoting: 'none' } })).rows).toEqual([
      '"a="b"',
    ])
  })
})

test.each([
  ['01/02/26', 'a year needs four digits'],
  ['1.76723E+12', 'a spreadsheet has rounded'],
])('the time %s is refused with its cause', async (time, cause) => {
  await expect(read(`value,timestamp\nx,${time}\n`)).rejects.toMatchObject({
    message: `line 2: timestamp "${time}" is not a time`,
    hint: expect.stringContaining(cause) as string,
  })
})

describe('the limit', () => {
  const long = (start: string, bytes: number): Buffer =>
    Buffer.alloc(bytes + 100, 'x').fill(start, 0, start.length)

  test('of the first row holds', async () => {
    await expect(read(long('x', MAX_NAMES_BYTES), { csv: { delimiter: ',' } })).rejects.toThrow(
      'line 1: it has more than 16 MiB',
    )
  })

  test('of any other row holds', async () => {
    const maxRowBytes = 1024 * 1024
    const original = Reflect.get(CsvReader.prototype, 'read')
    using spy = vi.spyOn(CsvReader.prototype, 'read')
    spy.mockImplementation(function (this: CsvReader, ...args) {
      original.apply(Object.assign(this, { maxRowBytes }), args)
    })
    await expect(read(long('value\n1\n2\n"', maxRowBytes))).rejects.toThrow(
      'line 4: it has more than 1 MiB',
    )
  })

  // So long a row takes seconds to scan.
  test.runIf(EXHAUSTIVE)('of any other row is 128 MiB', async () => {
    await expect(read(long('value\n1\n2\n"', MAX_ROW_BYTES))).rejects.toThrow(
      'line 4: it has more than 128 MiB',
    )
  })
})

test('a byte that is not UTF-8 in a text that is names its line', async () => {
  const text = Buffer.concat([Buffer.from('key,value\nä,"1\n2"\n'), Buffer.from('ö,3\n', 'latin1')])
  await expect(read(text)).rejects.toThrow('line 4: it is not UTF-8')
})
