import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { freeMemoryBytes, usableCores } from '../../../src/base/platform/machine-limits.ts'
import {
  allowedThreads,
  countWorker,
  THREAD_JOBS,
  type ThreadJob,
} from '../../../src/base/platform/thread-budget.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { useHost } from '../../support/host.ts'
import { replaceProperty } from '../../support/run-command.ts'

const MB = 1e6
const JOBS = Object.keys(THREAD_JOBS) as ThreadJob[]

function machine(files: Record<string, string | number>, platform = 'linux'): string {
  onTestFinished(replaceProperty(process, 'platform', platform))
  const root = temporaryDir()
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), `${text}\n`)
  }
  return root
}

interface Limits {
  readonly cores?: number
  readonly limit?: number
  readonly used?: number
  readonly cached?: number
}

/** The files of one cgroup, by its version. */
const CGROUP = {
  2: (dir: string, { cores, limit, used = 0, cached = 0 }: Limits) => ({
    [`sys/fs/cgroup/${dir}/cpu.max`]: `${cores === undefined ? 'max' : cores * 1e5} 100000`,
    [`sys/fs/cgroup/${dir}/memory.max`]: limit ?? 'max',
    [`sys/fs/cgroup/${dir}/memory.high`]: 'max',
    [`sys/fs/cgroup/${dir}/memory.current`]: used + cached,
    [`sys/fs/cgroup/${dir}/memory.stat`]: `file 1\ninactive_file ${cached / 2}\nactive_file ${cached / 2}`,
  }),
  1: (dir: string, { cores, limit, used = 0, cached = 0 }: Limits) => ({
    [`sys/fs/cgroup/cpu/${dir}/cpu.cfs_quota_us`]: cores === undefined ? -1 : cores * 1e5,
    [`sys/fs/cgroup/cpu/${dir}/cpu.cfs_period_us`]: 100000,
    [`sys/fs/cgroup/memory/${dir}/memory.limit_in_bytes`]: limit ?? '9223372036854771712',
    [`sys/fs/cgroup/memory/${dir}/memory.usage_in_bytes`]: used + cached,
    [`sys/fs/cgroup/memory/${dir}/memory.stat`]: `inactive_file 1\ntotal_inactive_file ${cached}`,
  }),
}

/** @param mounted the cgroup that is mounted at the top */
const PROCESS = {
  2: (path: string, mounted: string) => ({
    'proc/self/cgroup': `0::${path}`,
    'proc/self/mountinfo': `30 24 0:26 ${mounted} /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw`,
  }),
  1: (path: string, mounted: string) => ({
    'proc/self/cgroup': `7:cpuset:/other\n5:memory:${path}\n3:cpu,cpuacct:${path}\n0::/other`,
    'proc/self/mountinfo': [
      `31 30 0:27 ${mounted} /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct`,
      `32 30 0:28 ${mounted} /sys/fs/cgroup/memory rw master:9 - cgroup cgroup rw,memory`,
      '33 30 0:29 /a/b/c /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset',
    ].join('\n'),
  }),
}

/** The path of the process, the cgroup that is mounted, and those that then count. */
const PLACES: [place: string, path: string, mounted: string, dirs: string[]][] = [
  ['a container', '/', '/', ['']],
  [
    'a systemd unit',
    '/system.slice/kafka.service',
    '/',
    ['', 'system.slice', 'system.slice/kafka.service'],
  ],
  ['a container without a namespace', '/docker/f00', '/docker/f00', ['']],
  ['a unit in such a container', '/docker/f00/a:b.service', '/docker/f00', ['', 'a:b.service']],
  ['a process outside its namespace', '/../../user.slice', '/', ['']],
]

