// Loaded into the broker under attack. For each SIGUSR2 it prints the longest turn of the event loop since the one before.
import { openSync, readSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

const PROFILED_MS = 20

if (isMainThread) {
  const isProfiled = process.env.KAFKATS_ATTACK_PROFILE === '1'
  const profile = isProfiled ? new (await import('./profile.js')).Profile() : undefined
  const file = openSync('/proc/thread-self/schedstat', 'r')
  const text = Buffer.alloc(64)
  /** Time, and how much of it this thread ran, and waited for a core. */
  const clocks = () => {
    const [cpuNs, queuedNs] = text.toString('latin1', 0, readSync(file, text, 0, 64, 0)).split(' ')
    return { time: performance.now(), cpu: cpuNs / 1e6, queued: queuedNs / 1e6 }
  }
  let last = clocks()
  let longest = { turnMs: 0, delayMs: 0 }
  setInterval(() => {
    const now = clocks()
    const delayMs = now.time - last.time
    const turn = {
      turnMs: delayMs - (now.queued - last.queued),
      delayMs,
      cpuMs: now.cpu - last.cpu,
    }
    longest.turnMs = Math.max(longest.turnMs, turn.turnMs)
    longest.delayMs = Math.max(longest.delayMs, turn.delayMs)
    if (turn.turnMs > PROFILED_MS) profile?.add(turn)
    last = now
  }, 2).unref()
  process.on('SIGUSR2', () => {
    console.log(JSON.stringify({ ...longest, profile: profile?.take() }))
    longest = { turnMs: 0, delayMs: 0 }
    last = clocks()
  })
}
