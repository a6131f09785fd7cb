import { expect, it, onTestFinished, vi } from 'vitest'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import { FrameAssembler } from '../../../src/server/network/frame-assembler.ts'
import { RequestHistory } from '../../../src/server/scheduling/request-history.ts'
import { requestLane } from '../../../src/server/scheduling/lanes.ts'

it.each([
  ['Produce', ['slow', 'slow', 'known']],
  ['Fetch', ['known', 'known', 'known']],
] as const)('after one long and two short requests of %s a connection is %j', (name, expected) => {
  let ms = 0
  const now = vi.spyOn(performance, 'now').mockImplementation(() => ms)
  onTestFinished(() => now.mockRestore())
  const [history, { key }] = [new RequestHistory(), APIS[name]]
  expect(history.standingOf(key)).toBe('new')
  const standings = [1001, 1000, 0].map((heldMs) => {
    history.frameTaken(key)
    ms += heldMs
    history.frameReleased()
    // The wait for replicas keeps no frame.
    ms += 3000
    history.frameReleased()
    history.answered(key, 0)
    return history.standingOf(key)
  })
  expect(standings).toEqual(expected)
})

it('what a request implies chooses the lane of the next, and fades', () => {
  const [history, { key }] = [new RequestHistory(), APIS.Fetch]
  history.setMinResponseBytes(3200)
  for (const bytes of [3200, 1600, 800, 400, 200]) {
    history.answered(key, 20)
    expect(history.laneOf(key, 50)).toBe(requestLane(key, bytes))
  }
})

it('a client that leaves a second after a question has given up, unless a write follows', () => {
  const [produce, metadata, commit] = [0, 3, 8]
  using now = vi.spyOn(performance, 'now').mockReturnValue(0)
  const history = new RequestHistory()
  const after = (ms: number, apiKey: number): boolean[] => {
    history.laneOf(apiKey, 10)
    now.mockReturnValue(performance.now() + ms)
    history.laneOf(apiKey, 10)
    const verdicts = [[], [metadata], [metadata, commit]].map((next) =>
      history.hasClientGivenUp(next),
    )
    history.answered(apiKey, 10)
    return verdicts
  }
  expect(after(1001, metadata)).toEqual([true, true, false])
  expect(after(1000, metadata)).toEqual([false, false, false])
  expect(after(1001, commit)).toEqual([false, false, false])
  expect(after(1001, produce)).toEqual([false, false, false])
})

it.each([false, true])('all frames that follow are seen; the first has its room: %s', (hasRoom) => {
  const bytes = [3, 8, 0].flatMap((key) => [0, 0, 0, 4, 0, key, 9, 9])
  const assembler = new FrameAssembler(100)
  assembler.push(Buffer.from(bytes.slice(0, 7)))
  if (hasRoom) assembler.room()
  assembler.push(Buffer.from(bytes.slice(7)))
  expect(assembler.apiKeys()).toEqual([3, 8, 0])
  assembler.take()
  expect(assembler.apiKeys()).toEqual([8, 0])
})