describe.each([1, 2] as const)('with cgroup v%d', (version) => {
  const TIGHT = { cores: 3, limit: 4000 * MB, used: 3600 * MB, cached: 400 * MB }
  const WIDE = { cores: 9, limit: 2000 * MB, used: 100 * MB }

  test.each(PLACES)('%s has the tightest limit of any level', (_, path, mounted, dirs) => {
    useHost()
    for (const others of [{}, WIDE]) {
      for (const tight of dirs) {
        const root = machine({
          ...PROCESS[version](path, mounted),
          ...CGROUP[version]('user.slice', { cores: 1, limit: 1 }),
          ...Object.fromEntries(
            dirs.flatMap((dir) =>
              Object.entries(CGROUP[version](dir, dir === tight ? TIGHT : others)),
            ),
          ),
        })
        expect([usableCores(root), freeMemoryBytes(root)], tight).toEqual([3, 400 * MB])
      }
    }
  })

  test.each<[Limits, number, number]>([
    [{ used: 9e9 }, 64, 64e9],
    [{ cores: 0.1, limit: 9e9, used: 9e9 }, 1, 0],
    [{ cores: 100, limit: 900e9 }, 64, 64e9],
  ])('%j leaves %d cores and %d bytes of the host', (limits, cores, bytes) => {
    useHost()
    const root = machine({ ...PROCESS[version]('/', '/'), ...CGROUP[version]('', limits) })
    expect([usableCores(root), freeMemoryBytes(root)]).toEqual([cores, bytes])
  })
})

test.each([
  [2, { 'sys/fs/cgroup/memory.high': 500 * MB }],
  [1, { 'sys/fs/cgroup/memory/memory.stat': `hierarchical_memory_limit ${500 * MB}` }],
] as const)('in v%d, %j is a limit too', (version, files) => {
  useHost()
  const limits = CGROUP[version]('', { limit: 9e9, used: 100 * MB })
  expect(freeMemoryBytes(machine({ ...PROCESS[version]('/', '/'), ...limits, ...files }))).toBe(
    400 * MB,
  )
})

test.each([
  ['linux', false],
  ['win32', false],
  ['darwin', true],
  ['freebsd', true],
])('on %s, 50 MB that are called free allow threads: %s', (platform, allows) => {
  useHost({ cores: 8, freeBytes: 50 * MB, totalBytes: 8e9 })
  const root = machine({}, platform)
  for (const job of JOBS) expect(allowedThreads(job, undefined, root) > 1).toBe(allows)
})

test('with enough memory, the cores and the job decide', () => {
  const root = machine({})
  const all = () => Object.fromEntries(JOBS.map((it) => [it, allowedThreads(it, undefined, root)]))
  useHost()
  expect(all()).toEqual({
    codec: 4,
    parquet: 9,
    piece: 9,
    plan: 9,
    repair: 64,
    stats: 64,
    verify: 64,
  })
  useHost({ cores: 2 })
  expect(all()).toEqual({ codec: 2, parquet: 2, piece: 2, plan: 2, repair: 2, stats: 2, verify: 2 })
})

test.each([0, 150, 400, 1000, 5000])(
  'any two jobs together take at most half of %d free MB',
  (freeMb) => {
    useHost({ freeBytes: freeMb * MB })
    const root = machine({})
    for (const jobs of JOBS.flatMap((first) => JOBS.map((second) => [first, second]))) {
      const ends: (() => void)[] = []
      let bytes = 0
      const counts = jobs.map((job) => {
        const threads = allowedThreads(job, undefined, root)
        const workers = threads === 1 || THREAD_JOBS[job].callerWorks ? threads - 1 : threads
        for (let n = 0; n < workers; n++) ends.push(countWorker(job))
        bytes += workers * THREAD_JOBS[job].memoryBytes
        return workers
      })
      for (const end of ends) end()
      expect(bytes, jobs.join()).toBeLessThanOrEqual((freeMb * MB) / 2)
      if (freeMb >= 400) expect(counts[0], jobs.join()).toBeGreaterThan(0)
    }
  },
)

test('the memory that running workers have taken does not count twice', () => {
  const root = machine({})
  useHost({ freeBytes: 1000 * MB })
  expect(allowedThreads('piece', undefined, root)).toBe(6)
  const end = countWorker('piece')
  useHost({ freeBytes: 600 * MB })
  expect(allowedThreads('piece', undefined, root)).toBe(5)
  end()
  expect(allowedThreads('piece', undefined, root)).toBe(4)
})

test.each([
  ['unlimited', 12],
  ['2000000000', 1],
])('--threads 12 overrides all but an address space of %s bytes', (limit, threads) => {
  useHost({ cores: 2, freeBytes: 0 })
  const root = machine({ 'proc/self/limits': `Max address space   ${limit}   unlimited   bytes` })
  for (const job of JOBS) expect(allowedThreads(job, 12, root)).toBe(threads)
})
