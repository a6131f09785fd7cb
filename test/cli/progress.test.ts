import { Writable } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { yieldToEventLoop, progressText, startProgress } from '../../src/cli/progress.ts'

test('shows bytes done of all, share, rate and time left', () => {
  const state = { text: 'Verifying', totalBytes: 3 * 2 ** 30, doneBytes: 2 ** 30, elapsedMs: 1024 }
  expect(progressText(state)).toBe('Verifying  1.0 GiB of 3.0 GiB  33%  1000.0 MiB/s  2.0 s left')
})

test('shows less if less is known', () => {
  expect(progressText({ text: 'Reading', doneBytes: 2048, elapsedMs: 1000 })).toBe(
    'Reading  2.0 KiB  2.0 KiB/s',
  )
  expect(progressText({ text: 'Reading', totalBytes: 10, doneBytes: 0, elapsedMs: 500 })).toBe(
    'Reading  0 B of 10 B  0%  0 B/s',
  )
})

test('is silent without a terminal', async () => {
  const progress = await startProgress({ text: 'x', totalBytes: 1 })
  progress.update(1)
  progress.stop()
  expect(process.stderr.isTTY).not.toBe(true)
})

/** A terminal of a given width; ora reads little more. */
function terminal(columns: number): { stream: NodeJS.WriteStream; written: () => string } {
  const chunks: string[] = []
  const stream = Object.assign(
    new Writable({
      write(chunk: Buffer, _encoding, done) {
        chunks.push(chunk.toString())
        done()
      },
    }),
    {
      isTTY: true,
      columns,
      cursorTo: () => true,
      clearLine: () => true,
      moveCursor: () => true,
    },
  ) as unknown as NodeJS.WriteStream
  return { stream, written: () => chunks.join('') }
}

/** Works synchronously for 450 ms, as the engine does, and reports its progress every tenth of a millisecond. */
async function work(stream: NodeJS.WriteStream): Promise<void> {
  const progress = await startProgress({ text: 'Verifying', totalBytes: 1e9, stream })
  const clock = vi.spyOn(performance, 'now')
  const start = performance.now()
  for (let tenths = 0; tenths < 4500; tenths++) {
    clock.mockReturnValue(start + tenths / 10)
    progress.update(tenths)
  }
  clock.mockRestore()
  progress.stop()
}

test('draws from a synchronous loop, seldom', async () => {
  const { stream, written } = terminal(80)
  await work(stream)
  const drawn = written().split('Verifying').length - 1
  expect(drawn).toBeGreaterThanOrEqual(1)
  expect(drawn).toBeLessThanOrEqual(4)
})

test('a terminal without a width gets nothing, and does not hang', async () => {
  const { stream, written } = terminal(0)
  await work(stream)
  expect(written()).toBe('')
})

test('yieldToEventLoop handles events, but not at every call', async () => {
  const clock = vi.spyOn(performance, 'now')
  clock.mockReturnValue(1e9)
  await yieldToEventLoop()
  clock.mockReturnValue(1e9 + 49)
  expect(yieldToEventLoop()).toBeUndefined()
  clock.mockReturnValue(1e9 + 50)
  let event = false
  setImmediate(() => {
    event = true
  })
  await yieldToEventLoop()
  clock.mockRestore()
  expect(event).toBe(true)
})

test.each([
  ['', 'cyan'],
  ['1', false],
])('with NO_COLOR=%j the colour of the spinner is %s', async (value, color) => {
  const { default: ora } = await import('ora')
  const set = vi.spyOn(Object.getPrototypeOf(ora()) as { color: unknown }, 'color', 'set')
  vi.stubEnv('NO_COLOR', value).stubEnv('TERM', 'xterm')
  onTestFinished(() => void vi.unstubAllEnvs().restoreAllMocks())
  await startProgress({ text: 'Reading', stream: terminal(80).stream })
  expect(set).toHaveBeenLastCalledWith(color)
})
