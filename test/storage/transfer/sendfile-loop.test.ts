import { expect, it } from 'vitest'
import { SendfileLoop } from '../../../src/storage/transfer/sendfile-loop.ts'

it('frees the bytes of a job when it has ended', () => {
  const [sent, cancelled] = [new Uint8Array(2000), new Uint8Array(3000)]
  const ends: unknown[] = []
  const loop = new SendfileLoop({
    calls: { sendFile: () => 0, sendBytes: (_, { length }) => length, poll: () => undefined },
    wakeFd: -1,
    nextCommand: () => undefined,
    onJobEnd: ({ outcome, bytesSent }) => ends.push([outcome, bytesSent]),
  })
  for (const [id, part] of [sent, cancelled].entries())
    loop.take({ kind: 'send', id, socket: -1, parts: [part] })
  loop.take({ kind: 'cancel', id: 1 })
  expect([sent.length, cancelled.length]).toEqual([2000, 0])
  loop.run()
  expect(ends).toEqual([
    ['cancelled', 0],
    ['sent', 2000],
  ])
  expect(sent).toHaveLength(0)
})
