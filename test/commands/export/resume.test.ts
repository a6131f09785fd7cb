import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import { Log } from '../../../src/index.ts'
import { exportRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf } from '../../support/follower.ts'
import { part } from '../../support/part.ts'
import { newTarget } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** A file to export to. Its values are the words that begin with `v` and a digit. */
function nightly(format: string, ...source: string[]) {
  const file = join(temporaryDir(), `out.${format}`)
  return {
    file,
    resume: (...more: string[]) => runCommand(Export, [...source, '-o', file, '--resume', ...more]),
    values: () =>
      readFileSync(file, 'utf8')
        .match(/\bv\d+/g)
        ?.join(' '),
  }
}

const append = (dir: string, values: string, ms = 1) =>
  runCommand(Append, [dir, '--now', `${ms}`], { stdin: values.replaceAll(' ', '\n') })

describe.each(['ndjson', ...part(['csv', 'tsv'], 2)])('--resume of %s', (format) => {
  async function live() {
    const cluster = await newTarget({ topics: { t: {} } })
    const seed = (partition: number, values: string) =>
      cluster.broker.seed(
        't',
        values.split(' ').map((value) => ({ partition, value: `${value}\n"t,1,9,` })),
      )
    return { ...cluster, seed, ...nightly(format, ...cluster.flags, '--topic', 't') }
  }

  it('continues every partition of a cluster, wherever a run was killed', async () => {
    const { bootstrap, seed, purge, file, resume, values } = await live()
    await seed(0, 'v1 v2')
    await resume()
    await (
      await adminOf(bootstrap)
    ).createPartitions({ topicPartitions: [{ topic: 't', count: 3 }] })
    await seed(2, 'v3')
    await resume()
    await purge('2')
    for (const partition of [0, 1, 2]) await seed(partition, `v${4 + partition}`)
    const before = readFileSync(file)
    expect(await resume()).toMatchObject({ exitStatus: 0, stderr: '' })
    expect(values()).toBe('v1 v2 v3 v4 v5 v6')
    const after = readFileSync(file)
    for (const size of part([...after.keys()], 150)) {
      writeFileSync(file, before)
      writeFileSync(`${file}.partial`, after.subarray(0, size))
      expect(await resume()).toMatchObject({ exitStatus: 0, stderr: '' })
      expect(readFileSync(file), `cut at ${size}`).toEqual(after)
    }
  })

  it.each([
    ['--value-regex v[14]', 'v1 v4', '1 to 2', 0],
    ['--value-regex v4 --offset 1', 'v4', '1 to 2', 0],
    ['--partition 0', 'v1 v2 v4', '2 to 2', 3],
  ])('gets past retention with %s', async (words, expected, offsets, status) => {
    const { seed, purge, resume, values } = await live()
    await seed(0, 'v1 v2')
    await resume(...words.split(' '))
    await seed(0, 'v3 v4')
    await purge('3')
    const { exitStatus, stderr } = await resume(...words.split(' '))
    expect(stderr).toContain(`the offsets ${offsets} of t-0 are not in the log`)
    expect([exitStatus, values()]).toEqual([status, expected])
    const again = await resume(...words.split(' '))
    expect(again.stderr).not.toContain('not in the log')
    expect(again.exitStatus).toBe(0)
  })

  it('gives 3 for deleted offsets until a record follows, or --offset passes them', async () => {
    const { seed, purge, resume } = await live()
    await seed(0, 'v1')
    await resume()
    await seed(0, 'v2')
    await purge('2')
    const runs = [await resume(), await resume(), await resume('--offset=2')]
    expect(runs.map(({ exitStatus }) => exitStatus)).toEqual([3, 3, 0])
  })

  it.each([
    ['utf8', 'base64'],
    ['utf8', 'hex'],
    ['base64', 'hex'],
    ['hex', 'utf8'],
  ])('does not continue %s with %s', async (first, second) => {
    const { seed, purge, file, resume } = await live()
    await seed(0, 'v1')
    await resume('--encoding', first)
    await seed(0, 'v2')
    const before = readFileSync(file)
    expect((await resume('--encoding', second)).exitStatus).toBe(2)
    await purge('1')
    // Hex is text too, so without its record only a row that names its encoding can tell.
    if (first !== 'hex') expect((await resume('--encoding', second)).exitStatus).toBe(2)
    expect([readFileSync(file), existsSync(`${file}.partial`)]).toEqual([before, false])
    expect((await resume('--encoding', first)).exitStatus).toBe(0)
  })

  it('continues the partitions of a log directory although one is gone', async () => {
    const logDir = temporaryDir()
    const { resume, values } = nightly(format, logDir)
    await append(join(logDir, 'a-0'), 'v1')
    await append(join(logDir, 'c-0'), 'v2')
    await resume()
    rmSync(join(logDir, 'c-0'), { recursive: true })
    await append(join(logDir, 'a-0'), 'v3')
    await append(join(logDir, 'b-0'), 'v4')
    expect((await resume()).stderr).toContain('c-0, which is not among those to export')
    expect(values()).toBe('v1 v2 v3 v4')
  })

  it.each([
    ['is shorter', 'v7', 1, 1, 'ends at offset 1'],
    ['is newer', 'v1 v2 v3', 2, 1, 'another record at offset 1'],
    ['is newer, and lacks the last offset', 'v7 gone v9', 2, 1, 'another record at offset 0'],
    ['has other values', 'v7 v8 v3', 1, 2, 'the topic was replaced'],
    ['only lacks the last offset', 'v1 gone v3', 1, 0, /^$/],
  ])('compares a log that %s', async (_, records, ms, status, text) => {
    const dir = join(temporaryDir(), 't-0')
    const { file, resume, values } = nightly(format, dir)
    await append(dir, 'v1 v2')
    await resume()
    rmSync(dir, { recursive: true })
    await append(dir, records, ms)
    if (records.includes('gone')) await succeeds(Erase, dir, '--value-regex', 'gone', '--yes')
    const { exitStatus, stderr } = await resume()
    expect(stderr).toMatch(text)
    expect([exitStatus, values()]).toEqual([status, status === 0 ? 'v1 v2 v3' : 'v1 v2'])
    expect(existsSync(`${file}.partial`)).toBe(false)
  })

  it('does not overwrite a short file of another kind', async () => {
    const dir = join(temporaryDir(), 't-0')
    const { file, resume } = nightly(format, dir)
    await append(dir, 'v1')
    writeFileSync(file, 'mine')
    expect([(await resume()).exitStatus, readFileSync(file, 'utf8')]).toEqual([2, 'mine'])
  })
})

