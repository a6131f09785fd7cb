import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../src/commands/append.ts'
import Erase from '../../src/commands/erase.ts'
import Export from '../../src/commands/export.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { adminOf } from '../support/follower.ts'
import { part } from '../support/part.ts'
import { newTarget } from '../support/restore.ts'
import { runCommand } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

/** A file to export to. Its values are the words that begin with `v` and a digit. */
function nightly(format: string, ...source: string[]) {
  const file = join(temporaryFolder(), `out.${format}`)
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
    ['--value-regex v[14]', 'v1 v4', '1 to 2'],
    ['--value-regex v4 --offset 1', 'v4', '1 to 2'],
    ['--partition 0', 'v1 v2 v4', '2 to 2'],
  ])('gets past retention with %s', async (words, expected, offsets) => {
    const { seed, purge, resume, values } = await live()
    await seed(0, 'v1 v2')
    await resume(...words.split(' '))
    await seed(0, 'v3 v4')
    await purge('3')
    const { exitStatus, stderr } = await resume(...words.split(' '))
    expect(stderr).toContain(`the offsets ${offsets} of t-0 are not in the log`)
    expect([exitStatus, values()]).toEqual([0, expected])
    expect((await resume(...words.split(' '))).stderr).not.toContain('not in the log')
  })

  it('continues the partitions of a log directory although one is gone', async () => {
    const root = temporaryFolder()
    const { resume, values } = nightly(format, root)
    await append(join(root, 'a-0'), 'v1')
    await append(join(root, 'c-0'), 'v2')
    await resume()
    rmSync(join(root, 'c-0'), { recursive: true })
    await append(join(root, 'a-0'), 'v3')
    await append(join(root, 'b-0'), 'v4')
    expect((await resume()).stderr).toContain('c-0, which is not among those to export')
    expect(values()).toBe('v1 v2 v3 v4')
  })

  it.each([
    ['is shorter', 'v7', 1, 1, 'ends at offset 1'],
    ['is newer', 'v1 v2 v3', 2, 1, 'another record at offset 1'],
    ['is newer, and lacks the last offset', 'v7 gone v9', 2, 1, 'another record at offset 0'],
    ['has other values', 'v7 v8 v3', 1, 0, 'the topic was replaced'],
    ['only lacks the last offset', 'v1 gone v3', 1, 0, /^$/],
  ])('compares a log that %s', async (_, records, ms, status, text) => {
    const dir = join(temporaryFolder(), 't-0')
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
    const dir = join(temporaryFolder(), 't-0')
    const { file, resume } = nightly(format, dir)
    await append(dir, 'v1')
    writeFileSync(file, 'mine')
    expect([(await resume()).exitStatus, readFileSync(file, 'utf8')]).toEqual([2, 'mine'])
  })
})
