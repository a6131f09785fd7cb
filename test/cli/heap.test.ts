import { execFileSync } from 'node:child_process'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expect, it, vi } from 'vitest'
import { returnFreePages } from '../../src/cli/serve/free-pages.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { needLinux } from '../support/linux.ts'

const MODULE = fileURLToPath(new URL('../../src/cli/serve/heap.ts', import.meta.url))
/** While V8 marks the old objects in steps, it lets the new ones exceed their space for a moment. */
const WITHOUT_MARKING = '--no-incremental-marking'

it('the space for new objects stays small, also after a thread has started', () => {
  const program = `
    import { once } from 'node:events'
    import { getHeapSpaceStatistics } from 'node:v8'
    import { Worker } from 'node:worker_threads'
    const { keepHeapSmall } = await import(${JSON.stringify(pathToFileURL(MODULE).href)})
    const kept = []
    const largest = () => {
      for (let i = 0; i < 1_000_000; i++) kept[i % 100_000] = { i, list: [i] }
      return getHeapSpaceStatistics().find((each) => each.space_name === 'new_space').space_size
    }
    // A broker that listens would grow the space on purpose, if the thread took long to start.
    keepHeapSmall(() => false)
    const sizes = [largest()]
    const worker = new Worker('setTimeout(() => {}, 100)', { eval: true })
    await once(worker, 'online')
    sizes.push(largest())
    console.log(JSON.stringify(sizes))`
  const argv = [WITHOUT_MARKING, '--input-type=module', '--eval', program]
  const sizes = JSON.parse(execFileSync(process.execPath, argv, { encoding: 'utf8' })) as number[]
  for (const size of sizes) expect(size).toBeLessThan(16 * 1024 * 1024)
})

it('the space for new objects grows to 8 MiB and no further when the broker is busy', () => {
  const program = `
    import { getHeapSpaceStatistics } from 'node:v8'
    const { keepHeapSmall } = await import(${JSON.stringify(pathToFileURL(MODULE).href)})
    let look, utilization
    globalThis.setInterval = (run, ms) => ({ unref: () => ms < 1000 && (look = run) })
    performance.eventLoopUtilization = () => ({ utilization })
    keepHeapSmall(() => true)
    const kept = []
    const sizes = [1, 0.01, 0.5, 1].map((share) => {
      utilization = share
      look()
      for (let i = 0; i < 500_000; i++) kept[i % 50_000] = { i, list: [i] }
      const young = getHeapSpaceStatistics().find((each) => each.space_name === 'new_space')
      return Math.round((young.space_used_size + young.space_available_size) / 2 ** 20)
    })
    console.log(JSON.stringify(sizes))`
  const argv = [WITHOUT_MARKING, '--input-type=module', '--eval', program]
  const [first = 0, ...sizes] = JSON.parse(
    execFileSync(process.execPath, argv, { encoding: 'utf8' }),
  ) as number[]
  expect(first).toBeLessThanOrEqual(4)
  expect(sizes).toEqual([first, 8, 8])
})

it('a long command stops the growth of a large young space, and with workers slows that of the old one', () => {
  const program = `
    import v8 from 'node:v8'
    const { limitHeap } = await import(${JSON.stringify(new URL('../heap-limits.ts', pathToFileURL(MODULE)))})
    // The tag is a hash of V8's flags.
    const before = v8.cachedDataVersionTag()
    const { setFlagsFromString } = v8
    const flags = []
    v8.setFlagsFromString = (flag) => flags.push(flag) && setFlagsFromString(flag)
    globalThis.setInterval = (look) => ({ unref: look })
    // The space takes its memory only as it is filled.
    const kept = []
    for (let i = 0; i < 2_000_000; i++) kept[i % 1000] = { i, list: [i] }
    const end = limitHeap()
    flags.push('worker')
    process.emit('worker')
    console.log(flags.join(' '), v8.cachedDataVersionTag() === before)
    end()
    console.log(v8.cachedDataVersionTag() === before)`
  const outputWith = (size: number): string => {
    const flags = [`--min-semi-space-size=${size}`, `--max-semi-space-size=${size}`]
    const argv = [...flags, '--input-type=module', '--eval', program]
    return execFileSync(process.execPath, argv, { encoding: 'utf8' }).trim()
  }
  expect([outputWith(2), outputWith(16)]).toEqual([
    'worker --heap-growing-percent=50 false\ntrue',
    '--semi-space-growth-factor=1 worker --heap-growing-percent=50 false\ntrue',
  ])
})