describe('--resume compares bytes, however the last row spells them', () => {
  const HEADER =
    'offset,timestamp,timestampType,key,value,headers,partitionLeaderEpoch,producerId,producerEpoch,sequence,isTransactional,isControl,controlType,keyEncoding,valueEncoding\n'
  const csv = (cell: string, encoding: string) =>
    `${HEADER}0,1,CreateTime,,${cell},[],0,,,,,false,,utf8,${encoding}\n`
  const json = (more: string) =>
    `{"offset":0,"timestamp":1,"timestampType":"CreateTime","key":null,"value":"3d312b31","headers":[],"partitionLeaderEpoch":0${more}}\n`

  it.each([
    ['=1+1', 'csv', csv('=1+1', 'utf8')],
    ['=1+1', 'csv', csv("'=1+1", 'utf8')],
    ['=1+1', 'csv', csv("'=1+1", 'escaped')],
    ['a;b', 'csv', csv('a;b', 'utf8')],
    ['a;b', 'csv', csv('"a;b"', 'utf8')],
    ['\xf8', 'csv', csv('+A==', 'base64')],
    ['\xf8', 'csv', csv("'+A==", 'base64')],
    ['\xf8', 'csv', csv('f8', 'hex')],
    ['=1+1', 'ndjson', json('')],
    ['=1+1', 'ndjson', json(',"keyEncoding":"hex","valueEncoding":"hex"')],
  ])('%j in %s, %#', async (value, format, text) => {
    const dir = join(temporaryDir(), 't-0')
    const stdin = `${Buffer.from(value, 'latin1').toString('hex')}\n61\n`
    await runCommand(Append, [dir, '--now=1', '--encoding=hex'], { stdin })
    const { file, resume } = nightly(format, dir)
    writeFileSync(file, text)
    const run = await resume(...(format === 'csv' ? [] : ['--encoding=hex']))
    expect(run.exitStatus, run.output).toBe(0)
    expect(readFileSync(file, 'utf8').slice(text.length)).toMatch(/^(?:\{"offset":)?1,.*\n$/)
  })
})

describe('the offsets after the last row are deleted', () => {
  /** The file has offset 0, and the log begins at `start`. */
  async function logFrom(start: number, isTransactional: boolean) {
    const dir = join(temporaryDir(), 't-0')
    await append(dir, ['v0', 'v1', 'v2', 'v3'].slice(0, start + 1).join(' '))
    const log = Log.open(dir)
    log.updateHighWatermark(log.logEndOffset)
    log.deleteRecords(BigInt(start))
    log.close()
    const output = join(temporaryDir(), 'out.ndjson')
    const row = { offset: 0, timestamp: 1, key: null, value: 'v0', isTransactional }
    writeFileSync(output, `${JSON.stringify(row)}\n`)
    return () => exportRecords(dir, { output, resume: true, onNote: () => undefined })
  }

  it('the library adds the rest, and rejects once', async () => {
    const resume = await logFrom(2, false)
    await expect(resume()).rejects.toThrow('the offsets 1 to 1 of t-0 are not in the log')
    expect((await resume()).records).toBe(0)
  })

  it("one offset after a transaction's record may be its marker", async () => {
    expect((await (await logFrom(2, true))()).records).toBe(1)
    await expect((await logFrom(3, true))()).rejects.toThrow('the offsets 1 to 2')
  })
})
