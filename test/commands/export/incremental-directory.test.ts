import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { TYPE_SAMPLE_RECORDS } from '../../../src/operations/export/type-passes.ts'
import { exportRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf } from '../../support/follower.ts'
import { needLinux } from '../../support/linux.ts'
import { withPieces } from '../../support/pieces.ts'
import { newTarget } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, logical, SchemaLog } from '../../support/schema-log.ts'
import { succeeds } from '../../support/succeeds.ts'

const FIRST = 'records-00000001.parquet'
const SECOND = 'records-00000002.parquet'
const FINE = { exitStatus: 0, stderr: '' }

/** A directory to export to, which does not exist yet. */
function nightly(...source: string[]) {
  const dir = join(temporaryDir(), 'out')
  const names = () => fs.readdirSync(dir).sort()
  const bytesOf = (name: string) => new Uint8Array(fs.readFileSync(join(dir, name))).buffer
  const footer = () => parquetMetadata(bytesOf(names().at(-1) ?? ''))
  return {
    ...{ dir, names, footer },
    resume: (...more: string[]) =>
      runCommand(Export, [...source, '-o', `${dir}/`, '--format=parquet', '--resume', ...more]),
    deleteOld: () => {
      for (const name of names().slice(0, -1)) fs.rmSync(join(dir, name))
    },
    /** The values of each file. */
    values: () =>
      Promise.all(
        names()
          .filter((name) => name.startsWith('records-'))
          .map(async (name) => {
            const rows = await parquetReadObjects({ file: bytesOf(name) })
            return rows.map((row) => String(row['value'])).join(' ')
          }),
      ),
    /** The leaves of the values in the newest file, as in `amount:DOUBLE`. */
    columns: () => {
      const { schema } = footer()
      const at = (wanted: string) => schema.findIndex(({ name }) => name === wanted)
      return schema
        .slice(at('value'), at('headers'))
        .filter(({ type }) => type !== undefined)
        .map(({ name, type, logical_type: logical }) => {
          const logicalName = logical && ('unit' in logical ? logical.unit : logical.type)
          return `${name}:${logicalName ?? type}`
        })
        .join(' ')
    },
  }
}

const append = (dir: string, values: string, ms = 1) =>
  runCommand(Append, [dir, '--now', `${ms}`], { stdin: values.replaceAll(' ', '\n') })

async function begun(values = 'v1 v2', ...flags: string[]) {
  const log = join(temporaryDir(), 't-0')
  const night = nightly(log)
  await append(log, values)
  expect(await night.resume(...flags)).toMatchObject(FINE)
  return { log, ...night }
}

