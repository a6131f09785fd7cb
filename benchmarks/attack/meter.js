// Loaded into the broker under attack. For each SIGUSR2 it prints the longest turn of the event loop since the one before.
import { openSync, readSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

const PROFILED_MS = 20

if (isMainThread) {
  const isProfiled = process.env.KAFKATS_ATTACK_PROFILE === '1'
  const profile = isProfiled ? new (await import('./profile.js')).Profile() : undefined
  const file = openSync('/proc/thread-self/schedstat', 'r')
  const text = Buffer.alloc(64)
  const cpuMs = () => parseInt(text.toString('latin1', 0, readSync(file, text, 0, 64, 0))) / 1e6
  let last = { cpu: cpuMs(), time: performance.now() }
  let longest = { turnMs: 0, delayMs: 0 }
  setInterval(() => {
    const now = { cpu: cpuMs(), time: performance.now() }
    const turn = { turnMs: now.cpu - last.cpu, delayMs: now.time - last.time }
    longest.turnMs = Math.max(longest.turnMs, turn.turnMs)
    longest.delayMs = Math.max(longest.delayMs, turn.delayMs)
    if (turn.delayMs > PROFILED_MS) profile?.add(turn)
    last = now
  }, 2).unref()
  process.on('SIGUSR2', () => {
    console.log(JSON.stringify({ ...longest, profile: profile?.take() }))
    longest = { turnMs: 0, delayMs: 0 }
    last = { cpu: cpuMs(), time: performance.now() }
  })
}
