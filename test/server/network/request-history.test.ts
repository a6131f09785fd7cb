import { expect, it, onTestFinished, vi } from 'vitest'
import { APIS } from '../../../src/protocol/api-keys.ts'
import { RequestHistory } from '../../../src/server/network/request-history.ts'

it.each([
  ['Produce', ['slow', 'known']],
  ['Fetch', ['known', 'known']],
] as const)('after a long and a short %s a connection is %j', (name, expected) => {
  let ms = 0
  const now = vi.spyOn(performance, 'now').mockImplementation(() => ms)
  onTestFinished(() => now.mockRestore())
  const [history, { key }] = [new RequestHistory(), APIS[name]]
  expect(history.standingOf(key)).toBe('new')
  const standings = [1001, 1000].map((heldMs) => {
    history.frameTaken(key)
    ms += heldMs
    history.frameReleased()
    // The wait for replicas keeps no frame.
    ms += 5000
    history.frameReleased()
    history.answered(key, 0)
    return history.standingOf(key)
  })
  expect(standings).toEqual(expected)
})