describe('each night', () => {
  it('adds the late records and new partitions of a cluster, and needs only the newest file', async () => {
    const { broker, bootstrap, flags } = await newTarget({ topics: { t: { partitions: 2 } } })
    const { resume, values, deleteOld } = nightly(...flags, '--topic=t')
    const seed = (partition: number, value: string, timestamp = Date.now()) =>
      broker.seed('t', [{ partition, value, timestamp }])
    await seed(0, 'v1')
    await seed(1, 'v2')
    await resume()
    await seed(1, 'late', Date.now() - 86_400_000)
    await resume()
    expect(await values()).toEqual(['v1 v2', 'late'])
    deleteOld()
    const admin = await adminOf(bootstrap)
    await admin.createPartitions({ topicPartitions: [{ topic: 't', count: 3 }] })
    await seed(2, 'v4')
    await seed(0, 'v3')
    expect(await resume()).toMatchObject(FINE)
    expect(await values()).toEqual(['late', 'v3 v4'])
  })

  it('adds no file without records, or if the filter selects none', async () => {
    const { log, dir, resume, names, values } = await begun('v1', '--value-regex=v')
    expect(await resume()).toMatchObject({ ...FINE, stdout: `No new records for ${dir}/\n` })
    await append(log, 'other')
    expect((await resume('--value-regex=v')).exitStatus).toBe(0)
    expect(names()).toEqual([FIRST])
    await append(log, 'v2')
    await resume('--value-regex=v')
    expect(await values()).toEqual(['v1', 'v2'])
  })

  it('remembers a partition that was not read', async () => {
    const logDir = temporaryDir()
    const { resume, values, deleteOld } = nightly(logDir)
    for (const name of ['a-0', 'b-0']) await append(join(logDir, name), 'v1')
    await resume()
    for (const name of ['a-0', 'b-0']) await append(join(logDir, name), name)
    expect((await resume('--topic=a')).stderr).toContain('b-0, which is not among those')
    deleteOld()
    await resume()
    expect(await values()).toEqual(['a-0', 'b-0'])
  })

  it('continues what workers have written', async () => {
    const log = join(temporaryDir(), 't-0')
    const { resume, values } = nightly(log)
    const words = Array.from({ length: 3000 }, (_, n) => `v${n}`)
    for (const part of [words.slice(0, 1500), words.slice(1500)]) {
      await runCommand(Append, [log, '--batch-size=512'], { stdin: part.join('\n') })
      const { result, passedBytes } = await withPieces(2048, 'ahead', resume)
      expect([result.exitStatus, passedBytes > 0]).toEqual([0, true])
    }
    expect((await values()).join(' ')).toBe(words.join(' '))
  })

  it('works in the library, and import reads the files back', async () => {
    const { log, dir } = await begun('{"a":1}', '--value-as=decoded')
    await append(log, '{"a":2,"b":null}')
    const options = { output: dir, format: 'parquet', resume: true, valueDecoder: 'json' } as const
    expect(await exportRecords(log, options)).toMatchObject({ file: join(dir, SECOND), records: 1 })
    expect(await exportRecords(log, options)).toMatchObject({ file: dir, records: 0, bytes: 0 })
    const copy = join(temporaryDir(), 't-0')
    await succeeds(Import, copy, dir)
    expect(await succeeds(Read, copy, '--template=%s ')).toBe('{"a":1} {"a":2,"b":null} ')
  })

  it('stores how far it goes in a form that later releases read', async () => {
    const { footer } = await begun()
    expect(footer().key_value_metadata?.at(-1)).toMatchInlineSnapshot(`
      {
        "key": "kafkats.resume",
        "value": "{"file":1,"partitions":[{"name":"","offset":"1","timestamp":"1","content":"96ecf878f8a40dc3","origin":"0,,,","isTransactional":false,"committedProducerIds":[]}]}",
      }
    `)
  })
})

describe('the types of a new file', () => {
  const DECODED = '--value-as=decoded'
  const MANY = '{"a":null} '.repeat(TYPE_SAMPLE_RECORDS)

  it.each([
    ['{"a":0.5,"b":"x"}', '{"a":1}', 'a:DOUBLE b:BYTE_ARRAY'],
    ['{"a":1,"b":true}', '{"c":1,"a":0.5}', 'a:DOUBLE b:BOOLEAN c:INT64'],
    ['{"a":null,"b":[]}', '{"a":{"c":1}}', 'c:INT64 element:NULL'],
    ['{"a":[{"b":1,"c":0.5}]}', '{"a":[{"d":true,"c":1}]}', 'b:INT64 c:DOUBLE d:BOOLEAN'],
    ['{"a":"x"}', '{"a":1}', 'a:BYTE_ARRAY'],
    ['{"a":1} {"a":"x"}', '{"a":{"b":1}}', 'a:BYTE_ARRAY'],
    ['{"a":1,"b":0.5}', `${MANY}{"a":0.5,"b":1}`, 'a:DOUBLE b:DOUBLE'],
  ])('after %s take its records, %#', async (first, second, expected) => {
    const { log, resume, columns, deleteOld } = await begun(first, DECODED)
    for (const values of [second, '{}']) {
      await append(log, values)
      expect(await resume(DECODED)).toMatchObject(FINE)
      deleteOld()
      expect(columns()).toBe(expected)
    }
  })

  it('keep the columns that binary keys and undecodable values have needed', async () => {
    const log = join(temporaryDir(), 't-0')
    const { resume, footer } = nightly(log)
    await succeeds(Append, log, '--encoding=hex', '--key=ff', '--value=ff')
    await resume(DECODED)
    const { schema } = footer()
    await succeeds(Append, log, '--key=k', '--value=null')
    expect(await resume(DECODED)).toMatchObject(FINE)
    expect(footer().schema).toEqual(schema)
  })

  it('are those of the schema on each night', async () => {
    const log = new SchemaLog(
      'avro',
      avroRecord({
        n: 'int',
        price: logical('bytes', 'decimal', { precision: 9, scale: 2 }),
        at: logical('long', 'timestamp-micros'),
        due: logical('int', 'date'),
        tags: { type: 'map', values: 'long' },
      }),
    )
    const { resume, footer } = nightly(log.dir, ...log.decoding)
    const schemas = []
    for (const n of [1, 2]) {
      await log.append(`{"n":${n},"price":"1.50","at":5,"due":3,"tags":{"a":1}}`)
      expect(await resume()).toMatchObject(FINE)
      schemas.push(footer().schema)
    }
    expect(schemas[1]).toEqual(schemas[0])
  })
})