it('a thread that starts does not let it grow until it is online', () => {
  const program = `
    import { setTimeout as sleep } from 'node:timers/promises'
    import { cachedDataVersionTag, setFlagsFromString } from 'node:v8'
    import { EventEmitter } from 'node:events'
    const { keepHeapSmall } = await import(${JSON.stringify(pathToFileURL(MODULE).href)})
    keepHeapSmall(() => true)
    // The tag is a hash of V8's flags.
    const wanted = cachedDataVersionTag()
    process.emit('worker', new EventEmitter())
    setFlagsFromString('--semi-space-growth-factor=2')
    const tags = [cachedDataVersionTag()]
    await sleep(2)
    tags.push(cachedDataVersionTag())
    console.log(JSON.stringify(tags.map((tag) => tag === wanted)))`
  const argv = ['--input-type=module', '--eval', program]
  expect(JSON.parse(execFileSync(process.execPath, argv, { encoding: 'utf8' }))).toEqual([
    false,
    true,
  ])
})

it('the heap is collected while a start fills it in one go', () => {
  const program = `
    import { getHeapStatistics } from 'node:v8'
    const { keepHeapSmall } = await import(${JSON.stringify(pathToFileURL(MODULE).href)})
    keepHeapSmall(() => false)
    const kept = []
    let most = 0
    for (let i = 0; i < 10_000; i++) {
      kept[i % 2000] = new Array(6250).fill(0)
      // V8's first limit is its own.
      if (i === 2000) gc()
      most = Math.max(most, getHeapStatistics().used_heap_size)
    }
    console.log(String(most))`
  // Then no other thread decides when a collection ends.
  const flags = ['--single-threaded-gc', '--expose-gc']
  const argv = [...flags, '--input-type=module', '--eval', program]
  // 100 MB are alive.
  expect(Number(execFileSync(process.execPath, argv, { encoding: 'utf8' }))).toBeLessThan(250e6)
})

it('buffers that were freed between others go back to the system', () => {
  needLinux()
  const program = `
    import { setTimeout as sleep } from 'node:timers/promises'
    const { keepHeapSmall } = await import(${JSON.stringify(pathToFileURL(MODULE).href)})
    globalThis.kept = Array.from({ length: 1000 }, () => Buffer.alloc(50_000, 1))
    const before = process.memoryUsage.rss()
    for (let i = 0; i < kept.length; i++) if (i % 100 < 99) kept[i] = undefined
    gc()
    // Small, whatever the loader of TypeScript takes.
    process.memoryUsage.rss = () => 0
    keepHeapSmall(() => true)
    await sleep(2100)
    console.log(String(before - process.memoryUsage().rss))`
  const flags = ['--single-threaded-gc', '--expose-gc']
  const argv = [...flags, '--input-type=module', '--eval', program]
  expect(Number(execFileSync(process.execPath, argv, { encoding: 'utf8' }))).toBeGreaterThan(35e6)
})

it.each([
  { process: 'small', rss: () => 100e6, costMs: 1, times: 10 },
  { process: 'full of holes', rss: () => 100e6, costMs: 20, times: 2 },
  { process: 'large', rss: () => 400e6, costMs: 1, times: 0 },
  { process: 'out of descriptors', rss: () => expect.fail(), costMs: 1, times: 0 },
])('a process that is $process returns pages $times times in 20 s', ({ rss, costMs, times }) => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'Date'] })
  atEndOfTest(() => void vi.useRealTimers().restoreAllMocks())
  const trim = vi.fn()
  vi.spyOn(performance, 'now').mockImplementation(
    () => Date.now() + costMs * trim.mock.calls.length,
  )
  vi.spyOn(process.memoryUsage, 'rss').mockImplementation(rss)
  const stop = returnFreePages(trim)
  vi.advanceTimersByTime(20_000)
  stop()
  expect(trim).toHaveBeenCalledTimes(times)
})
