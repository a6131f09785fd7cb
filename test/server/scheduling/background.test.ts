import { expect, it } from 'vitest'
import { repeatInBackground } from '../../../src/server/scheduling/background.ts'

it('gives each kind of work a turn of the event loop of its own', async () => {
  const turns: number[] = []
  const work = (): Promise<void> => {
    let left = 5
    return repeatInBackground(() => {
      turns.push(performance.nodeTiming.uvMetricsInfo.loopCount)
      const end = performance.now() + 10
      while (performance.now() < end);
      return --left > 0
    })
  }
  await Promise.all([work(), work(), work()])
  expect(turns).toHaveLength(15)
  expect(new Set(turns).size).toBe(15)
})