describe('the checks', () => {
  it.each([
    ['is shorter', 'v7', 1, 1, 'ends at offset 1'],
    ['is newer', 'v1 v2 v3', 2, 1, 'another record at offset 1'],
    ['is newer, and lacks the last offset', 'v7 gone v9', 2, 1, 'another record at offset 0'],
    ['has other values', 'v7 v8 v3', 1, 2, 'the topic was replaced'],
    ['only lacks the last offset', 'v1 gone v3', 1, 0, /^$/],
  ])('compare a log that %s', async (_, records, ms, status, text) => {
    const { log, resume, names } = await begun('v1 v2', '--compression=zstd')
    fs.rmSync(log, { recursive: true })
    await append(log, records, ms)
    if (records.includes('gone')) await succeeds(Erase, log, '--value-regex=gone', '--yes')
    const { exitStatus, stderr } = await resume()
    expect(stderr).toMatch(text)
    expect([exitStatus, names()]).toEqual([status, status === 0 ? [FIRST, SECOND] : [FIRST]])
  })

  it('take a log whose last exported record was late and is gone', async () => {
    const logDir = temporaryDir()
    const log = join(logDir, 't-0')
    const { resume, values } = nightly(logDir)
    await append(log, 'v1', 9)
    await resume()
    await append(log, 'gone', 1)
    await resume()
    await append(log, 'v3', 9)
    await succeeds(Erase, log, '--value-regex=gone', '--yes')
    expect(await resume()).toMatchObject(FINE)
    expect(await values()).toEqual(['v1', 'gone', 'v3'])
  })

  it('give 3 once for records that retention has deleted', async () => {
    const { broker, flags, purge } = await newTarget({ topics: { t: {} } })
    const { resume, values } = nightly(...flags, '--topic=t')
    await broker.seed('t', [{ value: 'v1' }])
    await resume()
    await broker.seed('t', [{ value: 'v2' }, { value: 'v3' }])
    await purge('2')
    expect((await resume('--value-as=utf8')).exitStatus).toBe(2)
    const { exitStatus, stderr } = await resume()
    expect(stderr).toContain('the offsets 1 to 1 of t-0 are not in the log')
    expect([exitStatus, await values()]).toEqual([3, ['v1', 'v3']])
    expect(await resume()).toMatchObject(FINE)
  })

  it.each(['--value-as=decoded', '--key-as=utf8', '--value-decoder=hex'])(
    'refuse %s after bytes',
    async (flag) => {
      const { log, resume, names } = await begun('1')
      await append(log, '2')
      const { exitStatus, stderr } = await resume(flag)
      expect(stderr).toMatch(/were written with --\w+-as bytes, and not with/)
      expect([exitStatus, names()]).toEqual([2, [FIRST]])
    },
  )

  describe('of transactions', () => {
    const send = (log: string, producer: number, value: string, ...end: string[]) =>
      succeeds(
        Append,
        log,
        '--transactional',
        `--producer-id=${producer}`,
        `--value=${value}`,
        ...end,
      )

    it('refuse a commit of records that an earlier file has passed', async () => {
      const { log, resume, deleteOld, values } = await begun()
      await send(log, 1, 'open')
      for (const value of ['v3', 'v4']) {
        await append(log, value)
        expect((await resume()).exitStatus).toBe(0)
      }
      deleteOld()
      await send(log, 1, 'last', '--commit')
      const { exitStatus, stderr } = await resume()
      expect(stderr).toContain('lacks offset 2 of t-0')
      expect([exitStatus, await values()]).toEqual([2, ['v4']])
    })

    it('take one that was committed behind the last exported record', async () => {
      const { log, resume, values } = await begun('v1', '--value-regex=v')
      await send(log, 1, 'v2')
      await append(log, 'v3')
      await send(log, 1, 'other', '--commit')
      await resume('--value-regex=v')
      await append(log, 'v4')
      expect(await resume('--value-regex=v')).toMatchObject(FINE)
      expect(await values()).toEqual(['v1', 'v2 v3', 'v4'])
    })
  })
})

