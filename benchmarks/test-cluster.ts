/**
 * What a test cluster costs beside one broker: the time from importing `kafkats/server` to a topic that can be used, the
 * memory of the whole process then, the CPU time of ten idle seconds, and how long the election after a kill takes.
 * Each round starts a new process.
 *
 *   npm run build && node benchmarks/test-cluster.ts [ROUNDS]       5 rounds unless given
 */
import { execFileSync } from 'node:child_process'
import { median, threeDigits } from './peers/statistics.ts'

const LIBRARY = new URL('../dist/server/index.js', import.meta.url).href
const IDLE_MS = 10_000
const STARTS = ['startBroker', 'startCluster'] as const

interface Figures {
  readonly startMs: number
  readonly residentMb: number
  readonly idlePercent: number
  readonly failoverMs?: number
}

function measured(start: (typeof STARTS)[number]): Figures {
  const program = `
    const began = performance.now()
    const library = await import(${JSON.stringify(LIBRARY)})
    const running = await library.${start}({ topics: { orders: { partitions: 3 } } })
    const figures = { startMs: performance.now() - began, residentMb: process.memoryUsage.rss() / 1e6 }
    const [idleFrom, usedBefore] = [performance.now(), process.cpuUsage()]
    await new Promise((resolve) => setTimeout(resolve, ${IDLE_MS}))
    const { user, system } = process.cpuUsage(usedBefore)
    figures.idlePercent = (100 * (user + system)) / 1000 / (performance.now() - idleFrom)
    if ('kill' in running) {
      const killedAt = performance.now()
      await running.kill(running.leaderOf('orders', 0))
      figures.failoverMs = performance.now() - killedAt
    }
    await running.close()
    console.log(JSON.stringify(figures))`
  const printed = execFileSync(process.execPath, ['--input-type=module', '-e', program])
  return JSON.parse(printed.toString()) as Figures
}

const rounds = Array.from({ length: Number(process.argv[2] ?? 5) }, () => STARTS.map(measured))
for (const [i, start] of STARTS.entries()) {
  const middle = (name: keyof Figures): string =>
    threeDigits(median(rounds.map((round) => round[i]?.[name] ?? 0)))
  const failover = start === 'startCluster' ? `, failover ${middle('failoverMs')} ms` : ''
  console.log(
    `${start}: ready after ${middle('startMs')} ms in ${middle('residentMb')} MB, idle ${middle('idlePercent')}% of a core${failover}`,
  )
}
