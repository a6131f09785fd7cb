import { once } from 'node:events'
import { expect, test } from 'vitest'
import { withSignal } from '../../src/cli/signals.ts'

test.each(['SIGINT', 'SIGTERM'] as const)('%s aborts the signal and ends nothing', async (name) => {
  const before = process.listenerCount(name)
  const reason = await withSignal(async (signal) => {
    const aborted = once(signal, 'abort')
    process.emit(name)
    await aborted
    return signal.aborted
  })
  expect(reason).toBe(true)
  expect(process.listenerCount(name)).toBe(before)
})

test('a later listener does not find itself alone; the next signal is not caught', async () => {
  const before = process.listenerCount('SIGINT')
  await withSignal(async () => {
    // The spinner's ends the process if it does.
    let seen = 0
    const later = (): void => void (seen = process.listenerCount('SIGINT'))
    process.on('SIGINT', later).emit('SIGINT')
    process.off('SIGINT', later)
    expect(seen).toBe(before + 2)
    await expect.poll(() => process.listenerCount('SIGINT')).toBe(before)
  })
})
