import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { readRecords } from '../../../src/operations/index.ts'
import { diskFileSystem, logFileName, storageIoError } from '../../../src/storage/index.ts'
import { FIRST_TIME, numberedBatch, writeNumberedLog } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runLine } from '../../support/readers.ts'

const range = (to: number): number[] => Array.from({ length: to }, (_, n) => n)

/** A directory of partitions in which each record has a segment. */
function logDirOf(names: readonly string[], count: number): string {
  const logDir = join(temporaryDir(), 'data')
  const segments = range(count).map((at) => [{ at, times: [at] }])
  for (const name of names) writeNumberedLog(join(logDir, name), segments)
  return logDir
}

const run = (words: string, logDir: string) =>
  runLine(words.replaceAll(/ROOT\S*/g, (word) => shellQuoted(word.replace('ROOT', logDir))))

/** Keeps the paths of the open files, and calls `onRead` before each read of one. */
function watchedDisk({ limit = Infinity, onRead = (_: string): void => {} } = {}) {
  const files = new Map<object, string>()
  const real = diskFileSystem.open.bind(diskFileSystem)
  const spy = vi.spyOn(diskFileSystem, 'open').mockImplementation((path, mode) => {
    if (files.size >= limit)
      throw storageIoError('open', path, Object.assign(new Error('EMFILE'), { code: 'EMFILE' }))
    const file = real(path, mode)
    const [close, read] = [file.close.bind(file), file.read.bind(file)]
    files.set(file, path)
    file.close = () => (files.delete(file), close())
    file.read = (...all) => (onRead(path), read(...all))
    return file
  })
  onTestFinished(() => spy.mockRestore())
  const openLogs = (): number[] =>
    [...files.values()]
      .filter((path) => path.endsWith('.log'))
      .map((path) => parseInt(basename(path), 10))
      .sort((a, b) => a - b)
  return { files, openLogs }
}

/** Makes a change once, when a segment is first read. */
function atSegment(dir: string, base: number, change: () => void): (path: string) => void {
  let isDone = false
  return (path) => {
    if (isDone || path !== join(dir, logFileName(BigInt(base)))) return
    isDone = true
    change()
  }
}

function removeSegments(dir: string, below: number): void {
  for (const name of readdirSync(dir)) if (parseInt(name, 10) < below) rmSync(join(dir, name))
}

describe('a topic that is deleted during its first partition', () => {
  const deleting = (logDir: string) =>
    atSegment(join(logDir, 't-0'), 1, () => {
      for (const name of ['t-0', 't-1']) rmSync(join(logDir, name), { recursive: true })
    })

  it.each([
    'read ROOT --json',
    'read ROOT --last 4 --json',
    `read ROOT --timestamp ${FIRST_TIME + 1} --json`,
    'export ROOT',
    'dump ROOT --format ndjson --print-data-log',
    'copy ROOT ROOT.copy --json',
    'redact ROOT --output ROOT.copy --json',
    'stats ROOT --json',
    'diff ROOT ROOT --json',
  ])('is whole in "%s"', async (words) => {
    const logDir = logDirOf(['t-0', 't-1'], 4)
    const whole = await run(words, logDir)
    rmSync(`${logDir}.copy`, { recursive: true, force: true })
    expect(whole.stdout).toMatch(/t-1|"partition": ?1/)
    let isArmed = false
    const onRead = deleting(logDir)
    // The first reads find the start, before the topic is begun.
    const { files } = watchedDisk({
      onRead: (path) => {
        isArmed ||= [...files.values()].some((each) => each.includes('t-1'))
        if (isArmed) onRead(path)
      },
    })
    const { exitStatus, stdout, stderr } = await run(words, logDir)
    expect(readdirSync(logDir)).toEqual([])
    expect([exitStatus, stdout], stderr).toEqual([0, whole.stdout])
    expect(files.size).toBe(0)
  })

  it.each([
    'read ROOT',
    'read ROOT -n 3',
    'export ROOT',
    'dump ROOT',
    'copy ROOT ROOT.copy',
    'stats ROOT',
  ])('fails "%s" without descriptors for its files', async (words) => {
    const logDir = logDirOf(['t-0', 't-1'], 4)
    watchedDisk({ limit: 8, onRead: deleting(logDir) })
    const { exitStatus, stderr } = await run(words, logDir)
    expect([exitStatus, stderr]).toEqual([1, expect.stringMatching(/t-\d was deleted/)])
  })
})