describe('the directory', () => {
  it('loses what a killed run has left, even on a night without records', async () => {
    const { dir, resume, names } = await begun()
    for (const name of [`${dir}/.partial`, `${dir}.partial`]) fs.writeFileSync(name, 'PAR1')
    expect(await resume()).toMatchObject(FINE)
    expect([names(), fs.readdirSync(dirname(dir))]).toEqual([[FIRST], ['out']])
  })

  it('has no unfinished file while a run writes', async () => {
    needLinux()
    const { log, dir, names } = await begun()
    await append(log, 'v3')
    const seen = new Set<string>()
    const onProgress = () => void seen.add(names().join())
    await exportRecords(log, { output: dir, format: 'parquet', resume: true, onProgress })
    expect([...seen]).toEqual([FIRST])
  })

  it('gets no record twice from runs at the same time', async () => {
    needLinux()
    const { log, dir, values } = await begun()
    await append(log, 'v3')
    const run = () => exportRecords(log, { output: dir, format: 'parquet', resume: true })
    const runs = await Promise.allSettled([run(), run(), run()])
    expect(await values()).toEqual(['v1 v2', 'v3'])
    for (const each of runs)
      if (each.status === 'rejected') expect(String(each.reason)).toContain('another command')
  })

  it('may have other files, and its own may be renamed', async () => {
    const { log, dir, resume, values } = await begun()
    for (const name of ['_SUCCESS', 'empty.parquet']) fs.writeFileSync(join(dir, name), '')
    fs.writeFileSync(join(dir, 'z.parquet'), 'no Parquet at all')
    fs.mkdirSync(join(dir, 'spark.parquet'))
    await append(log, 'v3')
    await resume()
    fs.renameSync(join(dir, SECOND), join(dir, 'monday.parquet'))
    await append(log, 'v4')
    expect((await resume()).stdout).toContain('records-00000003.parquet')
    expect(await values()).toEqual(['v1 v2', 'v4'])
  })

  it('is refused until a damaged newest file is moved away', async () => {
    const { log, dir, resume, values } = await begun()
    await append(log, 'v3')
    await resume()
    fs.truncateSync(join(dir, SECOND), 100)
    const { exitStatus, stderr } = await resume()
    expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('move it out')])
    fs.rmSync(join(dir, SECOND))
    await resume()
    expect(await values()).toEqual(['v1 v2', 'v3'])
  })

  it('needs a start if it has only exports that do not say how far they go', async () => {
    const log = join(temporaryDir(), 't-0')
    const { dir, resume, values } = nightly(log)
    await append(log, 'v1 v2')
    await succeeds(Export, log, '-n1', '-o', join(dir, 'monday.parquet'))
    expect((await resume()).exitStatus).toBe(2)
    expect(await resume('--offset=1')).toMatchObject(FINE)
    expect(await resume()).toMatchObject(FINE)
    expect(await values()).toEqual(['v2'])
  })

  it('is not the partition that is read', async () => {
    const { log } = await begun()
    const before = fs.readdirSync(log)
    const run = await runCommand(Export, [log, '-o', `${log}/`, '--format=parquet', '--resume'])
    expect([run.exitStatus, fs.readdirSync(log)]).toEqual([2, before])
  })
})

it('names --resume for a directory that gets Parquet without it', async () => {
  const log = join(temporaryDir(), 'orders-0')
  await runCommand(Append, [log], { stdin: 'one' })
  const { dir, resume } = nightly(log)
  const run = await runCommand(Export, [log, '-o', `${dir}/`, '--format=parquet'])
  expect([run.exitStatus, run.stderr]).toEqual([2, expect.stringContaining('--resume adds')])
  expect(await resume()).toMatchObject(FINE)
})