describe('an import that begins during a read', () => {
  /** Leaves the list of a killed import into one partition. */
  function listImport(logDir: string, name: string): void {
    const dir = join(logDir, 'kafkats-unfinished', 'append.1')
    const end = { segment: '0', bytes: 0, endOffset: '0' }
    const lines = [{ command: 'import rows.csv' }, { [name]: end }].map((it) => JSON.stringify(it))
    mkdirSync(dir, { recursive: true })
    writeFileSync(join(dir, 'partitions.ndjson'), `${lines.join('\n')}\n`)
  }

  function importInto(logDir: string, name: string, during: string): void {
    watchedDisk({ onRead: atSegment(join(logDir, during), 1, () => listImport(logDir, name)) })
  }

  it.each([
    ['read ROOT', ['t-0']],
    ['read ROOT --count', ['t-0']],
    ['export ROOT', ['t-0']],
    ['dump ROOT', ['a-1', 't-0']],
    ['copy ROOT ROOT.copy', ['a-1', 't-0']],
    ['redact ROOT --output ROOT.copy', ['a-1', 't-0']],
  ])('fails "%s" if the end of its partition is still to be found', async (words, names) => {
    for (const name of names) {
      const logDir = logDirOf(['a-0', 'a-1', 't-0'], 4)
      importInto(logDir, name, 'a-0')
      const { exitStatus, stderr } = await run(words, logDir)
      expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(`${name} is unfinished`)])
      vi.restoreAllMocks()
    }
  })

  it.each(['read ROOT', 'read ROOT --count', 'export ROOT'])(
    'adds nothing to "%s" once its topic is begun, whether or not it ends',
    async (words) => {
      for (const ends of [true, false]) {
        const logDir = logDirOf(['a-0', 'a-1'], 4)
        const { stdout } = await run(words, logDir)
        const append = (): void => {
          for (const name of ['a-0', 'a-1'])
            appendFileSync(
              join(logDir, name, logFileName(3n)),
              numberedBatch({ at: 4, times: [4] }),
            )
          if (!ends) listImport(logDir, 'a-1')
        }
        watchedDisk({ onRead: atSegment(join(logDir, 'a-0'), 1, append) })
        expect(await run(words, logDir)).toMatchObject({ exitStatus: 0, stdout })
        vi.restoreAllMocks()
        if (ends) expect((await run(words, logDir)).stdout).not.toBe(stdout)
      }
    },
  )

  it('makes readRecords() reject', async () => {
    const logDir = logDirOf(['a-0', 't-0'], 4)
    importInto(logDir, 't-0', 'a-0')
    await expect(Array.fromAsync(readRecords(logDir))).rejects.toThrow('is unfinished')
  })

  it.each([
    ['read ROOT --topic a --count', 't-0', 'a-0'],
    ['read ROOT --count', 'a-0', 't-0'],
    ['read ROOT --latest-per-key --count', 't-0', 't-0'],
  ])('leaves "%s" whole if it writes to %s while %s is read', async (words, name, during) => {
    const logDir = logDirOf(['a-0', 't-0'], 4)
    const { stdout } = await run(words, logDir)
    importInto(logDir, name, during)
    expect(await run(words, logDir)).toMatchObject({ exitStatus: 0, stdout })
    expect(readdirSync(logDir)).toContain('kafkats-unfinished')
  })
})

it('a topic that is deleted before it is begun is no fault', async () => {
  const logDir = logDirOf(['a-0', 't-0', 't-1'], 2)
  const remove = () =>
    ['t-0', 't-1'].forEach((name) => rmSync(join(logDir, name), { recursive: true }))
  watchedDisk({ onRead: atSegment(join(logDir, 'a-0'), 0, remove) })
  expect(await run('read ROOT --count', logDir)).toMatchObject({ exitStatus: 0, stdout: '2\n' })
})

it.each([
  ['read ROOT/t-0 -n 1', 0, [0, 1, 19]],
  ['read ROOT/t-0 --offset 10 --until-offset 11', 10, [9, 10, 11, 12, 19]],
  ['read ROOT/t-0 --last 3', 17, [15, 16, 17, 18, 19]],
  [`read ROOT/t-0/${logFileName(5n)}`, 5, [4, 5, 6, 19]],
  ['stream ROOT/t-0 --offset 17 --to -', 18, [17, 18, 19]],
  ['read ROOT/t-0 --follow -n 6', 5, [5]],
])('"%s" holds only the segments that it needs', async (words, base, expected) => {
  const logDir = logDirOf(['t-0'], 20)
  let held: number[] = []
  const path = join(logDir, 't-0', logFileName(BigInt(base)))
  const { openLogs } = watchedDisk({
    onRead: (each) => void (each === path && (held = openLogs())),
  })
  expect((await run(words, logDir)).exitStatus).toBe(0)
  expect(held).toEqual(expected)
})

it.each(['--offset 10', `--timestamp ${FIRST_TIME + 10}`, '--last 10'])(
  'a table from %s is whole if the segments before it go too',
  async (flags) => {
    const logDir = logDirOf(['t-0'], 20)
    const dir = join(logDir, 't-0')
    const remove = atSegment(dir, 15, () => removeSegments(dir, 19))
    const { openLogs } = watchedDisk({ onRead: (path) => openLogs().length > 10 && remove(path) })
    const { exitStatus, stdout, stderr } = await run(
      `read ROOT --latest-per-key ${flags} --count`,
      logDir,
    )
    expect(readdirSync(dir)).not.toContain(logFileName(0n))
    expect([exitStatus, stdout, stderr]).toEqual([0, '10\n', ''])
  },
)

describe('without descriptors for its files', () => {
  it('a merge takes back those that are held', async () => {
    const logDir = logDirOf(
      range(6).map((n) => `t-${n}`),
      3,
    )
    watchedDisk({ limit: 14 })
    const { exitStatus, stdout } = await run('read ROOT --merge time --json', logDir)
    expect([exitStatus, stdout.match(/"v\d"/g)?.length]).toEqual([0, 18])
  })

  it.each(['read ROOT/t-0', 'export ROOT/t-0', 'dump ROOT/t-0', 'stream ROOT/t-0 --to -'])(
    '"%s" fails if retention overtakes it',
    async (words) => {
      const logDir = logDirOf(['t-0'], 12)
      const dir = join(logDir, 't-0')
      let readCount = words.startsWith('stream') ? -1 : 0
      const remove = atSegment(dir, 1, () => removeSegments(dir, 6))
      // A stream reads the end of each segment while it plans, and the last one after all others.
      const onRead = (path: string) => {
        if (path.endsWith(logFileName(10n))) readCount++
        if (readCount >= 0) remove(path)
      }
      watchedDisk({ limit: 8, onRead })
      const { exitStatus, stderr } = await run(words, logDir)
      expect([exitStatus, stderr]).toEqual([
        1,
        expect.stringMatching(/(before|while) \w+ w\w+ (read|sent)/),
      ])
    },
  )
})

it('readRecords() keeps its records while it pauses, and its files no longer than its loop', async () => {
  const logDir = logDirOf(['t-0'], 6)
  const { files } = watchedDisk()
  const offsets: number[] = []
  for await (const { offset } of readRecords(logDir)) {
    if (offset === 0n) renameSync(join(logDir, 't-0'), `${logDir}.deleted`)
    if (offsets.push(Number(offset)) === 5) break
  }
  expect([offsets, files.size]).toEqual([range(5), 0])
})

it('a preallocated segment that is trimmed meanwhile has lost nothing', async () => {
  const logDir = logDirOf(['t-0'], 3)
  const [dir, name] = [join(logDir, 't-0'), logFileName(2n)]
  const size = diskFileSystem.stat(join(dir, name))?.size
  truncateSync(join(dir, name), 4096)
  watchedDisk({ onRead: atSegment(dir, 1, () => truncateSync(join(dir, name), size)) })
  expect(await run('read ROOT --count', logDir)).toMatchObject({ exitStatus: 0, stdout: '3\n' })
})
